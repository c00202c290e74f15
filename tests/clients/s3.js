// s3.js: a small S3 server in memory, for tests: PUT, GET, HEAD, DELETE and ListObjectsV2 of one bucket, named in the path or the host. It checks the
// signature (AWS4-HMAC-SHA256) and the content's hash of each request, and fails some of them as a busy service does. Like a bucket with Object Lock,
// it refuses a PUT without a checksum.
const crypto = require('crypto');
const http = require('http');
const https = require('https');

// The profile of whoever runs a test could change how commands address this server, or send them to another.
process.env.AWS_CONFIG_FILE = process.env.AWS_SHARED_CREDENTIALS_FILE = '/dev/null';

const hmac = (key, text) => crypto.createHmac('sha256', key).update(text).digest();
const sha256 = bytes => crypto.createHash('sha256').update(bytes).digest('hex');
const PAGE = 3; // names in a list's reply: lists must go on

// What the signature should be, from the request itself.
function signature(request, secret) {
  const [, scope, names] = request.headers.authorization.match(/^AWS4-HMAC-SHA256 Credential=[^/]+\/([^,]+), *SignedHeaders=([^,]+), *Signature=/);
  const [sent, query = ''] = request.url.split('?');
  const path = decodeURIComponent(sent).split('/').map(part => encodeURIComponent(part).replace(/[!'()*]/g, c => `%${c.charCodeAt(0).toString(16).toUpperCase()}`)).join('/');
  const headers = names.split(';').map(name => `${name}:${(request.headers[name] ?? 'signed, but not sent').trim().replace(/ +/g, ' ')}\n`).join('');
  const canonical = [request.method, path, query.split('&').sort().join('&'), headers, names, request.headers['x-amz-content-sha256']].join('\n');
  const key = scope.split('/').reduce(hmac, `AWS4${secret}`);
  return hmac(key, ['AWS4-HMAC-SHA256', request.headers['x-amz-date'], scope, sha256(canonical)].join('\n')).toString('hex');
}

const xml = text => text.replace(/&/g, '&amp;').replace(/</g, '&lt;').replace(/'/g, '&#39;');

function list(objects, query) {
  const prefix = query.get('prefix'), after = query.get('continuation-token') || '';
  const names = [...objects.keys()].filter(name => name.startsWith(prefix) && name > after).sort();
  const size = Number(query.get('max-keys') ?? PAGE), page = names.slice(0, size), more = names.length > size;
  const encoded = query.get('encoding-type') === 'url', key = name => encoded ? encodeURIComponent(name).replace(/%20/g, '+') : name;
  return `<?xml version="1.0"?><ListBucketResult><IsTruncated>${more}</IsTruncated>${page.map(name => `<Contents><Key>${xml(key(name))}</Key><Size>${objects.get(name).length}</Size></Contents>`).join('')}` +
    `${more ? `<NextContinuationToken>${xml(page.at(-1))}</NextContinuationToken>` : ''}${encoded ? '<EncodingType>url</EncodingType>' : ''}</ListBucketResult>`;
}

// Serves one bucket. Returns { port, objects, requests }. A PUT waits for s3.beforePut(name), if the test sets that.
// s3.intercept({ request, url, name, body }) may return [code, text, headers] to answer in the server's place. `tls`: the options of an HTTPS server.
module.exports = async function serve(bucket, secret, { tls, busy = true, host = '127.0.0.1' } = {}) {
  const s3 = { objects: new Map(), requests: 0 };
  const server = (tls ? https : http).createServer(tls ?? {}, async (request, response) => {
    const parts = [];
    for await (const part of request) parts.push(part);
    const body = Buffer.concat(parts), answer = (code, text = '', headers) => response.writeHead(code, headers).end(text);
    const url = new URL(request.headers.host.startsWith(`${bucket}.`) ? `/${bucket}${request.url}` : request.url, 'http://s3');
    const name = decodeURIComponent(url.pathname).slice(bucket.length + 2);
    const intercepted = await s3.intercept?.({ request, url, name, body });
    if (intercepted) return answer(...intercepted);
    if (!request.headers.authorization || !request.headers.authorization.endsWith(`Signature=${signature(request, secret)}`)) return answer(403, '<Error><Code>SignatureDoesNotMatch</Code><Message>Check your key.</Message></Error>');
    if (sha256(body) !== request.headers['x-amz-content-sha256']) return answer(400, '<Code>XAmzContentSHA256Mismatch</Code>');
    if (!url.pathname.startsWith(`/${bucket}`)) return answer(404, '<Code>NoSuchBucket</Code>');
    if (request.method === 'PUT' && request.headers['content-md5'] !== crypto.createHash('md5').update(body).digest('base64')) return answer(400, '<Code>InvalidDigest</Code>');
    if (++s3.requests % 11 === 0 && busy) return answer(503, '<Code>SlowDown</Code>');
    if (url.searchParams.has('list-type')) return answer(200, list(s3.objects, url.searchParams));
    const [, from = 0, to = Infinity] = request.headers.range?.match(/^bytes=(\d+)-(\d+)$/) ?? [];
    if (request.method === 'PUT') await s3.beforePut?.(name);
    if (request.method === 'PUT') s3.objects.set(name, body);
    else if (request.method === 'DELETE') s3.objects.delete(name);
    else if (!s3.objects.has(name)) return answer(404, '<Code>NoSuchKey</Code>');
    else if (request.headers.range && Number(from) >= s3.objects.get(name).length) return answer(416, '<Code>InvalidRange</Code>');
    else if (request.headers.range) return answer(206, s3.objects.get(name).subarray(Number(from), Number(to) + 1));
    else return response.writeHead(200, { 'content-length': s3.objects.get(name).length }).end(s3.objects.get(name));
    answer(request.method === 'DELETE' ? 204 : 200);
  });
  await new Promise(done => server.listen(0, host, done));
  server.unref();
  s3.port = server.address().port;
  return s3;
};
