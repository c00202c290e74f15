// frames.js: what grpc-js never sends, or hides from its application, through node:http2.
const { once } = require('events');
const { NGHTTP2_CANCEL, NGHTTP2_FLAG_END_STREAM, PADDING_STRATEGY_MAX } = require('http2').constants;
const zlib = require('zlib');
const { assert, range, sleep, until } = require('../check');
const { HOUR_MS, MESSAGE_BYTES_MAX, echoMethods, grpc } = require('./server');

const { OK, INVALID_ARGUMENT, DEADLINE_EXCEEDED, ABORTED, UNIMPLEMENTED, INTERNAL, UNAVAILABLE } = grpc.status;
const { requestSerialize: encode, responseDeserialize: decode } = echoMethods.Say;
const same = assert.deepStrictEqual;

function prefix(length, compressed = 0) {
  const bytes = Buffer.alloc(5, compressed);
  bytes.writeUInt32BE(length, 1);
  return bytes;
}
const prefixed = (bytes, compressed) => Buffer.concat([prefix(bytes.length, compressed), bytes]);
const message = request => prefixed(encode(request));

const open = (session, method, headers) => session.request({
  ':method': 'POST', ':path': echoMethods[method].path, 'content-type': 'application/grpc', te: 'trailers', ...headers }, { endStream: false }).on('error', () => {});

// Resolves when the server has ended its half of the stream, or has reset it.
async function answer(stream) {
  const seen = {}, chunks = [];
  stream.on('response', (headers, flags) => Object.assign(seen, { headers, trailersOnly: Boolean(flags & NGHTTP2_FLAG_END_STREAM) }));
  stream.on('trailers', trailers => { seen.trailers = trailers; }).on('data', chunk => chunks.push(chunk));
  await new Promise(resolve => stream.on('end', resolve).on('close', resolve));
  const replies = [], status = (seen.trailers || seen.headers || {})['grpc-status'];
  for (let rest = Buffer.concat(chunks), end; rest.length >= 5 && (end = 5 + rest.readUInt32BE(1)) <= rest.length; rest = rest.subarray(end)) replies.push(decode(rest.subarray(5, end)));
  return { ...seen, replies, code: status === undefined ? `reset ${stream.rstCode}` : Number(status) };
}
const call = (session, method, body, headers) => answer(open(session, method, headers).end(body));
const ping = session => new Promise((resolve, reject) => session.ping(error => error ? reject(error) : resolve()));

const checks = {
  'the headers of a reply, and of a failure without one': async ({ session }) => {
    const link = session();
    const good = await call(link, 'Say', message({}), { 'content-type': 'application/grpc+proto' });
    same([good.headers[':status'], good.headers['content-type'], good.headers['grpc-status'], good.code, good.replies.length], [200, 'application/grpc', undefined, OK, 1]);
    // gRPC's clients retry a call only if it ends without headers of its own.
    const bad = await call(link, 'Say', message({ code: ABORTED, error: 'é 5%' }));
    same([bad.trailersOnly, bad.headers[':status'], bad.headers['content-type'], bad.code, bad.headers['grpc-message']], [true, 200, 'application/grpc', ABORTED, '%C3%A9 5%25']);
  },

  'a long status text fits the default limit of gRPC C core': async ({ session }) => {
    const { headers } = await call(session(), 'Say', message({ code: ABORTED, error: '東'.repeat(5000) }));
    assert(headers['grpc-message'].length < 7000);
    assert.match(decodeURIComponent(headers['grpc-message']), /^東{500,}$/);
  },

  'each unit of grpc-timeout': async ({ session }) => {
    const link = session();
    const left = async timeout => (await call(link, 'Say', message({}), { 'grpc-timeout': timeout })).replies[0].deadlineMs;
    for (const [timeout, ms] of Object.entries({ '2H': 7200000, '3M': 180000, '100S': 100000, '200000m': 200000, '99999999u': 100000 })) {
      const seen = await left(timeout);
      assert(seen > ms - 50000 && seen <= ms + 10, `${timeout} left ${seen} ms`);
    }
    same(await left('99999999H'), 0); // no deadline
  },

  'the server ends a call at its deadline, and cancels the handler': async ({ session, reaches }) => {
    const link = session();
    for (const timeout of ['1n', '20000000n', '20000u', '20m']) same((await call(link, 'Say', message({ waitMs: HOUR_MS }), { 'grpc-timeout': timeout })).code, DEADLINE_EXCEEDED);
    same((await answer(open(link, 'Chat', { 'grpc-timeout': '20m' }))).code, DEADLINE_EXCEEDED);
    await reaches({ live: 0 });
  },

  'thousands of cancelled calls leave their connection open': async ({ session, reaches }) => {
    const link = session(), body = message({ waitMs: HOUR_MS });
    for (let round = 0; round < 20; round++) {
      const streams = range(100).map(() => open(link, 'Say').end(body));
      same((await call(link, 'Say', message({}))).code, OK);
      await Promise.all(streams.map(stream => new Promise(resolve => stream.close(NGHTTP2_CANCEL, resolve))));
    }
    same((await call(link, 'Say', message({}))).code, OK);
    await reaches({ live: 0 });
  },

  'a connection that breaks cancels its calls': async ({ session, reaches }) => {
    const link = session();
    open(link, 'Say').end(message({ waitMs: HOUR_MS }));
    open(link, 'Chat').write(prefix(100));
    await reaches({ live: 2, waiting: 1 });
    link.destroy();
    await reaches({ live: 0 });
  },

  'binary metadata, padded or not': async ({ session }) => {
    const link = session();
    for (const value of ['/w==', '/w', '+/8=', '+/8', 'AAEC']) {
      const { headers, trailers } = await call(link, 'Say', message({}), { 'x-echo-bin': value });
      for (const back of [headers, trailers]) same(back['x-echo-bin'], value.replaceAll('=', ''));
    }
  },

  'messages need not fit frames': async ({ session }) => {
    const link = session(), texts = ['a', '', '', 'bb', ''], bytes = Buffer.concat(texts.map(text => text ? message({ text }) : prefix(0)));
    for (const step of [bytes.length, 1, 3, 7]) {
      const chat = open(link, 'Chat'), answered = answer(chat);
      for (let at = 0; at < bytes.length; at += step) await new Promise(resolve => chat.write(bytes.subarray(at, at + step), resolve));
      chat.end();
      const { code, replies } = await answered;
      same([code, replies.map(reply => reply.text)], [OK, texts]);
    }
  },

  'padded frames': async ({ session }) => {
    const chat = open(session({ paddingStrategy: PADDING_STRATEGY_MAX }), 'Chat');
    for (const text of ['a', 'b']) {
      chat.write(message({ text }));
      same(decode((await once(chat, 'data'))[0].subarray(5)).text, text);
    }
    same((await answer(chat.end())).code, OK);
  },

  'a client with a tiny window and no header table': async ({ session }) => {
    const link = session({ settings: { initialWindowSize: 3, headerTableSize: 0 } });
    await once(link, 'localSettings');
    for (const replyBytes of [100, 101]) same((await call(link, 'Say', message({ replyBytes }))).replies[0].payload.length, replyBytes);
  },

  'each message says whether it is compressed': async ({ session }) => {
    const link = session();
    for (const [encoding, compress] of [['gzip', zlib.gzipSync], ['deflate', zlib.deflateSync]]) {
      const body = Buffer.concat([prefixed(compress(encode({ text: 'a' })), 1), message({ text: 'b' }), prefixed(compress(''), 1)]);
      const { code, replies, headers } = await call(link, 'Chat', body, { 'grpc-encoding': encoding });
      same([code, replies.map(reply => reply.text)], [OK, ['a', 'b', '']]);
      assert(headers['grpc-accept-encoding'].includes(encoding));
    }
  },

  'an unknown encoding': async ({ session }) => {
    same((await call(session(), 'Say', prefixed(Buffer.from('????'), 1), { 'grpc-encoding': 'snappy' })).code, UNIMPLEMENTED);
  },

  'a broken request fails, and its connection goes on': async ({ session }) => {
    const link = session(), gzip = { 'grpc-encoding': 'gzip' }, whole = message({ text: 'abc' });
    const broken = {
      'no message': [Buffer.alloc(0)], 'half a prefix': [whole.subarray(0, 3)], 'half a message': [whole.subarray(0, 7)], 'no protobuf': [prefixed(Buffer.from([255]))],
      'no gzip': [prefixed(Buffer.from('????'), 1), gzip], 'half a gzip': [prefixed(zlib.gzipSync(encode({ text: 'abc' })).subarray(0, 14), 1), gzip],
    };
    for (const [what, [body, headers]] of Object.entries(broken)) {
      const { code } = await call(link, 'Say', body, headers);
      assert([INVALID_ARGUMENT, INTERNAL].includes(code), `${what}: ${code}`);
    }
    same((await call(link, 'Say', whole)).code, OK);
  },

  'a stream that ends within a message fails': async ({ session }) => {
    same((await call(session(), 'Collect', Buffer.concat([message({}), prefix(9)]))).code, INTERNAL);
  },

  'a message over the limit is refused before it is sent': async ({ session }) => {
    const link = session(), stream = open(link, 'Say');
    stream.write(prefix(MESSAGE_BYTES_MAX + 1));
    same((await answer(stream)).code, INVALID_ARGUMENT);
    same((await call(link, 'Say', message({}))).code, OK);
  },

  'a slow reader holds its handler back, and no other call': async ({ session, counts }) => {
    const link = session(), count = 200, before = (await counts()).sent, stream = open(link, 'Watch').end(message({ count, replyBytes: 30000 }));
    let last;
    const sent = await until(async () => {
      const previous = last;
      last = (await counts()).sent - before;
      return last === previous && last;
    });
    assert(sent < count / 2, `${sent} replies have left the handler`);
    same((await call(link, 'Say', message({ replyBytes: 200000 }))).code, OK);
    const { code, replies } = await answer(stream);
    same([code, replies.length], [OK, count]);
  },

  'a call that is cut within a message is UNAVAILABLE': async ({ session, cut, reaches }) => {
    const stream = open(session(), 'Say').end(message({ replyBytes: 5 << 20 })), trailers = once(stream, 'trailers');
    await once(stream, 'readable');
    await cut();
    stream.resume();
    same(Number((await trailers)[0]['grpc-status']), UNAVAILABLE);
    await reaches({ live: 0 });
  },

  // Go's client drops a status that follows a part of a message, and reports INTERNAL.
  'a cut or a deadline sends its status after the whole message': async ({ session, cut, reaches }) => {
    for (const [headers, end, wanted] of [[{}, cut, UNAVAILABLE], [{ 'grpc-timeout': '2S' }, () => {}, DEADLINE_EXCEEDED]]) {
      const stream = open(session(), 'Watch', headers).end(message({ count: 9, replyBytes: 1 << 20 }));
      await once(stream, 'readable');
      await end();
      await reaches({ live: 0 });
      const { code, replies } = await answer(stream);
      same([code, replies.map(reply => reply.payload.length)], [wanted, [1 << 20]]);
    }
  },

  'keepalive pings, with and without a call': async ({ session }) => {
    const link = session();
    await once(link, 'remoteSettings');
    await ping(link);
    const chat = open(link, 'Chat');
    for (let i = 0; i < 3; i++) await sleep(210).then(() => ping(link)); // a server may refuse pings that come more often
    same((await answer(chat.end())).code, OK);
  },

  'a request that is not gRPC reaches no handler': async ({ session }) => {
    const link = session();
    for (const headers of [{ ':method': 'GET' }, { ':method': 'DELETE' }, { 'content-type': 'text/plain' }, { 'content-type': undefined }]) {
      const seen = await call(link, 'Say', message({}), headers);
      assert(seen.code !== OK && !seen.replies.length, JSON.stringify([headers, seen]));
    }
    same((await call(link, 'Say', message({}))).code, OK);
  },
};

module.exports = { answer, checks, message, open };
