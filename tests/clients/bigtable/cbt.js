// Google's command line tool cbt works in every command that it lists.
const { spawnSync } = require('child_process');
const fs = require('fs');
const { assert, check, script } = require('../check');

const csv = `${process.env.STRATA_DIR}/rows.csv`;
// A command, and what it must print.
const story = [
  ['createinstance towns-1 Towns cluster-a zone-a 1 SSD'],
  ['listinstances', /towns-1\s+Towns/],
  ['createcluster cluster-b zone-b 1 SSD'],
  ['updatecluster cluster-b num-nodes=3'],
  ['listclusters', /cluster-b.*3 serve nodes/],
  ['deletecluster cluster-b'],
  ['createappprofile towns-1 web first route-any'],
  ['updateappprofile towns-1 web second route-to=cluster-a'],
  ['getappprofile towns-1 web', /second[^]*cluster-a/],
  ['listappprofile towns-1', /web\s+second/],
  ['deleteappprofile towns-1 web'],
  ['createtable t families=f:maxversions=2,sums:never:intsum splits=b,c'],
  ['createfamily t g'],
  ['setgcpolicy t g maxage=10d or maxversions=1'],
  ['setvaluetype t g stringutf8bytes'],
  ['ls t', /g\s+\(age\(\) > 10d \|\| versions\(\) > 1\).*stringType/],
  ['deletefamily t g'],
  ['set t a f:x=one@1000 f:y=two'],
  ['addtocell t a sums:n=32@0 sums:n=33@0'],
  ['deletecolumn t a f y'],
  ['lookup t a', /f:x.*\s+"one"\s+sums:n.*\s+"(\\x00){7}A"/],
  [`import t ${csv} column-family=f`],
  ['read t start=b reversed=true include-stats=full', /"four"[^]*"three"[^]*rows_returned_count: 2/],
  ['deleterow t b'],
  ['count t', /^2\n/],
  ['waitforreplication t'],
  ['deleteallrows t'],
  ['count t', /^0\n/],
  ['deletetable t'],
  ['ls', /^$/],
  ['deleteinstance towns-1'],
];
const WITHOUT_SERVER = ['doc', 'help', 'mddoc', 'notices', 'version'];

// Without -creds it would start gcloud for each command.
function cbt(line) {
  const result = spawnSync('cbt', ['-project', 'cbt', '-instance', 'towns-1', '-creds', '/dev/null', ...line.split(' ')], { encoding: 'utf8', timeout: 60000 });
  assert.strictEqual(result.status, 0, result.stderr);
  return result.stdout;
}

async function main() {
  const commands = cbt('help').match(/(?<=^cbt )[a-z]+/gm), tried = story.map(([line]) => line.split(' ')[0]);
  fs.writeFileSync(csv, ',x\nb,three\nc,four\n');
  for (const [line, wanted] of story) await check(`cbt ${line}`, () => assert.match(cbt(line), wanted || /^/));
  // A newer cbt may have more commands. That is no fault of the server's.
  console.log(`not tried: ${commands.filter(command => ![...tried, ...WITHOUT_SERVER].includes(command)).join(' ') || 'none'}`);
}
script(main);
