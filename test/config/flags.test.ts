import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import { allFlags, spellingOf } from '../../src/config/flags.js';

const MIB = 1024 * 1024;

const read = (page: string): string =>
  readFileSync(new URL(`../../docs/reference/${page}`, import.meta.url), 'utf8');

describe('the flags of a server in the manual', () => {
  it('are all in the command reference, each with its variable of the environment', () => {
    const section = read('commands.md')
      .split(/^## /m)
      .find((part) => part.startsWith('`server`'));
    const rows = section?.split('\n') ?? [];
    const missing = allFlags.filter(([name, { env = '' }]) => {
      const start = new RegExp(`^\\| \`${spellingOf(name)}[ \`]`);
      return !rows.some((row) => start.test(row) && row.includes(env));
    });
    expect(missing.map(([name]) => name)).to.deep.equal([]);
  });

  it('have their defaults in the table of limits', () => {
    const limits = read('limits.md');
    const limitFlags = allFlags.filter(([name]) =>
      ['bodyBytesMax', 'waitingCallsMax', 'uncommittedBytesMax'].includes(name),
    );
    expect(limitFlags).to.have.length(3);
    for (const [name, { default: value }] of limitFlags) {
      const amount = name.includes('Bytes')
        ? `${Number(value) / MIB} MiB`
        : Number(value).toLocaleString('en-US');
      expect(limits).to.include(` ${amount} (\`${spellingOf(name)}\`)`);
    }
  });
});
