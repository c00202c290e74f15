// flood.js: what a flood of the client port does to the latency of another project (--flood).
'use strict';
const { spawn } = require('child_process');
const { once } = require('events');
const { setTimeout: sleep } = require('timers/promises');
const { runBulk, WORKS } = require('./bulk');
const { generatorArguments } = require('./generator');
const { retry, peakMiB } = require('./host');
const options = require('./options');
const { column, show, median, spread, ratios, save, printTable } = require('./report');
const { Strata } = require('./strata');
const { inTurns } = require('./turns');

const FLOODING_PROJECT = 'flood', FLOOD_RAMP_MS = 300, WRONG_REPLY_EXIT = 3;

// Runs `action` while a second generator, at another address, sends as much as it can.
async function duringFlood(side, sender, action) {
  const flood = spawn(options.generator, ['--flood', ...generatorArguments(side.flags({
    project: FLOODING_PROJECT, source: `${side.cluster.network}.200`, ...(sender === 'anonymous' && { token: null }),
    ...Object.fromEntries(['operation', 'connections', 'outstanding'].map(name => [name, options[`flood-${name}`]])),
    ...options['flood-operation'] === 'upsert' && { 'value-bytes': options['flood-value-bytes'] }, // Reads must find the values of the fill.
  }))]);
  const output = { stdout: '', stderr: '' }, closed = once(flood, 'close');
  for (const stream of Object.keys(output)) flood[stream].on('data', text => output[stream] += text);
  let result;
  try {
    await Promise.race([once(flood.stdout, 'data'), closed]);
    await sleep(FLOOD_RAMP_MS);
    result = action();
  } finally {
    flood.kill();
    await closed;
  }
  if (flood.exitCode !== 0) throw new Error(`the flood failed: ${output.stderr}`);
  return { result, flood: JSON.parse(output.stdout), refusal: output.stderr.trim() };
}

async function floodRound(side, sender) {
  const victim = () => side.generate({ operation: options['quiet-operation'], outstanding: 1, seconds: 2 * options.seconds });
  const quiet = await retry(victim); // the last flood may have ended the server
  const [{ pid }] = side.cluster.endpoints('queryserver'), before = peakMiB(pid), notes = [];
  const { result: flooded, flood, refusal } = await duringFlood(side, sender, () => {
    try {
      return victim();
    } catch (error) {
      if (error.cause?.status === WRONG_REPLY_EXIT) throw error;
      notes.push(`the victim failed: ${error.message}`);
      return { p99_us: Infinity, done: 0 };
    }
  });
  await sleep(FLOOD_RAMP_MS); // the server ends the abandoned calls
  if (refusal) notes.push(`the flood's first refusal: ${refusal}`);
  if (!peakMiB(pid)) notes.push('the queryserver exited');
  return {
    quiet: quiet.p99_us, flooded: flooded.p99_us, calls: flooded.done, before, peak: peakMiB(pid), notes,
    served: flood.done / flood.seconds, refused: flood.failed / flood.seconds,
  };
}

function printFlood(results, sender) {
  const title = `one ${options['quiet-operation']} at a time while ${sender === 'project' ? 'another project' : 'a client without a token'} floods the port with ` +
    `${options['flood-operation']}, ${options['flood-connections']} connections of ${options['flood-outstanding']} outstanding`;
  printTable(title, [...results].map(([side, rounds]) => ({
    '': side.name,
    'quiet p99, us': spread(column(rounds, 'quiet')),
    'flooded p99, us': spread(column(rounds, 'flooded')),
    'flooded/quiet': show(median(ratios(column(rounds, 'flooded'), column(rounds, 'quiet')))),
    'flooded calls': show(median(column(rounds, 'calls'))),
    'flood: served/s': show(median(column(rounds, 'served'))),
    'refused/s': show(median(column(rounds, 'refused'))),
    'peak RSS, MiB': `${show(rounds[0].before)} -> ${show(Math.max(...column(rounds, 'peak')))}`,
  })));
  for (const [side, rounds] of results)
    for (const note of new Set(column(rounds, 'notes').flat())) console.log(`  ${side.name}: ${note}`);
}

async function runFloods() {
  for (const sender of options.flood.filter(name => !WORKS[name])) {
    const sides = options.builds.map(build => new Strata(build, { secured: true, machines: 1, loads: [{ operation: 'lookup' }] }));
    const results = new Map(sides.map(side => [side, []]));
    await inTurns(sides, async (side, round) => {
      if (round === 0) await side.fillEntities(FLOODING_PROJECT);
      side.warm(options['quiet-operation']);
      results.get(side).push(await floodRound(side, sender));
      save(`${side.name}: ${sender}`, results.get(side).at(-1));
    });
    printFlood(results, sender);
  }
  const works = options.flood.filter(name => WORKS[name]);
  if (works.length) await runBulk(works);
}

module.exports = { runFloods };
