import { expect } from 'chai';
import { redactUrls } from '../../src/wire/net/credentials.js';
import { stopEverything, temporaryFile, temporaryFolder } from '../../lab/cluster/cluster.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';

describe('a token in a URL', () => {
  after(stopEverything);

  it('is hidden, and the rest of a message is not', () => {
    for (const [text, shown] of [
      ['https://:a/b@c@host/ui is wrong', 'https://***@host/ui is wrong'],
      ['"user:secret@[::1]:9001"', '"***@[::1]:9001"'],
      ['s3://bucket/?endpoint=http://key:secret@host', 's3://bucket/?endpoint=http://***@host'],
      ['start surfstore@0: see http://host/', 'start surfstore@0: see http://host/'],
    ] as const)
      expect(redactUrls(text)).to.equal(shown);
  });

  it('is not printed by a command that refuses the URL', async () => {
    const token = newToken() + newToken();
    const url = `http://user:${token}@localhost:1`;
    const commands = [
      ['sync', url, temporaryFolder()],
      ['health', url],
      ['status', temporaryFile('cluster.txt', `M: 1\nmetadata0: ${url}\n`)],
      ['health', 'cluster.txt', `--url=${url}`],
    ];
    for (const args of commands) {
      const program = callSurfstore(args);
      expect(await program.closed).to.equal(2);
      expect(program.stdout + program.stderr)
        .to.match(/\*\*\*@|cluster\.txt:2: /)
        .and.not.include(token.slice(0, 8));
    }
  });
});
