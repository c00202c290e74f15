// large_rows.js: a scan that meets a row over 256 MiB delivers the rows before it, and then names the row, so that a client can skip it.
const path = require('path');
const loader = require('@grpc/proto-loader');
const { assert, check, script } = require('../check');
const { call } = require('./api');

const rpc = loader.loadSync(['google/rpc/status.proto', 'google/rpc/error_details.proto'], { includeDirs: [path.join(__dirname, '../../../proto')], keepCase: true });
const B = Buffer.from, parent = 'projects/p/instances/i', table_name = `${parent}/tables/large`;
const textKey = B('hub-vertex-é'), longestKey = Buffer.alloc(4096, B([0xf0, 0x00, 0xfb, 0xff]));
// Five copies of each cell make a row of 56 MiB too large, which is cheaper than storing such a row.
const filter = { interleave: { filters: Array(5).fill({ pass_all_filter: true }) } };

const set = (row_key, column, value) => call('MutateRow',
  { table_name, row_key, mutations: [{ set_cell: { family_name: 'f', column_qualifier: B(column), timestamp_micros: 1000, value } }] });

// Scans a range, and checks the error's form. Returns the keys that came, the error's text, and the metadata of its ErrorInfo.
async function scan(range, reversed) {
  const error = await call('ReadRows', { table_name, filter, reversed, rows: { row_ranges: [range] } }).then(() => assert.fail('no error'), e => e);
  assert.equal(error.code, 9, error.message);
  const [details] = error.metadata.get('grpc-status-details-bin'), status = rpc['google.rpc.Status'].deserialize(details);
  assert.deepEqual([status.code, status.message], [9, error.details]);
  assert.equal(status.details[0].type_url, 'type.googleapis.com/google.rpc.ErrorInfo');
  const info = rpc['google.rpc.ErrorInfo'].deserialize(status.details[0].value);
  assert.deepEqual([info.reason, info.domain], ['LargeRowReadError', 'bigtable.googleapis.com']);

  // HTTP/2 counts 32 bytes for each field. Node hides grpc-status and grpc-message, and keeps the binary fields decoded.
  const fields = [['grpc-status', '9'], ['grpc-message', error.details.replace('…', '%E2%80%A6')], ...Object.entries(error.metadata.getMap())];
  const bytes = fields.reduce((sum, [name, value]) => sum + 32 + name.length + value.toString('base64').length, 0);
  assert(bytes <= 8192, `gRPC's clients refuse trailers of ${bytes} bytes`);
  const keys = error.replies.flatMap(reply => reply.chunks).filter(chunk => chunk.row_key?.length).map(chunk => String(chunk.row_key));
  return { keys, text: error.details, metadata: info.metadata };
}

script(async () => {
  // The large rows are in different tablets, so that one of them is passed on from another server.
  await call('CreateTable', { parent, table_id: 'large', table: { column_families: { f: {} } }, initial_splits: [{ key: B('m') }] });
  for (const key of [B('a'), B('b'), B('k'), B('n'), B([0xf1])]) await set(key, 'q', B('small'));
  for (const key of [textKey, longestKey])
    for (let i = 0; i < 7; i++) await set(key, `q${i}`, Buffer.alloc(8 << 20));

  await check('a scan ends at a large row, and names it', async () => {
    const { keys, text, metadata } = await scan({}, false);
    assert.deepEqual(keys, ['a', 'b']);
    assert.match(text, /^row 'hub-vertex-\\xc3\\xa9' exceeds the limit of 256 MiB/);
    assert.deepEqual(metadata, { rowKeyBase64Encoded: textKey.toString('base64'), rowKey: String(textKey) });
  });
  await check('the scan goes on behind it, and the longest binary key comes whole', async () => {
    const { keys, metadata } = await scan({ start_key_open: textKey }, false);
    assert.deepEqual(keys, ['k', 'n']);
    assert.deepEqual(metadata, { rowKeyBase64Encoded: longestKey.toString('base64') });
  });
  await check('a reversed scan does the same', async () => {
    const { keys, metadata } = await scan({ end_key_open: longestKey }, true);
    assert.deepEqual(keys, ['n', 'k']);
    assert.equal(metadata.rowKey, String(textKey));
  });
});
