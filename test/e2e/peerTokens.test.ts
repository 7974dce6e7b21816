import { chmodSync } from 'node:fs';
import { expect } from 'chai';
import { Cluster, LONG_TIMEOUT_MS, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';

const OLD = newToken();
const NEW = newToken();

describe('during a rotation of the peer token, two servers reach each other', () => {
  afterEach(stopEverything);

  for (const { title, only } of [
    { title: 'while one has not got the new token yet', only: OLD },
    { title: 'when one has already lost the old token', only: NEW },
  ])
    it(title, async () => {
      const cluster = await Cluster.prepare(2, [], { inProcess: true });
      for (const [id, tokens] of [[OLD, NEW], [only]].entries()) {
        const file = temporaryFile(
          'tokens',
          [...tokens.map((token) => `peer ${token}`), 'write *'].join('\n'),
        );
        chmodSync(file, 0o600);
        await cluster.startServer(id, ['--tokens', file]);
      }
      // One of these reads is forwarded and the other is confirmed, so each server has called the other.
      for (const id of cluster.ids) {
        const reads = async (): Promise<boolean> =>
          (await fetch(`http://127.0.0.1:${cluster.port(id)}/keys`)).ok;
        await until(`server ${id} answers a read`, reads, LONG_TIMEOUT_MS);
      }
      expect(cluster.stderr).not.to.include('does not accept');
    });
});
