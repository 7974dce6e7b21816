import { expect } from 'chai';
import { Server } from '../../chaos/calls/server.js';
import { deleteFilesOfRun } from '../../chaos/cleanUp.js';
import { LONG_TIMEOUT_MS, stopEverything } from '../../lab/cluster/cluster.js';
import type { RunOperation } from '../../lab/kit/runRecord.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import { updated } from './support/facts.js';
import { fakeCluster } from './support/fakeCluster.js';

describe('chaos: the deletion of the files of a run', () => {
  afterEach(stopEverything);

  const unknown = { ...updated(1, 1, '["ours"]'), outcome: { status: 'unknown' } } as RunOperation;
  for (const { what, stored, operations, last } of [
    {
      what: 'deletes a file that the run has created',
      stored: ['ours'],
      operations: [updated(1, 1, '["ours"]')],
      last: '["0"]',
    },
    {
      what: 'deletes a file whose creation got no answer',
      stored: ['ours'],
      operations: [unknown],
      last: '["0"]',
    },
    {
      what: 'writes no deletion for a file that never came to exist',
      stored: [],
      operations: [unknown],
      last: undefined,
    },
    {
      what: 'keeps a file that someone else has created',
      stored: ['theirs', 'ours'],
      operations: [updated(1, 1, '["x"]', false), updated(2, 2, '["ours"]')],
      last: '["ours"]',
    },
    {
      what: 'keeps a file that someone else has written last',
      stored: ['ours', 'theirs'],
      operations: [updated(1, 1, '["ours"]')],
      last: '["theirs"]',
    },
  ])
    it(what, async () => {
      const { servers } = readClusterFile(await fakeCluster('none'));
      const leader = new Server(servers[0] ?? expect.fail('there is no server'));
      for (const [place, hash] of stored.entries())
        await leader.updateFile('a', place + 1, [hash], LONG_TIMEOUT_MS);
      expect(await deleteFilesOfRun({ servers, dialect: 'own' }, operations)).to.deep.equal([]);
      expect((await leader.fileMap(LONG_TIMEOUT_MS)).get('a')?.content).to.equal(last);
      leader.hangUp();
    });
});
