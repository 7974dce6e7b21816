import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { CommandOutput } from '../../../chaos/application/commandOutput.js';
import { stopEverything, temporaryFolder } from '../../../lab/cluster/cluster.js';

function recorded(...chunks: (string | Buffer)[]) {
  const file = join(temporaryFolder(), 'log');
  const output = new CommandOutput(file, () => 0);
  for (const chunk of chunks) output.add(Buffer.from(chunk));
  return {
    lines: output.lines.map(({ text }) => text),
    omitted: output.omittedLines,
    log: readFileSync(file),
  };
}

describe("chaos: the output of the user's command", () => {
  after(stopEverything);

  it('joins lines and characters across chunks, and drops escape sequences', () => {
    const { lines } = recorded('\u001b[3', '1mcaf', Buffer.of(0xc3), Buffer.of(0xa9), '\r\nlast\u0007');
    expect(lines).to.deep.equal(['café', 'last']);
  });

  it('keeps the last lines, and counts the others', () => {
    const { lines, omitted } = recorded('y\n'.repeat(5_000), 'end\n');
    expect([lines.length, lines.at(-1), omitted]).to.deep.equal([1_000, 'end', 4_001]);
  });

  it('bounds an endless line, and the log', () => {
    const { lines, log } = recorded(...Array<Buffer>(66).fill(Buffer.alloc(2 ** 20, 'x')));
    expect(lines).to.deep.equal([`${'x'.repeat(500)}…`]);
    expect(log.subarray(64 * 2 ** 20).toString()).to.equal('\nchaos: this log ends after 64 MiB\n');
  });
});
