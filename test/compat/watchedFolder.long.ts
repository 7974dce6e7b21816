import { readFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import { surfstoreCommand } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';
import { LAST_RELEASE, lastReleaseMain } from '../../lab/robustness/faults/upgrade.js';
import { twoFolders } from '../e2e/watchedFolders.js';

describe('a watched folder', function () {
  this.timeout(180_000);
  afterEach(stopEverything);

  it(`passes between this client and that of ${LAST_RELEASE}, also after kill -9`, async () => {
    const old = [process.execPath, lastReleaseMain];
    const { a, b, write, equal, sync } = await twoFolders();
    const turns = [
      [surfstoreCommand, 'SIGKILL'],
      [old, 'SIGKILL'],
      [surfstoreCommand, 'SIGINT'],
      [old, 'SIGINT'],
    ] as const;
    for (const folder of [a, b]) expect(await sync(folder, [], old).closed).to.equal(0);
    for (const [turn, [command, signal]] of turns.entries()) {
      const change = () => {
        write('d0/sub/0', `turn ${turn}`);
        rmSync(join(a, `d1/sub/${10 * turn + 1}`));
        renameSync(join(a, `d2/sub/${10 * turn + 2}`), join(a, `d3/moved ${turn}`));
      };
      const clients = [];
      for (const folder of [a, b]) {
        const client = sync(folder, ['--watch'], command);
        await client.firstLine(LONG_TIMEOUT_MS);
        clients.push(client);
      }
      change();
      await equal();
      for (const client of clients) {
        await until('the round has ended', () => client.stdout.includes('deleted'));
        client.signal(signal);
        await client.closed;
        expect(client.stdout).not.to.match(/kept both|left alone|already equal/);
      }
      const isCompact = !readFileSync(join(a, '.surfstore/base'), 'utf8').includes('"intent"');
      expect(isCompact).to.equal(signal === 'SIGINT');
    }
    expect(readFileSync(join(b, 'd0/sub/0'), 'utf8')).to.equal('turn 3');
  });
});
