// results.js: reads the rounds that a benchmark has saved (`save` of ../calls/report.js).
'use strict';
const fs = require('fs');
const { median } = require('../calls/report');

class Results {
  /** @param {string} file */
  constructor(file) {
    this.file = file;
    this.rounds = fs.readFileSync(file, 'utf8').trim().split('\n').map(line => JSON.parse(line));
  }

  /**
   * A figure in each round of this name. A missing figure is an error, so that no table has a gap.
   * @type {(name: string, figure: string) => number[]}
   */
  values(name, figure) {
    const values = this.rounds.filter(round => round.name === name).map(round => Number(round[figure] ?? NaN));
    if (!values.length || values.some(Number.isNaN)) throw new Error(`${this.file} lacks the figure "${figure}" of "${name}"`);
    return values;
  }

  /** @type {(name: string) => boolean} */
  has(name) {
    return this.rounds.some(round => round.name === name);
  }

  /** @type {(name: string, figure: string) => number} */
  median(name, figure) {
    return median(this.values(name, figure));
  }

  /** @type {(name: string, figure: string) => number} */
  last(name, figure) {
    return this.values(name, figure).at(-1);
  }
}

module.exports = { Results };
