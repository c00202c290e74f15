// api.js: calls Bigtable's three services as the repository's .proto files describe them, with no client in between.
const path = require('path');
const grpc = require('@grpc/grpc-js');
const loader = require('@grpc/proto-loader');
const { sleep } = require('../check');

const definition = loader.loadSync(['v2/bigtable', 'admin/v2/bigtable_table_admin', 'admin/v2/bigtable_instance_admin'].map(name => `google/bigtable/${name}.proto`),
  { includeDirs: [path.join(__dirname, '../../../proto')], keepCase: true, longs: String, enums: String, arrays: true });
// By "Service.Method".
const methods = new Map(Object.entries(definition).filter(([name, value]) => /^google\.(bigtable|longrunning)\./.test(name) && !value.format)
  .flatMap(([name, service]) => Object.entries(service).map(([method, about]) => [`${name.split('.').pop()}.${method}`, about])));
const client = new grpc.Client(process.env.BIGTABLE_EMULATOR_HOST, grpc.credentials.createInsecure());
const called = new Set();

// `name` may leave out the service. The answer of a stream is an array. An error has the `replies` that came before it.
function call(name, request, signal) {
  const [whole, method] = [...methods].find(([key]) => `.${key}`.endsWith(`.${name}`)), replies = [];
  called.add(whole);
  return new Promise((resolve, reject) => {
    const stream = client.makeServerStreamRequest(method.path, method.requestSerialize, method.responseDeserialize, request, { deadline: Date.now() + 60000 });
    stream.on('data', reply => replies.push(reply)).on('error', error => reject(Object.assign(error, { replies })))
      .on('end', () => resolve(method.responseStream ? replies : replies[0]));
    if (signal) signal.addEventListener('abort', () => stream.cancel());
  });
}

// Calls a method that starts an operation, and returns the operation's result.
async function operate(name, request) {
  let operation = await call(name, request);
  for (const deadline = Date.now() + 60000; !operation.done; operation = await call('GetOperation', { name: operation.name })) {
    if (Date.now() > deadline) throw new Error(`${operation.name} does not end`);
    await sleep(20);
  }
  if (operation.error) throw new Error(operation.error.message);
  return definition[operation.response.type_url.split('/')[1]].deserialize(operation.response.value);
}

module.exports = { call, called, methods, operate };
