import { expect } from 'chai';
import { appendFileSync, readFileSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { explainThreadLimit, unconfined } from '../../../chaos/grade/subject/confinement.js';
import { ServerLog } from '../../../chaos/grade/subject/serverLog.js';
import { stopEverything } from '../../../lab/cluster/cluster.js';
import { folderWith } from './support/folders.js';

const logWith = (text: string): ServerLog => new ServerLog(join(folderWith({ log: text }), 'log'));
const access = '127.0.0.1 - - [04/May/2026 10:00:00] "POST /RPC2 HTTP/1.1" 200 -\n';
const error = "AttributeError: 'Timer' object has no attribute 'isAlive'";

describe('grade: the log of a server', () => {
  after(stopEverything);

  it("points to the grader's limit on threads, if that limit applied", () => {
    const { file } = logWith(`RuntimeError: can't start new thread\n${access.repeat(20_000)}`);
    const confined = { ...unconfined, user: 61_200, cpuSeconds: 1 };
    expect(explainThreadLimit(confined, [file])).to.contain('512 processes and threads');
    expect(explainThreadLimit(unconfined, [file])).to.equal(undefined);
    expect(explainThreadLimit(confined, [logWith(error).file])).to.equal(undefined);
  });

  it('gives a traceback that access lines have buried, without its colours', () => {
    const log = logWith(`  File "server.py", line 7\r\n\u001b[31m${error}\u001b[0m\n${access.repeat(2_000)}`);
    expect(log.lastWords()).to.deep.equal(['  File "server.py", line 7', error]);
    expect(log.lastErrors()).to.deep.equal([error]);
  });

  it('gives the last error before chatter, and no line twice', () => {
    const chatter = Array.from({ length: 50 }, (_, term) => `term ${term}\nwaiting\n`).join('');
    const words = logWith(`${error}\n${chatter}`).lastWords();
    expect(words).to.deep.equal([error, 'term 46', 'term 47', 'term 48', 'term 49', 'waiting']);
  });

  it('may be larger than any buffer, and is cut to its beginning and its end', () => {
    const log = logWith('first\n');
    truncateSync(log.file, 3 * 2 ** 30);
    const before = log.size;
    appendFileSync(log.file, '\none\ntwo\n');
    expect(log.linesBetween(before, log.size)).to.equal(3);
    expect(log.tail(3).map(({ length }) => length)).to.deep.equal([300, 3, 3]);
    log.shorten();
    expect(log.size).to.be.below(3 * 2 ** 20);
    expect(readFileSync(log.file, 'utf8')).to.match(/^first\n[^]*bytes are left out here[^]*two\n$/);
  });

  it('separates the output of two processes by a line that is not quoted', () => {
    const log = logWith('');
    for (const output of ['term 7', 'term 1']) {
      log.markStart();
      appendFileSync(log.file, output);
    }
    expect(readFileSync(log.file, 'utf8')).to.match(/^term 7\n\[.*new process.*\]\nterm 1$/);
    expect(log.lastWords()).to.deep.equal(['term 7', 'term 1']);
  });

  it('has nothing to say before the server was started', () => {
    expect(new ServerLog(join(folderWith({}), 'log')).lastWords()).to.deep.equal([]);
  });
});
