// Backups and exports work with what Amazon documents of S3: its refusals, regions, listings, addresses and sources of credentials. Every
// endpoint here is a mock on loopback. Each command gets only the AWS variables that its check names.
const { execFile, execFileSync } = require('child_process');
const fs = require('fs');
const { promisify } = require('util');
const { Datastore } = require('@google-cloud/datastore');
const { assert, check, script, until } = require('./check');
const serveS3 = require('./s3');

const dir = fs.mkdtempSync(`${process.env.STRATA_DIR}/s3-`), TARGET = 's3://vault/prod', KEY = { AWS_ACCESS_KEY_ID: 'me', AWS_SECRET_ACCESS_KEY: 'secret' };
const error = (code, more = '') => `<Error><Code>${code}</Code><Message>As the test says.</Message>${more}</Error>`;
const scopeOf = request => request.headers.authorization.match(/Credential=([^/]+)\/\d+\/([^/]+)/).slice(1);
const datastore = new Datastore({ projectId: 'shop' });
let s3, edition = 0;

function file(name, text) {
  fs.writeFileSync(`${dir}/${name}`, text);
  return `${dir}/${name}`;
}
async function strata(variables, ...args) {
  const inherited = Object.entries(process.env).filter(([name]) => !/^AWS_|_proxy$/i.test(name));
  const env = { ...Object.fromEntries(inherited), HOME: dir, AWS_ENDPOINT_URL: `http://127.0.0.1:${s3.port}`, ...variables };
  return (await promisify(execFile)(process.env.STRATA, args, { env })).stdout;
}
// Makes a backup with a new chunk, and returns its name.
async function backUp(variables) {
  await datastore.save({ key: datastore.key(['Book', 1]), data: { edition: ++edition } });
  return JSON.parse(await strata(variables, 'backup', 'create', TARGET, '--json')).backup;
}
const list = variables => strata(variables, 'backup', 'list', TARGET);

async function refusals() {
  await check('errors that may pass are repeated, and others are not', async () => {
    const pending = [[400, error('RequestTimeout')], [409, error('OperationAborted')], [500, error('InternalError')]];
    s3.intercept = ({ request }) => request.method === 'PUT' && pending.shift();
    await backUp(KEY);
    assert.deepStrictEqual(pending, []);
    for (const [code, name] of [[400, 'InvalidRequest'], [501, 'NotImplemented']]) {
      let tries = 0;
      s3.intercept = ({ request }) => request.method === 'PUT' && ++tries && [code, error(name)];
      await assert.rejects(backUp(KEY), new RegExp(`${name}: As the test says`));
      assert.strictEqual(tries, 1);
    }
  });
  await check("the client learns the bucket's region, and follows no redirect", async () => {
    const moved = [301, error('PermanentRedirect'), { 'x-amz-bucket-region': 'there-2', location: `http://127.0.0.1:${s3.port}/elsewhere` }];
    for (const answer of [moved, [400, error('AuthorizationHeaderMalformed', '<Region>there-2</Region>')]]) {
      s3.intercept = ({ request }) => scopeOf(request)[1] !== 'there-2' && answer;
      await backUp(KEY);
    }
    s3.intercept = ({ url }) => url.pathname === '/elsewhere' ? [200, '<ListBucketResult></ListBucketResult>'] : moved;
    await assert.rejects(list(KEY), /the bucket is in the region there-2: PermanentRedirect/);
  });
  await check('no chunk is deleted because of a listing that is not complete', async () => {
    s3.intercept = null;
    const name = await backUp(KEY), chunks = () => [...s3.objects.keys()].filter(key => key.includes('/chunks/')), before = chunks();
    const truncated = token => `<ListBucketResult><IsTruncated>true</IsTruncated>${token}</ListBucketResult>`;
    for (const text of [truncated(''), truncated('<NextContinuationToken>same</NextContinuationToken>'), '<html>Welcome</html>',
      '<ListBucketResult><Contents></ListBucketResult>', '<ListBucketResult><Contents/></ListBucketResult>']) {
      s3.intercept = ({ url }) => url.searchParams.get('prefix') === 'prod/backups/' && [200, text];
      await assert.rejects(strata(KEY, 'backup', 'delete', TARGET, name), /is truncated|is not a listing/);
    }
    s3.intercept = ({ url }) => url.searchParams.get('prefix') === 'prod/backups/' && [200, '<ListBucketResult/>'];
    await assert.rejects(strata(KEY, 'backup', 'delete', TARGET, name), /is incomplete/);
    assert.deepStrictEqual(chunks(), before);
    s3.intercept = null;
    for (const other of ['notes.txt', 'old/2000-moved']) s3.objects.set(`prod/backups/${other}`, Buffer.from('mine'));
    await list(KEY);
  });
  await check('any key can be listed, whether or not the service encodes keys', async () => {
    const target = 's3://vault/a b+%41&é';
    s3.intercept = null;
    await strata(KEY, 'export', target, '--project', 'shop');
    s3.objects.set('a b+%41&é/@eaDir/output-0', Buffer.from('mine'));
    s3.intercept = ({ url }) => url.searchParams.delete('encoding-type');
    assert.match(await strata(KEY, 'import', target, '--project', 'plain'), /imported 1 /);
    s3.intercept = null;
    s3.objects.set('a b+%41&é/\x01', Buffer.alloc(0));
    assert.match(await strata(KEY, 'import', target, '--project', 'encoded'), /imported 1 /);
  });
  await check('403 for a missing object means that it is missing only if a listing says so', async () => {
    const denied = [403, error('AccessDenied')], hidesMissing = ({ request, name }) => name && /HEAD|GET/.test(request.method) && !s3.objects.has(name) && denied;
    s3.intercept = hidesMissing;
    await strata(KEY, 'backup', 'verify', TARGET, await backUp(KEY));
    s3.intercept = call => call.url.searchParams.has('max-keys') ? denied : hidesMissing(call);
    await assert.rejects(backUp(KEY), /HEAD s3:.* was denied: s3:ListBucket is needed for s3:\/\/vault\/prod\//);
    s3.intercept = ({ name }) => name.includes('/chunks/') && denied;
    await assert.rejects(strata(KEY, 'backup', 'verify', TARGET), /GET http\S+\/chunks\/\S+ AccessDenied/);
  });
  await check("a profile gives the key, the session token and the region", async () => {
    const seen = new Set();
    s3.intercept = ({ request }) => void seen.add([...scopeOf(request), request.headers['x-amz-security-token']].join());
    const profile = {
      AWS_PROFILE: 'night', AWS_CONFIG_FILE: file('config', '[profile night]\nregion = north-1\n'),
      AWS_SHARED_CREDENTIALS_FILE: file('keys', '[night]\naws_access_key_id = owl\naws_secret_access_key = secret\naws_session_token = to/ken==\n'),
    };
    await list(profile);
    await strata(profile, 'export', 's3://vault/by-profile', '--project', 'shop');
    assert.deepStrictEqual([...seen], ['owl,north-1,to/ken==']);
    await assert.rejects(strata(profile, 'backup', 'schedule', TARGET), /such credentials expire/);
    s3.intercept = () => [400, '<p>Bad token to/ken==</p>'];
    await assert.rejects(list(profile), ({ stderr }) => /HTTP status 400/.test(stderr) && !stderr.includes('to/ken'));
  });
}

// Makes a mock answer for STS too, with keys that last `seconds`. It refuses every other key, and one that has expired.
function addSts(server, seconds) {
  const sts = { tokens: [], ends: new Map(), refused: 0, hosts: new Set() };
  server.intercept = ({ request, url, body }) => {
    if (url.pathname !== '/sts') {
      const [id] = scopeOf(request);
      sts.hosts.add(request.headers.host.split(':')[0]);
      return !(sts.ends.get(id) > Date.now() && request.headers['x-amz-security-token'] === `of-${id}`) && ++sts.refused && [400, error('ExpiredToken')];
    }
    const form = Object.fromEntries(new URLSearchParams(body.toString())), id = `temporary${sts.tokens.push(form.WebIdentityToken)}`;
    if (sts.failure) return sts.failure;
    if (form.Action !== 'AssumeRoleWithWebIdentity' || form.RoleArn !== 'arn:aws:iam::1:role/a+b' || !form.RoleSessionName || request.headers.authorization) return [400, error('ValidationError')];
    sts.ends.set(id, Date.now() + 1000 * seconds);
    return [200, `<Credentials><AccessKeyId>${id}</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>of-${id}</SessionToken>` +
      `<Expiration>${new Date(sts.ends.get(id)).toISOString()}</Expiration></Credentials>`];
  };
  return sts;
}
const identityAt = endpoint => ({ AWS_WEB_IDENTITY_TOKEN_FILE: file('token', 'first\n'), AWS_ROLE_ARN: 'arn:aws:iam::1:role/a+b', AWS_ENDPOINT_URL_STS: `${endpoint}/sts` });

async function webIdentity() {
  const identity = () => identityAt(`http://127.0.0.1:${s3.port}`);
  await check("a web identity's key is renewed before it expires, with the newest token", async () => {
    const sts = addSts(s3, 10);
    s3.beforePut = async name => { // the lease's renewals go on meanwhile
      if (!name.includes('/chunks/')) return;
      file('token', 'second');
      await until(() => sts.tokens.includes('second'));
    };
    await backUp(identity()).finally(() => { s3.beforePut = null; });
    assert.deepStrictEqual([sts.tokens[0], sts.refused], ['first', 0]);
  });
  await check('a key that the service calls expired is replaced', async () => {
    const sts = addSts(s3, 3600);
    s3.beforePut = () => { s3.beforePut = null; sts.ends.clear(); };
    await strata(identity(), 'export-bucket', 's3://vault/api');
    assert.deepStrictEqual([sts.tokens.length, sts.refused], [2, 1]);
  });
  await check('a failure of the web identity is clear, and is not taken for a missing object', async () => {
    const sts = addSts(s3, 3600);
    for (const [failure, text] of [[[400, error('InvalidIdentityToken')], /InvalidIdentityToken/], [[404], /HTTP status 404/], [[200, 'hello'], /has no credentials/]]) {
      sts.failure = failure;
      await assert.rejects(list(identity()), ({ stderr }) => /assume the role/.test(stderr) && text.test(stderr));
    }
    await assert.rejects(list({ ...identity(), AWS_WEB_IDENTITY_TOKEN_FILE: `${dir}/none` }), /read the web identity's token.*none/);
  });
}

async function privateCa() {
  const [key, ca] = [`${dir}/server.key`, `${dir}/ca.pem`];
  execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=test', '-keyout', key, '-out', ca,
    '-addext', 'subjectAltName=DNS:s3.localhost,DNS:vault.s3.localhost'], { stdio: 'pipe' });
  const secure = await serveS3('vault', 'secret', { tls: { key: fs.readFileSync(key), cert: fs.readFileSync(ca) }, busy: false });
  const endpoint = `https://s3.localhost:${secure.port}`, sts = addSts(secure, 3600);
  const variables = { ...identityAt(endpoint), AWS_ENDPOINT_URL: endpoint, AWS_CA_BUNDLE: ca, AWS_S3_ADDRESSING_STYLE: 'virtual' };
  await check('a private CA is trusted only when it is named', async () => {
    await assert.rejects(list({ ...variables, AWS_CA_BUNDLE: '' }), /certificate is not trusted.*AWS_CA_BUNDLE/);
    await assert.rejects(list({ ...variables, AWS_CA_BUNDLE: `${dir}/none` }), /the CA bundle \S+none is missing/);
    await backUp(variables);
  });
  await check('the scheduler and the queryserver use a stored CA, web identity and addressing style', async () => {
    await strata(variables, 'export-bucket', 's3://vault/api');
    await strata(variables, 'backup', 'schedule', TARGET);
    fs.rmSync(ca);
    await until(async () => /last good +2/.test(await strata({}, 'backup', 'schedule')));
    await (await datastore.export({ outputUrlPrefix: 'gs://b/night' }))[0].promise();
    assert([...secure.objects.keys()].some(name => name.startsWith('api/b/night/')));
    assert.deepStrictEqual([[...sts.hosts], sts.refused], [['vault.s3.localhost'], 0]);
  });
}

script(async () => {
  s3 = await serveS3('vault', 'secret', { busy: false });
  await refusals();
  await webIdentity();
  await privateCa();
});
