import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { exploreCommand, readFlags } from '../../lab/explore/flags.js';
import { replayTrace, traceScript } from '../../lab/explore/trace.js';
import { parseScript } from './script.js';

// Traces that the model checker has found, written by `npm run explore -- ... --script TITLE`. Their commands are its moves,
// since the other scripts cannot deliver one message of several.

const directory = join(import.meta.dirname, 'explored');
const scripts = readdirSync(directory);

describe('scripts of the model checker', () => {
  for (const name of scripts) {
    const path = join(directory, name);
    const text = readFileSync(path, 'utf8');
    const title = text.slice('# '.length, text.indexOf('\n'));
    it(`${name}: ${title}`, () => {
      const [first = '', ...moves] = parseScript(text).flatMap(({ commands }) => commands);
      const { model } = readFlags(exploreCommand().exitOverride(), first.split(' ').slice(1));
      const played = replayTrace(model, moves.slice(0, -1), true);
      if (played.broken !== undefined) throw played.broken;
      if (process.env['UPDATE_SCRIPTS'] === '1') writeFileSync(path, traceScript(title, played));
      else expect(traceScript(title, played)).to.equal(text);
    });
  }

  it('has scripts to run', () => expect(scripts).to.have.length.of.at.least(5));
});
