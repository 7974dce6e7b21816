import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { mountSmallDisk, resizeDisk, whyNoMounts } from '../../cluster/mounts.js';
import { endure, needsDisks, victimOf, type Fault } from './fault.js';

const MIB = 1024 * 1024;
const DISK_MIB = 4_096;
/** More than a server writes between the measurement of its disk and the resize. */
const SLACK_MIB = 64;
/** A write that failed just before the space was freed has ended its server after this long. */
const EXIT_MS = 2_000;

/** Another program fills the disk of one server. The server may exit with 1 and that reason, and is then restarted. */
export const fullDisk: Fault = {
  isTransient: true,
  prepare(bed) {
    const reason = needsDisks(bed) ?? whyNoMounts();
    if (reason === undefined) for (const id of bed.ids) mountSmallDisk(bed.cluster.dataDir(id), DISK_MIB);
    return reason;
  },
  inject: (context) =>
    context.bed.exclusively(async () => {
      const { bed, say } = context;
      const id = await victimOf(context);
      const server = bed.cluster.process(id);
      const directory = bed.cluster.dataDir(id);
      const { blocks, bfree, bsize } = statfsSync(directory);
      const filler = join(directory, 'filler');
      say(`server ${id}`);
      bed.mayExit.add(server);
      resizeDisk(directory, Math.ceil(((blocks - bfree) * bsize) / MIB) + SLACK_MIB);
      spawnSync('dd', ['if=/dev/zero', `of=${filler}`, 'bs=1M', `count=${DISK_MIB}`]);
      await endure(context, 1);
      resizeDisk(directory, DISK_MIB);
      rmSync(filler);
      await Promise.race([server.closed, sleep(EXIT_MS)]);
      if (server.isRunning) {
        bed.mayExit.delete(server);
        return;
      }
      const isExplained = (await server.closed) === 1 && /no space left/i.test(server.stderr);
      assert.ok(
        isExplained,
        `server ${id} ended with ${server.deathCause ?? ''}: ${server.stderr.slice(-2_000)}`,
      );
      say(`server ${id} has exited`);
      await bed.start(id);
    }),
};
