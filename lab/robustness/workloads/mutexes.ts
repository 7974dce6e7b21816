import assert from 'node:assert/strict';
import { join } from 'node:path';
import { ClientError, connect } from '../../../src/client/index.js';
import { temporaryFile } from '../../cluster/cluster.js';
import { LoadRunner } from '../../cluster/loadRunner.js';
import { Program, surfstore } from '../../cluster/program.js';
import { PYTHON_ENV } from '../../cluster/python.js';
import { install } from '../../etcd/installation.js';
import type { Prng } from '../../kit/prng.js';
import { lastReleaseMain } from '../faults/upgrade.js';
import type { Testbed } from '../testbed.js';
import { buildGoClients, etcd, writeAccess } from './etcd.js';
import { slowdown, type Counts, type Load, type Workload } from './workload.js';

const CONTENDERS = ['library', 'python', 'command', 'etcdctl', 'go', 'lastRelease'] as const;
const NAME = 'queued';
const TTL_SECONDS = 3;
/** etcdctl waits for ever on a server that has been removed. */
const TURN_MS_MAX = 15_000;

type Contender = (typeof CONTENDERS)[number];

/** Every kind of lock guards the same critical section, whose two fenced writes must have no other write between them. */
export const mutexes: Workload = {
  installs: true,
  prepare: (bed) => etcd.prepare?.(bed) ?? install(['etcd-client'])[0],
  start: async (bed, prng) => new Contenders(bed, prng, await buildGoClients()),
};

class Contenders implements Load {
  readonly runner: LoadRunner;
  private readonly accessFile = temporaryFile('access.json', '');
  private readonly counts = {
    library: 0,
    python: 0,
    command: 0,
    etcdctl: 0,
    go: 0,
    lastRelease: 0,
    failed: 0,
    fenced: 0,
    overlapped: 0,
  };

  constructor(
    private readonly bed: Testbed,
    prng: Prng,
    private readonly executable: string,
  ) {
    const acknowledged = (): number => this.counts.library;
    this.runner = new LoadRunner({
      clients: CONTENDERS.length,
      prng,
      pauseMsMax: 300 * slowdown(bed) ** 2,
      acknowledged,
    });
    this.runner.start((number, own) => () => this.takeTurn(CONTENDERS[number] ?? assert.fail(), own));
  }

  async verify(): Promise<Counts> {
    const { runner, counts } = this;
    await runner.until('each kind has held its lock', () => CONTENDERS.every((kind) => counts[kind] > 0));
    await runner.end();
    if (this.bed.plan.faults.length === 0)
      assert.equal(counts.overlapped + counts.failed, 0, JSON.stringify(counts));
    return counts;
  }

  private async takeTurn(contender: Contender, prng: Prng): Promise<void> {
    writeAccess(this.bed, this.accessFile);
    const output = await this.runSection(contender, prng);
    assert.ok(!output.includes('interleaved'), `another holder wrote under the lock of ${contender}`);
    this.counts[output.includes('done') ? contender : 'failed'] += 1;
    for (const word of ['fenced', 'overlapped'] as const) if (output.includes(word)) this.counts[word] += 1;
  }

  private runSection(kind: Contender, prng: Prng): Promise<string> {
    const { access, cluster, members } = this.bed;
    const section = [
      this.executable,
      this.accessFile,
      kind === 'go' ? 'mutex' : 'section',
      String(prng.between(0, 9)),
      NAME,
    ];
    const lock = [NAME, '--ttl', String(TTL_SECONDS), '--', ...section];
    if (kind === 'library') return this.underLibraryLock(section);
    if (kind === 'python') {
      const script = [
        join(import.meta.dirname, 'underLock.py'),
        cluster.configFile,
        NAME,
        String(TTL_SECONDS),
      ];
      const env = { ...PYTHON_ENV, SURFSTORE_TOKEN: access.tokens.write, SURFSTORE_CA: access.ca };
      return outputOf(new Program(['python3', ...script, ...section], { env }));
    }
    if (kind === 'go') return outputOf(new Program(section));
    if (kind === 'command') return outputOf(access.command(['lock', cluster.configFile, ...lock], 'write'));
    if (kind === 'lastRelease') {
      const env = { SURFSTORE_TOKEN: access.tokens.write, SURFSTORE_CA: access.ca };
      return outputOf(surfstore(['lock', cluster.configFile, ...lock], { main: lastReleaseMain, env }));
    }
    const url = `${access.isSecure ? 'https' : 'http'}://${cluster.addresses[prng.pick(members)] ?? ''}`;
    const secure = access.isSecure ? ['--cacert', access.ca, '--user', `user:${access.tokens.write}`] : [];
    return outputOf(new Program(['etcdctl', '--endpoints', url, ...secure, 'lock', ...lock]));
  }

  private async underLibraryLock(section: readonly string[]): Promise<string> {
    const client = connect(this.bed.access.clientOptions());
    try {
      const lock = await client.lock(NAME, { ttlMs: 1_000 * TTL_SECONDS, deadlineMs: TURN_MS_MAX });
      const output = await outputOf(
        new Program(section, { env: { SURFSTORE_REVISION: String(lock.revision) } }),
      );
      // A failed release must not hide what the section has seen.
      await lock.release().catch(() => undefined);
      return output;
    } catch (error) {
      if (error instanceof ClientError && (error.code === 'deadline' || error.code === 'noLeader')) return '';
      throw error;
    } finally {
      client.close();
    }
  }
}

async function outputOf(program: Program): Promise<string> {
  const timer = setTimeout(() => program.signalGroup('SIGKILL'), TURN_MS_MAX);
  await program.closed;
  clearTimeout(timer);
  return program.stdout;
}
