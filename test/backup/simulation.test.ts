import { runBackupWorld } from '../../lab/sim/backup/backupWorld.js';

describe('the simulation of a backup directory', () => {
  for (const seed of [1, 2, 3, 4, 5011])
    it(`finds no violation with seed ${seed}`, () => runBackupWorld(seed));
});
