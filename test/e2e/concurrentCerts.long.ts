import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { stopEverything, temporaryFolder, writeClusterFile } from '../../lab/cluster/cluster.js';
import { type ExitStatus, surfstore } from '../../lab/cluster/program.js';

describe('several surfstore certs at once', () => {
  after(stopEverything);

  it('create one authority, and lose none that they add', async () => {
    const config = writeClusterFile([1]);
    const folder = join(temporaryFolder(), 'tls');
    const fourTimes = (...flags: string[]): Promise<ExitStatus[]> =>
      Promise.all(Array.from({ length: 4 }, () => surfstore(['certs', config, folder, ...flags]).closed));
    expect((await fourTimes()).sort()).to.deep.equal([0, 2, 2, 2]);
    expect(await fourTimes('--new-ca')).to.deep.equal([0, 0, 0, 0]);
    expect(readFileSync(join(folder, 'ca.crt'), 'utf8').match(/BEGIN CERTIFICATE/g)).to.have.length(5);
    expect(readdirSync(folder)).to.have.members(['ca.crt', 'tls.crt', 'tls.key']);
  });
});
