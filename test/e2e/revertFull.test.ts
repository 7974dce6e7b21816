import { expect } from 'chai';
import { Cluster, stopEverything } from '../../lab/cluster/cluster.js';
import { connect } from '../../src/client/index.js';
import { callSurfstore } from '../../lab/cluster/inProcess.js';

describe('a revert that does not fit into a full store', () => {
  after(stopEverything);

  it('says so without waiting for its deadline', async () => {
    const flags = ['--state-bytes-max', '100000'];
    const cluster = await Cluster.start(1, { flags, inProcess: true });
    const client = connect(cluster.addresses);
    try {
      expect(await callSurfstore(['history', 'keep', cluster.configFile, '--keys', '1MiB']).closed).to.equal(
        0,
      );
      const to = await client.keys.set('old', 'x'.repeat(55_000));
      await client.keys.delete('old');
      await client.keys.set('new', 'x'.repeat(55_000));
      const revert = callSurfstore([
        'revert',
        cluster.configFile,
        'old',
        '--keys',
        '--to',
        `${to}`,
        '--timeout',
        '5s',
      ]);
      expect(await revert.closed, revert.stderr).to.equal(1);
      expect(revert.stderr)
        .to.match(/the store is full.*--state-bytes-max/)
        .and.not.include('may have been done');
      const error = await client.revert('old', { of: 'keys', to }).catch((thrown: unknown) => thrown);
      expect(error).to.include({ code: 'refused' });
    } finally {
      client.close();
    }
  });
});
