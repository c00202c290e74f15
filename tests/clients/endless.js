// endless.js: sends a gRPC message that never ends. Resolves when the server ends the call, with the MiB that were sent.
const http2 = require('http2');

const mebibyte = Buffer.alloc(1 << 20);

module.exports = async (address, path, options, headers = {}) => {
  const session = http2.connect(`https://${address}`, options).on('error', () => {});
  const call = session.request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', te: 'trailers', ...headers });
  const ended = new Promise(resolve => call.on('error', resolve).on('end', resolve).on('close', resolve).resume()).then(() => 'ended');
  const write = bytes => Promise.race([ended, new Promise(resolve => call.write(bytes, resolve))]);
  let sent = 0;
  for (let failure = await write(Buffer.from([0, 0x7f, 0, 0, 0])); !failure; sent++) failure = await write(mebibyte);
  session.destroy();
  return sent;
};
