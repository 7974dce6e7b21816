import { createHash } from 'node:crypto';
import type { Prng } from '../sim/prng.js';
import type { Figures } from '../cluster/clientHistory.js';
import { Cluster, LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { DurableLoad } from '../cluster/durableLoad.js';
import { until } from '../cluster/waiting.js';
import { get, isReady } from './probes.js';

const BLOCKS = 20;
/** A server that could not fetch a block tries again after a minute. */
const BLOCKS_BACK_MS = 3 * LONG_TIMEOUT_MS;

interface MovesOptions {
  readonly servers: number;
  readonly clients: number;
  /** The number of servers that are replaced, each once. */
  readonly moves: number;
  readonly prng: Prng;
  readonly main?: string | undefined;
}

/** One server replaced. */
export interface Move {
  readonly server: number;
  readonly hasLed: boolean;
  /** From its end until all servers are ready with the new file. */
  readonly tookMs: number;
  readonly longestSilenceMs: number;
  /** The blocks that the new server has fetched. */
  readonly blocks: number;
}

/**
 * Replaces servers under load as the manual says: one is killed and its directory lost, its line gets another port, it is
 * started with `--join`, and the others are restarted one by one. The clients get the new file only after each move.
 *
 * @throws Error when the history is not linearizable, a block is lost, or servers have refused each other
 */
export async function runMoves(
  { servers, clients, moves, prng, main }: MovesOptions,
  report: (move: Move) => void,
): Promise<Figures> {
  const cluster = await Cluster.start(servers, { durable: true, main, startMs: LONG_TIMEOUT_MS });
  await untilReady(cluster, cluster.ids);
  const load = await DurableLoad.start(cluster, prng.fork(1), { clients, deadlineMs: LONG_TIMEOUT_MS });
  const blocks = await storeBlocks(cluster, load);
  for (const server of prng.shuffle(cluster.ids).slice(0, moves)) {
    const hasLed = (await cluster.leaders()).includes(server);
    const begunAt = performance.now();
    await replace(cluster, server, prng.shuffle(cluster.others(server)));
    const endedAt = performance.now();
    await load.progress(clients, LONG_TIMEOUT_MS);
    const longestSilenceMs = Math.round(load.longestSilenceMs(begunAt, performance.now()));
    const fetched = await blocksOnceComplete(cluster, server);
    report({ server, hasLed, tookMs: Math.round(endedAt - begunAt), longestSilenceMs, blocks: fetched });
    load.renewClients();
  }
  await load.verify();
  for (const [hash, content] of blocks) {
    const block = await cluster.call(0, 'getblock', [hash]);
    if (!(block instanceof Uint8Array) || !content.equals(block))
      throw new Error(`block ${hash} has changed`);
  }
  const [refusal] = /.*another (?:list of servers|cluster).*/.exec(cluster.stderr) ?? [];
  if (refusal !== undefined) throw new Error(`a server was refused: ${refusal}`);
  return load.figures;
}

/** Gives a server another port and an empty directory, and restarts the others in this order. */
export async function replace(cluster: Cluster, server: number, others: readonly number[]): Promise<void> {
  await cluster.kill(server);
  cluster.wipe(server);
  await cluster.givePort(server);
  await cluster.startServer(server, ['--join']);
  for (const other of others) {
    cluster.process(other).signal('SIGTERM');
    await cluster.process(other).closed;
    await cluster.restart(other);
    await untilReady(cluster, [other]);
  }
  await untilReady(cluster, cluster.ids);
}

export async function untilReady(cluster: Cluster, ids: readonly number[]): Promise<void> {
  for (const id of ids) {
    const isVoter = async (): Promise<boolean> => (await cluster.status(id))['standing'] === 'voter';
    await until(
      `server ${id} is ready`,
      async () => (await isVoter()) && isReady(cluster.port(id)),
      LONG_TIMEOUT_MS,
    );
  }
}

/** Blocks by their hashes; a file names each. */
async function storeBlocks(cluster: Cluster, load: DurableLoad): Promise<Map<string, Buffer>> {
  const blocks = new Map<string, Buffer>();
  for (let number = 0; number < BLOCKS; number += 1) {
    const content = Buffer.from(`block ${number}`);
    const hash = createHash('sha256').update(content).digest('hex');
    await cluster.call(0, 'putblock', [content]);
    await load.writeFixedFile(`file of block ${number}`, hash);
    blocks.set(hash, content);
  }
  return blocks;
}

/** The number of blocks that a server holds, once it lacks none of its share. */
function blocksOnceComplete(cluster: Cluster, id: number): Promise<number> {
  const held = async (): Promise<number | undefined> => {
    const { status, text } = await get(cluster.port(id), '/blocks');
    const usage = status === 200 ? (JSON.parse(text) as { blocks: number; missing?: number }) : undefined;
    return usage?.missing === 0 ? usage.blocks : undefined;
  };
  return until(`server ${id} has its blocks`, held, BLOCKS_BACK_MS).catch(async (error: unknown) => {
    const { text } = await get(cluster.port(id), '/blocks');
    throw new Error(`${String(error)}; it says ${text}; its log: ${cluster.process(id).stderr}`);
  });
}
