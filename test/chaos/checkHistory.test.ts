import { expect } from 'chai';
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { readHistoryFile } from '../../chaos/history/historyFile.js';
import { resultText } from '../../chaos/history/resultText.js';
import { stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { root } from '../../lab/cluster/program.js';
import { decodeHistory, encodeHistory } from '../../lab/kit/linearizability/index.js';
import { messageOf } from '../../src/util/errors.js';
import { append, get, put } from '../lab/linearizability/support/build.js';

const good = [put([0, 5], 'café', 1), get([6, 9], 'café', 1)];
const stale = [put([0, 5], 'x', 1), get([6, 9], 'x', undefined)];

function saved(content: string | Buffer): string {
  const file = join(temporaryFolder(), 'history.jsonl');
  writeFileSync(file, content);
  return file;
}

function run(
  args: readonly string[],
  input = '',
  nodeFlags: readonly string[] = [],
): SpawnSyncReturns<string> {
  const main = join(root, 'dist', 'chaos', 'history', 'main.js');
  return spawnSync(process.execPath, [...nodeFlags, main, ...args], { input, encoding: 'utf8' });
}

describe('check-history', () => {
  after(stopEverything);

  it('exits with 0 for a linearizable history', () => {
    const { status, stdout } = run([saved(encodeHistory(good))]);
    expect(stdout).to.match(/^LINEARIZABLE\n.*2 operations/);
    expect(status).to.equal(0);
  });

  it('exits with 1 for a violation on standard input, and names its operations', () => {
    const { status, stdout } = run(['-', '--json'], encodeHistory(stale));
    expect(JSON.parse(stdout)).to.deep.include({ verdict: 'fail', operations: stale.map(({ id }) => id) });
    expect(stdout).to.include('6 to 9: no such key');
    expect(status).to.equal(1);
  });

  it('exits with 2 for an invalid line, and names the line and the fix', () => {
    const { status, stdout, stderr } = run(['-'], encodeHistory(good).replace('"kvGet"', '"get"'));
    expect(stderr).to.match(/^check-history: standard input, line 3: no such kind: "get"; use .*kvGet\n$/);
    expect([status, stdout]).to.deep.equal([2, '']);
  });

  it('exits with 3 when the search runs out of steps', () => {
    const { status, stdout } = run(['-', '--budget', '1'], encodeHistory(good));
    expect(stdout).to.match(/^UNDECIDED\n[^]*Raise --budget/);
    expect(status).to.equal(3);
  });

  it('exits with 3 when the search runs out of memory', () => {
    const appends = Array.from({ length: 3_000 }, (_, at) => append([at, at + 0.5], 'k', 'x'.repeat(100)));
    const { status, stdout } = run(['-'], encodeHistory(appends), ['--max-old-space-size=48']);
    expect(stdout).to.match(/^UNDECIDED\n.*out of memory/);
    expect(status).to.equal(3);
  });

  it('reads a history with a byte order mark and with any line endings', async () => {
    const text = encodeHistory(good);
    const contents = [`\uFEFF${text.replaceAll('\n', '\r\n')}`, text.replaceAll('\n', '\r'), text.trimEnd()];
    for (const content of contents)
      expect(decodeHistory(await readHistoryFile(saved(content), 'h'))).to.deep.equal(good);
  });

  it('says why a file is not a history', async () => {
    const problem = (file: string): Promise<string> => readHistoryFile(file, 'h').catch(messageOf);
    expect(await problem(saved('\n'))).to.match(/^h is empty/);
    expect(await problem(saved(gzipSync('{}')))).to.match(/^h is compressed; use gunzip/);
    expect(await problem(saved('PK\0\0\0'))).to.match(/^h is not UTF-8/);
    expect(await problem(temporaryFolder())).to.match(/^h is a folder.*history\.jsonl$/);
    expect(await problem(join(temporaryFolder(), 'none'))).to.match(/^there is no file h/);
  });

  it('does not pass control characters from a history to the terminal', () => {
    const text = resultText({ name: 'linearizable', verdict: 'fail', summary: 'a\x1b[2J', details: ['b\n'] });
    expect(text).to.include('a\\u001b[2J\n  b\\u000a');
  });
});
