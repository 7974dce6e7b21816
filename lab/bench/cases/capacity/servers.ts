import assert from 'node:assert/strict';
import type { Program } from '../../../cluster/program.js';
import { RawGrpc } from '../../../cluster/rawGrpc.js';
import { until } from '../../../cluster/waiting.js';
import { checkServers } from '../../../robustness/checks/servers.js';
import type { Contender } from './contenders.js';
import { diskBytes } from '../../../cluster/usage.js';

/** The limit for any one wait. A start with gigabytes of data takes minutes on a busy machine. */
const PATIENCE_MS = 600_000;

/** The processes of a contender, with the highest memory and disk use that any one of them has had. */
export class Servers {
  readonly ids: readonly number[];
  readonly peaks = { memoryMib: 0, diskMib: 0 };
  private readonly connections = new Map<number, RawGrpc>();
  private readonly processes = new Map<number, Program>();

  constructor(private readonly contender: Contender) {
    this.ids = [...contender.ports.keys()];
  }

  /** A connection that the server has closed is replaced. */
  connection(id: number): RawGrpc {
    const known = this.connections.get(id);
    if (known !== undefined && !known.session.closed && !known.session.destroyed) return known;
    const connection = new RawGrpc(this.contender.ports[id] ?? assert.fail(`there is no server ${id}`));
    this.connections.set(id, connection);
    return connection;
  }

  start(id: number): Promise<void> {
    this.processes.set(id, this.contender.launch(id));
    return this.untilCaughtUp(id);
  }

  /** Waits until the server answers a linearizable read. */
  async untilCaughtUp(id: number): Promise<void> {
    const read = (): Promise<unknown> => this.connection(id).ask('KV/Range', { key: Buffer.from('any') });
    await until(`server ${id} answers a read`, () => read().catch(() => false), PATIENCE_MS);
  }

  async stop(id: number): Promise<void> {
    this.sample();
    const server = this.processes.get(id);
    this.processes.delete(id);
    server?.signal('SIGTERM');
    await server?.closed;
  }

  /** The leader's id, term and last index. */
  leader(): Promise<{ id: number; term: number; index: number }> {
    const find = async () => {
      for (const id of this.processes.keys()) {
        const status = await this.connection(id)
          .ask('Maintenance/Status')
          .catch(() => undefined);
        if (status !== undefined && status.leader === status.header.member_id)
          return { id, term: Number(status.raftTerm), index: Number(status.raftIndex) };
      }
      return undefined;
    };
    return until('a server leads', find, PATIENCE_MS);
  }

  /** Updates the peaks. @throws Error if a server has exited by itself */
  sample(): void {
    const { peaks, contender } = this;
    const memoryMib = checkServers([...this.processes.values()], new Set(), Infinity);
    peaks.memoryMib = Math.max(peaks.memoryMib, memoryMib);
    for (const id of this.ids)
      peaks.diskMib = Math.max(peaks.diskMib, diskBytes(contender.dataDir(id)) / 2 ** 20);
  }
}
