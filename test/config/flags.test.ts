import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import { allFlags, spellingOf } from '../../src/config/flags.js';

const MIB = 1024 * 1024;

/** The ways in which the page may write a default. */
function writingsOf(value: number | string): string[] {
  if (typeof value === 'string') return [`\`${value}\``];
  return [String(value), value.toLocaleString('en-US'), `${value / MIB} MiB`];
}

describe('the flags of a server in docs/reference/server.md', () => {
  const page = readFileSync(new URL('../../docs/reference/server.md', import.meta.url), 'utf8');
  const limits = readFileSync(new URL('../../docs/reference/limits.md', import.meta.url), 'utf8');
  const section = page.split(/^## /m).find((part) => part.startsWith('Flags of a server')) ?? '';
  /** A row may hold several flags, with their defaults in the same order. */
  const documented = section
    .split('\n')
    .filter((line) => line.startsWith('| `--'))
    .flatMap((line) => {
      const [, flags = '', defaults = ''] = line.split('|').map((cell) => cell.trim());
      return flags.split(', ').map((flag, at) => ({ flag, byDefault: defaults.split(', ')[at] }));
    });

  it('are those that there are, each once, with its variable of the environment', () => {
    const expected = allFlags.map(
      ([name, { env }]) => `\`${spellingOf(name)}\`${env === undefined ? '' : ` (or \`${env}\`)`}`,
    );
    expect(documented.map(({ flag }) => flag)).to.have.members(expected);
  });

  it('have their defaults beside them, in that table or among the limits', () => {
    const wrong = allFlags.filter(([name, { default: value }]) => {
      // The limit of the state depends on the machine.
      if (value === undefined || typeof value === 'boolean' || name === 'stateBytesMax') return false;
      const quoted = `\`${spellingOf(name)}\``;
      const { byDefault } = documented.find(({ flag }) => flag.startsWith(quoted)) ?? {};
      return !writingsOf(value).some((text) => text === byDefault || limits.includes(` ${text} (${quoted})`));
    });
    expect(wrong.map(([name]) => name)).to.deep.equal([]);
  });
});
