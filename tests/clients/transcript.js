// transcript.js: reads the shell sessions that a page of the guide shows in its console blocks.
const fs = require('fs');
const path = require('path');

// The texts of a page's sections, by their headings.
function sectionsOf(name) {
  const page = fs.readFileSync(path.join(__dirname, '../../docs/guide', name), 'utf8');
  return Object.fromEntries(page.split(/^## /m).map(text => [text.split('\n')[0], text]));
}

// A command follows "$ ", and continues after a backslash. The lines below it are its output.
function stepsOf(section) {
  const steps = [...section.matchAll(/^```console\n(.*?)^```$/gms)]
    .flatMap(([, block]) => block.replace(/\\\n */g, '').split(/^\$ /m).slice(1))
    .map(text => /^(?<command>[^\n]*)\n(?<output>.*)/s.exec(text).groups);
  if (steps.length === 0) throw new Error(`"${section.split('\n')[0]}" shows no command`);
  return steps;
}

module.exports = { sectionsOf, stepsOf };
