// Proves what docs/reference/compatibility.md says about google.datastore.v1, the two admin.v1 of Datastore and Firestore, and google.longrunning. The
// page is made from the tables in compatibility/, and each of their rows calls the cell. Every field and method of the .proto files must have a
// row. With WRITE_PAGE=1 the page is written, else it must be what it would be written as.
const fs = require('fs');
const path = require('path');
const { assert, check, finish } = require('./check');
const { everything, table, used } = require('./compatibility/api');
['entities', 'queries', 'admin', 'firestore', 'lifecycle', 'rest', 'limits'].forEach(name => require(`./compatibility/${name}`));

const PAGE = path.join(__dirname, '../../docs/reference/compatibility.md');
// Messages that no method sends, and those inside a field that is refused or never set.
const ELSEWHERE = /^(DatastoreFirestore)?Migration\w+\.|^OperationInfo\.|\.(SearchConfig|SourceInfo|IndexConfigDelta)\./;
const SERVICE = /^(Datastore|DatastoreAdmin|FirestoreAdmin|Operations)\./;

const cell = text => text.replace(/\|/g, '\\|').replace(/\s*\n\s*/g, ' ');
const code = text => (text ? `\`${cell(text).replace(/`/g, "'")}\`` : '');
const differing = words => (words ? ` **Google ${cell(words)}.**` : '');
const lines = (head, rows) => [head, head.map(() => '---'), ...rows].map(cells => `|${cells.join('|')}|`);
const sectionLines = (sections, head, names) => sections.flatMap(section => ['', `### ${section.title}`,
  ...lines([head, 'Behavior'], section.rows.map(row => [names(row.fields).join(', '), cell(row.words) + differing(row.differs)]))]);

// A row is headed by its methods, or else by the fields that a caller sets. Their message is named once.
function headings(fields) {
  if (/^__|^\w+:/.test(fields[0])) return fields.map(field => code(field.replace(':', ' ')));
  const methods = fields.filter(field => SERVICE.test(field)).map(field => field.split('.')[1]);
  if (methods.length) return methods;
  const sent = fields.filter(field => !/(Response|Result|Batch|Metadata|Metrics|Summary|Stats)\./.test(field)), shown = sent.length ? sent : fields;
  const [, ...others] = new Set(shown.map(field => field.split('.').pop()));
  return [shown[0].split('.').slice(-2).join('.'), ...others];
}

function page(bigtable) {
  return [
    '# Compatibility with Google Cloud',
    '<!-- Written by: WRITE_PAGE=1 tests/clients/run build/dev compatibility.js --machines 1 -->',
    'A test checks every row below against a running cluster, and covers every method of these APIs and every field of Datastore\'s.',
    '**Bold text marks a difference from Google\'s service.** Strata also accepts some requests that Google refuses. [Limits](limits.md) lists the limits.',
    'Each field of a request has its effect, is refused, or is "only stored": Strata then keeps and returns it, and does nothing else with it.',
    '',
    '## Datastore',
    'Strata serves google.datastore.v1, google.datastore.admin.v1, google.longrunning, and these methods of google.firestore.admin.v1.',
    ...sectionLines(table.sections, 'Method or field', headings),
    '', '### Limits that differ',
    ...lines(['What', 'At most'], table.limits.filter(limit => limit.differs).map(limit => [cell(limit.what), `${limit.value}.${differing(limit.differs)}`])),
    '', '### Errors',
    ...lines(['Code', 'When', 'Example'], table.errors.map(error => [error.code, cell(error.when), code(error.text)])),
    '',
    '## Bigtable',
    'Strata serves google.bigtable.v2 and google.bigtable.admin.v2. The methods of sessions and of memory layers are UNIMPLEMENTED.',
    ...sectionLines(bigtable, 'Methods', methods => methods),
    '',
    fs.readFileSync(path.join(__dirname, 'compatibility/both.in'), 'utf8'),
  ].join('\n');
}

async function main() {
  await check('every field and method has a row, and every row is about one that exists', () => {
    const all = everything().filter(name => !ELSEWHERE.test(name)), rows = table.sections.flatMap(section => section.rows.flatMap(row => row.fields));
    const covers = (row, name) => row === name || (!row.includes('.') && name.endsWith(`Request.${row}`));
    assert.deepStrictEqual(all.filter(name => !rows.some(row => covers(row, name))), [], 'no row');
    assert.deepStrictEqual(rows.filter(row => !/^__|^\w+:/.test(row) && !all.some(name => covers(row, name))), [], 'no such field');
    return `${all.length} of them`;
  });
  for (const section of table.sections)
    for (const row of section.rows) await check(`${section.title}: ${row.fields.join(' ').slice(0, 100)}`, async () => { await row.check(); });
  for (const limit of table.limits)
    await check(`limit: ${limit.what}`, async () => {
      await limit.within();
      if (limit.beyond) await limit.beyond();
    });
  for (const error of table.errors) await check(`error: ${error.code}: ${error.when}`, async () => { error.text = await error.check(); });
  await check('every field was sent or came, but those that are never set', () => {
    const fields = everything().filter(name => !ELSEWHERE.test(name) && !SERVICE.test(name));
    const never = table.sections.flatMap(section => section.rows).filter(row => row.words === 'Never set.').flatMap(row => row.fields);
    assert.deepStrictEqual(fields.filter(name => !used.has(name) && !never.includes(name)), [], 'no call has them');
    assert.deepStrictEqual(never.filter(name => used.has(name)), [], 'they are set');
  });
  const bigtable = await require('./bigtable/compatibility')();
  if (process.env.WRITE_PAGE) fs.writeFileSync(PAGE, page(bigtable));
  await check('docs/reference/compatibility.md says all this', () => {
    const said = fs.readFileSync(PAGE, 'utf8').split('\n'), now = page(bigtable).split('\n'), at = now.findIndex((line, i) => line !== said[i]);
    assert(at < 0 && said.length === now.length, `WRITE_PAGE=1 writes it anew. Line ${at + 1} is now: ${now[at]}`);
  });
  finish();
}

main().catch(error => {
  console.log(error);
  console.log('0 passed, 1 failed');
  process.exit(1);
});
