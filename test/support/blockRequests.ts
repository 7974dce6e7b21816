import type { Cluster } from '../../lab/cluster/cluster.js';
import { surfstore } from '../../lab/cluster/program.js';
import { keyOf } from '../../src/protocol/blocks.js';

export function putBlock(cluster: Cluster, id: number, body: Buffer, query = ''): Promise<Response> {
  return fetch(`http://127.0.0.1:${cluster.port(id)}/blocks/${keyOf(body)}${query}`, { method: 'PUT', body });
}

/** The status of a GET. */
export async function statusAt(cluster: Cluster, id: number, path: string): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${cluster.port(id)}${path}`);
  await response.arrayBuffer();
  return response.status;
}

/** Runs a command such as `blocks gc` on the cluster. */
export async function runOn(
  cluster: Cluster,
  command: string,
  ...args: readonly string[]
): Promise<{ status: unknown; output: string }> {
  const program = surfstore([...command.split(' '), cluster.configFile, ...args]);
  return { status: await program.closed, output: program.stdout + program.stderr };
}
