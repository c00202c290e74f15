// prometheus.js: a real Prometheus with Strata's rules. It ends with the test.
const { execFileSync, spawn } = require('child_process');
const fs = require('fs');
const os = require('os');
const path = require('path');
const { assert, sleep } = require('../check');

const monitoring = path.join(__dirname, '../../../console/monitoring');

// Repeats fn until it throws no more.
async function eventually(fn) {
  for (const begin = Date.now(); ; await sleep(300)) {
    try {
      return await fn();
    } catch (error) {
      if (Date.now() - begin > 90000) throw error;
    }
  }
}

// `access`: how it gets at a secured cell. `past`: lines of OpenMetrics that it has from the start.
async function start(targetsUrl, { access = {}, past = [] } = {}) {
  const cwd = fs.mkdtempSync(`${os.tmpdir()}/strata-prometheus-`);
  fs.writeFileSync(`${cwd}/prometheus.yml`, JSON.stringify({
    global: { scrape_interval: '2s', evaluation_interval: '2s' },
    rule_files: [`${monitoring}/rules.yml`],
    scrape_configs: [{ job_name: 'strata', scheme: targetsUrl.split(':')[0], ...access, http_sd_configs: [{ url: targetsUrl, refresh_interval: '2s', ...access }] }],
  }));
  fs.writeFileSync(`${cwd}/past`, [...past, '# EOF\n'].join('\n'));
  if (past.length) execFileSync('promtool', ['tsdb', 'create-blocks-from', 'openmetrics', 'past', 'data'], { cwd });
  const child = spawn('prometheus', ['--config.file=prometheus.yml', '--storage.tsdb.path=data', '--web.listen-address=127.0.0.1:0',
    '--scrape.discovery-reload-interval=500ms'], { cwd, stdio: ['ignore', 'ignore', fs.openSync(`${cwd}/log`, 'w')] });
  const stop = () => child.kill('SIGKILL');
  process.on('exit', () => {
    stop();
    fs.rmSync(cwd, { recursive: true, force: true, maxRetries: 5 });
  });
  const url = await eventually(() => {
    const log = fs.readFileSync(`${cwd}/log`, 'utf8');
    assert.match(log, /ready to receive/);
    return `http://${/"Listening on" address=(\S+)/.exec(log)[1]}`;
  });
  const api = async (name, parameters) => {
    const reply = await (await fetch(`${url}/api/v1/${name}?${new URLSearchParams(parameters)}`)).json();
    assert.strictEqual(reply.status, 'success', reply.error);
    return reply.data;
  };
  const query = async expression => (await api('query', { query: expression })).result;
  // Waits until it scrapes the tasks that `strata ps` has printed, and the agents and clustermasters of these machines.
  const scrapes = (ps, machines) => eventually(async () => {
    const wanted = [...[...ps.matchAll(/^((\w+)\/\d+) .*?\b(m\d)\b/gm)].map(([, task, job, machine]) => `${machine} ${job} ${task}`),
      ...machines.flatMap(name => [`${name} clusteragent agent:${name}`, `${name} clustermaster master:${name}`])];
    const found = await query('strata_chassis_fibers{cell!=""} and up == 1');
    assert.deepStrictEqual(found.map(({ metric }) => `${metric.machine} ${metric.job} ${metric.process}`).sort(), wanted.sort());
    return `${found.length} processes`;
  });
  return { url, api, query, scrapes, stop };
}

module.exports = { eventually, monitoring, start };
