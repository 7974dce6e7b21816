import { KeyValueClient } from '../../src/client/index.js';
import type { BenchCluster } from './cluster.js';

/** The number of characters in each value, one byte each. */
const VALUE_CHARS = 256 * 1024;
const MIB = 1024 * 1024;
const ROUNDS = 3;

/** The memory that a server uses without any data. */
const PROGRAM_MIB = 64;

/**
 * Repeatedly writes values of a given total size, restarts all servers, and prints how much memory each server needs
 * per byte of the values: its resident memory beyond that of an empty server, without mapped files.
 */
export async function soakValues(cluster: BenchCluster, valuesMib: number): Promise<void> {
  const keys = Math.ceil((valuesMib * MIB) / VALUE_CHARS);
  const store = cluster.connect(KeyValueClient);
  const ratios: number[] = [];
  /** The peak memory of each server since the last report. */
  let most = cluster.ids.map(() => 0);
  const look = (): void => {
    most = cluster.ids.map((id) => Math.max(most[id] ?? 0, cluster.memoryMib(id, 'RssAnon')));
  };
  const report = (when: string): void => {
    look();
    const cells = most.map((mib) => {
      const ratio = (mib - PROGRAM_MIB) / valuesMib;
      ratios.push(ratio);
      return ` ${mib.toFixed(0)} (${ratio.toFixed(1)}) |`;
    });
    process.stdout.write(`| ${when} |${cells.join('')}\n`);
    most = cluster.ids.map(() => 0);
  };
  process.stdout.write(
    `${keys} values of 256 KiB, ${valuesMib} MiB together: the most MiB of each server, and bytes for each byte of the values\n\n` +
      `| |${cluster.ids.map((id) => ` server ${id} |`).join('')}\n|:---|${cluster.ids.map(() => '---:|').join('')}\n`,
  );
  for (let round = 1; round <= ROUNDS; round += 1) {
    for (let key = 0; key < keys; key += 1) {
      await store.put(`key-${key}`, valueOf(round, key));
      look();
    }
    report(round === 1 ? 'written' : `overwritten, ${round - 1}`);
  }
  await cluster.kill(...cluster.ids);
  await cluster.restart(...cluster.ids);
  await cluster.roles();
  report('started again');
  for (let key = 0; key < keys; key += 1) {
    if ((await store.get(`key-${key}`)) !== valueOf(ROUNDS, key))
      throw new Error(`key-${key} is not as it was`);
    look();
  }
  report('read');
  process.stdout.write(`at most ${Math.max(...ratios).toFixed(1)} bytes for each byte\n`);
}

function valueOf(round: number, key: number): string {
  return `${round}.${key}.`.padEnd(VALUE_CHARS, 'abcdefghijklmnopqrstuvwxyz0123456789');
}
