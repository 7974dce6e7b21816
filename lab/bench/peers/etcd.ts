import { freePorts } from '../../cluster/ports.js';
import type { System } from '../system.js';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { BenchTls } from '../cluster.js';
import { startRelay } from '../conditions.js';
import { BENCH_KEY } from '../load/conversation.js';
import { temporaryFolder } from '../../cluster/cluster.js';
import { HOST, peerSystem } from './peerServers.js';
import { Program } from '../../cluster/program.js';
import { RawGrpc } from '../../cluster/rawGrpc.js';

const BINARY = 'etcd';

/**
 * Starts etcd with default settings. Resolves when it has a leader and {@link BENCH_KEY} has a value.
 * @param tls turns on TLS between the members, and for clients, which must present a certificate
 */
export async function startEtcdCluster(
  size: number,
  {
    tls,
    roundTripMs,
  }: { readonly tls?: BenchTls | undefined; readonly roundTripMs?: number | undefined } = {},
): Promise<System> {
  const directory = temporaryFolder();
  const ports = await freePorts(3 * size);
  const metricsPorts = ports.splice(2 * size);
  const advertised = await Promise.all(
    ports.map(async (port, at) =>
      roundTripMs === undefined || at % 2 === 0 ? port : (await startRelay(port, roundTripMs)).port,
    ),
  );
  const members = metricsPorts.map((metricsPort, id) => ({
    program: new Program([
      ...etcdCommand(directory, ports, id, { advertised, scheme: tls === undefined ? 'http' : 'https' }),
      ...['--listen-metrics-urls', `http://${HOST}:${metricsPort}`],
      ...(tls === undefined ? [] : tlsFlags(tls)),
    ]),
    port: ports[2 * id] ?? 0,
    ...(tls && { host: 'localhost' }),
  }));
  const system = peerSystem(members, (port) => leads(metricsPorts[ports.indexOf(port) / 2] ?? 0));
  await putFirstKey((await system.roles()).leader.port, tls);
  return system;
}

async function putFirstKey(port: number, tls: BenchTls | undefined): Promise<void> {
  const login = tls && {
    ca: readFileSync(join(tls.folder, 'ca.crt')),
    cert: readFileSync(tls.client.cert),
    key: readFileSync(tls.client.key),
  };
  const client = new RawGrpc(port, login);
  await client.ask('KV/Put', { key: Buffer.from(BENCH_KEY), value: Buffer.alloc(300, 'v') });
  client.session.close();
}

/**
 * The command that runs one member, whose data directory is `etcdID` in `directory`.
 * @param ports for each member in turn, the port for its clients and that for its peers
 * @param advertised the ports at which others reach those
 */
export function etcdCommand(
  directory: string,
  ports: readonly number[],
  id: number,
  {
    advertised = ports,
    scheme = 'http',
  }: { readonly advertised?: readonly number[]; readonly scheme?: string } = {},
): string[] {
  const urlAt = (at: number, among = advertised): string => `${scheme}://${HOST}:${among[at] ?? 0}`;
  const name = `etcd${id}`;
  const members = Array.from({ length: ports.length / 2 }, (_, at) => `etcd${at}=${urlAt(2 * at + 1)}`);
  return [
    BINARY,
    ...['--name', name, '--data-dir', join(directory, name), '--logger', 'zap', '--log-level', 'warn'],
    ...['--listen-client-urls', urlAt(2 * id, ports), '--advertise-client-urls', urlAt(2 * id)],
    ...['--listen-peer-urls', urlAt(2 * id + 1, ports), '--initial-advertise-peer-urls', urlAt(2 * id + 1)],
    ...['--initial-cluster', members.join(','), '--initial-cluster-state', 'new'],
  ];
}

/** The JSON gateway is off, because it would log in with the server's certificate, which is not for clients. */
function tlsFlags({ folder }: BenchTls): string[] {
  return [
    ...['--cert-file', join(folder, 'tls.crt'), '--key-file', join(folder, 'tls.key')],
    ...['--trusted-ca-file', join(folder, 'ca.crt'), '--client-cert-auth'],
    ...['--peer-auto-tls', '--enable-grpc-gateway=false'],
  ];
}

async function leads(metricsPort: number): Promise<boolean> {
  const answer = await fetch(`http://${HOST}:${metricsPort}/metrics`);
  return /^etcd_server_is_leader 1$/m.test(await answer.text());
}
