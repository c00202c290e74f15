// calls.js: what an application sees through grpc-js. Each check gets a server (server.js) on which no call runs.
const { randomBytes } = require('crypto');
const { once } = require('events');
const { assert, range, until } = require('../check');
const { answer, message, open } = require('./frames');
const { HOUR_MS, MESSAGE_BYTES_MAX, echoMethods, grpc, outcome, say } = require('./server');

const { OK, CANCELLED, INVALID_ARGUMENT, DEADLINE_EXCEEDED, NOT_FOUND, ABORTED, UNIMPLEMENTED, UNAVAILABLE } = grpc.status;
const same = assert.deepStrictEqual;
const noise = randomBytes(10 << 20);

async function fourKinds({ echo, host }) {
  const unary = await say(echo, { text: 'one' });
  same([unary.code, unary.reply.text], [OK, 'one']);
  assert(unary.reply.peer.startsWith(`${host}:`), unary.reply.peer);

  const watched = await outcome(echo.Watch({ count: 300 }));
  same([watched.code, watched.replies.map(reply => reply.count - 1)], [OK, range(300)]);

  const collect = echo.Collect();
  range(300).forEach(i => collect.write({ payload: noise.subarray(0, i) }));
  const collected = await outcome(collect.end());
  same([collected.code, collected.replies.map(reply => [reply.count, reply.deadlineMs])], [OK, [[300, 299 * 150]]]);

  const chat = echo.Chat(), chatted = outcome(chat);
  for (const text of ['a', 'b', 'c']) {
    chat.write({ text });
    same((await once(chat, 'data'))[0].text, text);
  }
  chat.end();
  same((await chatted).code, OK);
}

const checks = {
  'streams without a message': async ({ echo }) => {
    for (const call of [echo.Watch({ count: 0 }), echo.Chat().end()]) {
      const { code, replies } = await outcome(call);
      same([code, replies], [OK, []]);
    }
  },

  'a status follows the replies of a stream whose client still sends': async ({ echo }) => {
    const chat = echo.Chat();
    [{ text: 'a' }, { code: ABORTED, error: 'no' }, { payload: noise.subarray(0, 1 << 20) }].forEach(request => chat.write(request));
    const { code, details, replies } = await outcome(chat);
    same([code, details, replies.length], [ABORTED, 'no', 1]);
  },

  'every code, and any text': async ({ echo }) => {
    for (const code of range(17).slice(2)) same((await say(echo, { code })).code, code);
    for (const error of ['100% of %41 and %', 'Zürich 東京 😀', 'tab\tline\r\nend\x7f', 'x'.repeat(4000)]) same((await say(echo, { code: ABORTED, error })).details, error);
    const { code, details } = await say(echo, { code: ABORTED, error: 'é'.repeat(100000) });
    same([code, details.slice(0, 500)], [ABORTED, 'é'.repeat(500)]);
  },

  'an unknown method': async ({ client }) => {
    const { code, details } = await say(client({ Say: { ...echoMethods.Say, path: '/no.Such/Method' } }), { payload: noise.subarray(0, 1 << 20) });
    same([code, details], [UNIMPLEMENTED, 'unknown method /no.Such/Method']);
  },

  'refused requests leave their connection usable': async ({ client }) => {
    const echo = client({ Say: echoMethods.Missing, Act: echoMethods.Act });
    const request = { payload: noise.subarray(0, 3 << 20), replyBytes: 1 };
    for (let i = 0; i < 4; i++) same([(await say(echo, request)).code, (await say({ Say: echo.Act.bind(echo) }, request)).code], [UNIMPLEMENTED, OK]);
  },

  'metadata, both ways': async ({ echo }) => {
    for (const length of [1, 2, 3, 3000]) {
      for (const code of [OK, ABORTED]) {
        const bytes = noise.subarray(0, length), text = `a b,${'c'.repeat(10 * length)}`;
        const seen = await say(echo, { code }, { 'x-test': text, 'x-echo-bin': bytes.toString('base64') });
        same([seen.code, seen.headers.get('x-echo-bin'), seen.trailers.get('x-echo-bin')], [code, [bytes], [bytes]]);
        if (code === OK) same(seen.reply.metadata, text);
      }
    }
    same((await say(echo, { code: ABORTED, retryMs: 5 })).trailers.get('grpc-status-details-bin').length, 1);
  },

  'compressed requests': async ({ client }) => {
    for (const algorithm of [grpc.compressionAlgorithms.gzip, grpc.compressionAlgorithms.deflate]) {
      const echo = client(echoMethods, { 'grpc.default_compression_algorithm': algorithm });
      for (const payload of [Buffer.alloc(0), noise.subarray(0, 100000), Buffer.alloc(1 << 20, 'ab')]) assert(payload.equals((await say(echo, { payload })).reply.payload));
      same((await say(echo, { payload: Buffer.alloc(MESSAGE_BYTES_MAX) })).code, INVALID_ARGUMENT);
    }
  },

  'large messages, up to the limit': async ({ echo }) => {
    assert(noise.equals((await say(echo, { payload: noise })).reply.payload));
    const ofSize = bytes => say(echo, { payload: Buffer.alloc(bytes - 7), replyBytes: 1 }); // 7 bytes are tags and lengths
    same([(await ofSize(MESSAGE_BYTES_MAX)).code, (await ofSize(MESSAGE_BYTES_MAX + 1)).code], [OK, INVALID_ARGUMENT]);
    same((await say(echo, {})).code, OK);
  },

  'large calls at once on one connection': async ({ echo }) => {
    await Promise.all(range(24).map(async i => {
      const payload = noise.subarray(i, 20000 * (i + 1));
      assert(payload.equals((await say(echo, { payload })).reply.payload));
    }));
  },

  'a deadline': async ({ echo, reaches }) => {
    same((await say(echo, { waitMs: HOUR_MS }, {}, { deadline: Date.now() + 30 })).code, DEADLINE_EXCEEDED);
    await reaches({ live: 0 });
  },

  'cancelling reaches the handler of each kind of call': async ({ echo, counts, reaches }) => {
    const { cancelled } = await counts();
    const unary = say(echo, { waitMs: HOUR_MS }), streams = [echo.Watch({ count: 1, waitMs: HOUR_MS }), echo.Collect(), echo.Chat()];
    const ends = [unary, ...streams.map(outcome)];
    await reaches({ live: 4, waiting: 2 });
    [unary.call, ...streams].forEach(call => call.cancel());
    for (const end of ends) same((await end).code, CANCELLED);
    await reaches({ live: 0 });
    assert((await counts()).cancelled >= cancelled + 2); // grpc-js may end its half of a stream before it resets it
  },

  'a call that the server cuts is UNAVAILABLE': async ({ echo, cut, reaches }) => {
    const chat = echo.Chat(), ends = [say(echo, { waitMs: HOUR_MS }), outcome(chat)];
    chat.write({});
    await once(chat, 'data');
    await reaches({ live: 2, waiting: 1 });
    await cut();
    for (const end of ends) same((await end).code, UNAVAILABLE);
  },

  'so is one that is cut in a large reply': async ({ echo, cut }) => {
    const watch = echo.Watch({ count: 1e9, replyBytes: 500000 }), watched = outcome(watch);
    await once(watch, 'data');
    await cut();
    const { code, details } = await watched;
    same(code, UNAVAILABLE, `${code}: ${details}`);
  },

  'health': async ({ client }) => {
    const health = client('grpc.health.v1.Health');
    const ask = service => new Promise(resolve => health.Check({ service }, (error, reply) => resolve(error ? error.code : reply.status)));
    same([await ask(''), await ask('strata.test.v1.Echo'), await ask('other')], ['SERVING', 'SERVING', NOT_FOUND]);
  },

  'reflection': async ({ client }) => {
    const call = client('grpc.reflection.v1.ServerReflection').ServerReflectionInfo();
    call.write({ listServices: '*' });
    const { code, replies: [list, file] } = await outcome(call.end({ fileContainingSymbol: 'grpc.health.v1.Health' }));
    same(code, OK);
    assert(list.listServicesResponse.service.some(({ name }) => name === 'grpc.health.v1.Health'));
    assert(file.fileDescriptorResponse.fileDescriptorProto[0].includes('HealthCheckRequest'));
  },
};

// The last check of a server.
async function gracefulStop({ echo, client, session, stop, reaches, closeClients, exited }) {
  const watch = client('grpc.health.v1.Health').Watch({}), watched = outcome(watch);
  await once(watch, 'data');
  const chat = echo.Chat(), chatted = outcome(chat), unread = open(session(), 'Watch').end(message({ count: 40, replyBytes: 100000 })), idle = session();
  await Promise.all([reaches({ live: 3 }), once(idle, 'remoteSettings')]);
  const goaway = once(idle, 'goaway');
  stop();
  same((await goaway)[0], 0);
  await until(() => echo.getChannel().getConnectivityState(false) !== grpc.connectivityState.READY);
  same((await say(echo, {})).code, UNAVAILABLE);

  chat.end({ payload: noise.subarray(0, 1 << 20) });
  const ends = await Promise.all([chatted, answer(unread), watched]);
  same(ends.map(({ code, replies }) => [code, replies.length]), [[OK, 1], [OK, 40], [UNAVAILABLE, 2]]);
  same(ends[2].replies.map(reply => reply.status), ['SERVING', 'NOT_SERVING']);
  closeClients();
  same(await exited, [0, null]);
}

module.exports = { checks, fourKinds, gracefulStop };
