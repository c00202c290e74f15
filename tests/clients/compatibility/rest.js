// rest.js: google.datastore.v1 by HTTP/1.1, on the same port as gRPC.
const http = require('http');
const { PROJECT, assert, key, put, row, section, str } = require('./api');

const [host, port] = process.env.DATASTORE_EMULATOR_HOST.replace(/^https?:\/\//, '').split(':');
function send(method, path, body = {}, type = 'application/json') {
  return new Promise((resolve, reject) => {
    const request = http.request({ host, port, method, path, headers: { 'content-type': type } }, reply => {
      const parts = [];
      reply.on('data', part => parts.push(part)).on('end', () => resolve({ code: reply.statusCode, type: reply.headers['content-type'], body: Buffer.concat(parts) }));
    });
    request.on('error', reject);
    request.end(Buffer.isBuffer(body) ? body : method === 'GET' ? undefined : JSON.stringify(body));
  });
}
const url = method => `/v1/projects/${PROJECT}:${method}`;

section('REST');
row('POST:/v1/projects/PROJECT:METHOD', 'All `Datastore` methods, on the gRPC port, in JSON or `application/x-protobuf`. The JSON parser accepts some malformed input, but a repeated key, NUL in a key, trailing text, a lone surrogate and February 30 are refused. Beyond 10 MiB of body the server answers 413 and closes the connection.', async () => {
  const typed = async text => (await send('POST', url('runQuery'), Buffer.from(text))).code;
  assert.deepStrictEqual([await typed('{query: {limit: 0}}'), await typed('{query: {limit: 0, limit: 1}}')], [200, 400]);
  await put(key('Rest', 'a'), { v: str('x') });
  const found = JSON.parse((await send('POST', url('lookup'), { keys: [key('Rest', 'a')] })).body);
  assert.strictEqual(found.found[0].entity.properties.v.stringValue, 'x');
  for (const method of ['lookup', 'runQuery', 'runAggregationQuery', 'beginTransaction', 'commit', 'rollback', 'allocateIds', 'reserveIds'])
    assert([200, 400].includes((await send('POST', url(method))).code), method);
  const begun = await send('POST', url('beginTransaction'), Buffer.alloc(0), 'application/x-protobuf');
  assert.deepStrictEqual([begun.code, begun.type, begun.body[0]], [200, 'application/x-protobuf', 10]); // transaction 1
});
row('GET:/v1/projects/PROJECT/indexes', 'All admin methods, at Google\'s URLs.', async () => {
  assert((JSON.parse((await send('GET', `/v1/projects/${PROJECT}/indexes`)).body)).indexes.length > 0);
  assert.strictEqual((await send('GET', `/v1/projects/${PROJECT}/operations`)).code, 200);
  assert.strictEqual(JSON.parse((await send('GET', `/v1/projects/${PROJECT}/databases/(default)`)).body).concurrencyMode, 'OPTIMISTIC');
});
row('POST:/v1/projects/PROJECT:export POST:/v1/projects/PROJECT:import', 'Waits up to 30 s for the operation, and reports its failure as an HTTP error.', async () => {
  const { response } = JSON.parse((await send('POST', url('export'), { outputUrlPrefix: 'gs://rest', entityFilter: { kinds: ['Rest'] } })).body);
  assert.strictEqual(JSON.parse((await send('POST', url('import'), { inputUrl: response.outputUrl })).body).done, true);
}, 'returns the operation at once');
row('POST:/reset DELETE:/emulator/v1/projects/PROJECT/databases/DATABASE/documents', 'Deletes all entities, or those of one database, for tests. It needs `strata emulator` or `strata up --allow-reset`.', async () => {
  assert.strictEqual((await send('POST', '/reset')).code, 403);
  assert.strictEqual((await send('DELETE', `/emulator/v1/projects/${PROJECT}/databases/(default)/documents`, Buffer.alloc(0))).code, 403);
});
row('POST:/shutdown', 'Stops `strata emulator`. Any other cluster refuses it.', async () => {
  assert.strictEqual((await send('POST', '/shutdown')).code, 403);
});
