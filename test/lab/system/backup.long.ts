import { expect } from 'chai';
import { Prng } from '../../../lab/kit/prng.js';
import { stopEverything } from '../../../lab/cluster/cluster.js';
import { BackupRun } from '../../../lab/system/backup.js';

describe('a backup of three servers under load', function () {
  this.timeout(600_000);

  after(stopEverything);

  it('becomes five servers with a prefix of the history and an intact folder, and old servers are rejected', async () => {
    const options = { clients: 4, megabytes: 1, damaged: 1, joins: false, prng: new Prng(1) };
    const { figures, problems } = await BackupRun.run(options);
    expect(problems).to.deep.equal([]);
    expect(figures).to.include({ damagedRefused: 1, syncedFiles: 4 });
  });
});
