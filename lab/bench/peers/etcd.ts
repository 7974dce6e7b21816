import { freePorts } from '../../../src/wire/net/freePorts.js';
import type { System } from '../results.js';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { Connection } from '../connection.js';
import { BENCH_KEY } from '../protocols/conversation.js';
import { putOverGrpc } from '../protocols/etcdCalls.js';
import { temporaryFolder } from '../../cluster/cluster.js';
import { HOST, peerSystem } from './peerServers.js';
import { Program } from '../../cluster/program.js';

const BINARY = 'etcd';

interface MaintenanceStatus {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
}

/** Why etcd cannot be measured here; undefined when it can. */
export function whyNoEtcd(): string | undefined {
  return spawnSync(BINARY, ['--version']).status === 0
    ? undefined
    : `there is no ${BINARY} on PATH (Debian: etcd-server)`;
}

/** Starts etcd with default settings. Resolves when it has a leader and {@link BENCH_KEY} has a value. */
export async function startEtcdCluster(size: number): Promise<System> {
  const directory = temporaryFolder();
  const ports = await freePorts(2 * size);
  const members = Array.from({ length: size }, (_, id) => ({
    program: new Program(etcdCommand(directory, ports, id)),
    port: ports[2 * id] ?? 0,
  }));
  const system = peerSystem(members, leads);
  await Connection.exchange((await system.roles()).leader, putOverGrpc(BENCH_KEY), 1);
  return system;
}

/**
 * The command that runs one member, whose data directory is `etcdID` in `directory`.
 * @param ports for each member in turn, the port for its clients and that for its peers
 */
export function etcdCommand(directory: string, ports: readonly number[], id: number): string[] {
  const urlAt = (at: number): string => `http://${HOST}:${ports[at] ?? 0}`;
  const name = `etcd${id}`;
  const client = urlAt(2 * id);
  const peer = urlAt(2 * id + 1);
  const members = Array.from({ length: ports.length / 2 }, (_, at) => `etcd${at}=${urlAt(2 * at + 1)}`);
  return [
    BINARY,
    ...['--name', name, '--data-dir', join(directory, name), '--logger', 'zap', '--log-level', 'warn'],
    ...['--listen-client-urls', client, '--advertise-client-urls', client],
    ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
    ...['--initial-cluster', members.join(','), '--initial-cluster-state', 'new'],
  ];
}

async function leads(port: number): Promise<boolean> {
  const answer = await fetch(`http://${HOST}:${port}/v3/maintenance/status`, { method: 'POST', body: '{}' });
  const { header, leader } = (await answer.json()) as MaintenanceStatus;
  return header.member_id === leader;
}
