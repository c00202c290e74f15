// markdown.js: the text of figures and tables, and their places in the page.
'use strict';

/**
 * Rounds differ by more than a tenth, so two digits are all that a figure has.
 * @type {(value: number) => string}
 */
const number = value => value.toLocaleString('en-US', { maximumSignificantDigits: 2, minimumSignificantDigits: value ? 2 : 1 });

/** @type {(us: number) => string} */
function time(us) {
  if (us === Infinity) return 'never';
  const rounded = Number(us.toPrecision(2)), [unit, factor] = rounded >= 1e6 ? ['s', 1e6] : rounded >= 1e3 ? ['ms', 1e3] : ['µs', 1];
  return `${number(rounded / factor)} ${unit}`;
}

/** @type {(head: string[], rows: string[][]) => string} */
const table = (head, rows) => [head, head.map(() => '---'), ...rows].map(cells => `|${cells.join('|')}|`).join('\n');

/**
 * Replaces what stands between `<!-- NAME -->` and `<!-- end -->` with `parts[NAME]`. The page must have a place for each part, and no other.
 * @type {(page: string, parts: Record<string, string>) => string}
 */
function fillPage(page, parts) {
  const unused = new Set(Object.keys(parts));
  const filled = page.replace(/^<!-- (\w+) -->\n.*?^<!-- end -->$/gms, (_, name) => {
    if (!unused.delete(name)) throw new Error(`no benchmark makes the page's part "${name}", or the page has it twice`);
    return `<!-- ${name} -->\n${parts[name]}\n\n<!-- end -->`;
  });
  if (unused.size) throw new Error(`the page has no place for: ${[...unused].join(', ')}`);
  return filled;
}

module.exports = { number, time, table, fillPage };
