// grpc.js: a gRPC client without retries or backoff, so that every pause that it sees is the server's.
'use strict';
const http2 = require('http2');

const PREFIX_BYTES = 5;

/** @type {(number: number) => number[]} */
const varint = number => number < 128 ? [number] : [number & 127 | 128, ...varint(number >> 7)];

/**
 * A protobuf field that holds a string or a message.
 * @type {(number: number, ...parts: (string | Buffer)[]) => Buffer}
 */
function field(number, ...parts) {
  const body = Buffer.concat(parts.map(part => Buffer.from(part)));
  return Buffer.concat([Buffer.from([...varint(number << 3 | 2), ...varint(body.length)]), body]);
}

class Channel {
  /** @param {{address: string, ca: Buffer, token: string, deadlineMs: number}} options */
  constructor(options) {
    this.options = options;
  }

  /**
   * Returns the bytes of the reply after its first prefix, or throws.
   * @type {(method: string, ...fields: Buffer[]) => Promise<Buffer>}
   */
  async call(method, ...fields) {
    const { address, ca, token, deadlineMs } = this.options;
    if (!this.session || this.session.closed || this.session.destroyed)
      this.session = http2.connect(`https://${address}`, { ca, servername: '' }).on('error', () => {}); // Its streams report the error.
    const request = Buffer.concat([Buffer.alloc(PREFIX_BYTES), ...fields]), chunks = [], headers = {};
    request.writeUInt32BE(request.length - PREFIX_BYTES, 1);
    const stream = this.session.request({
      ':method': 'POST', ':path': `/${method}`, 'content-type': 'application/grpc', te: 'trailers',
      'grpc-timeout': `${deadlineMs}m`, authorization: `Bearer ${token}`,
    });
    for (const event of ['response', 'trailers']) stream.on(event, more => Object.assign(headers, more));
    let timer;
    await new Promise((resolve, reject) => {
      timer = setTimeout(() => {
        reject(new Error('no answer'));
        stream.close(http2.constants.NGHTTP2_CANCEL);
      }, deadlineMs);
      stream.on('data', chunk => chunks.push(chunk)).on('error', reject).on('close', resolve).end(request);
    }).finally(() => clearTimeout(timer));
    if (headers['grpc-status'] !== '0') throw new Error(`status ${headers['grpc-status'] ?? 'missing'} ${headers['grpc-message'] ?? ''}`);
    return Buffer.concat(chunks).subarray(PREFIX_BYTES);
  }
}

module.exports = { Channel, field, varint };
