import { freePorts } from '../../../src/wire/net/freePorts.js';
import type { System } from '../results.js';
import { existsSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { Connection } from '../connection.js';
import { BENCH_KEY } from '../protocols/conversation.js';
import { createNodes } from '../protocols/zookeeper.js';
import { temporaryFolder } from '../../cluster/cluster.js';
import { HOST, peerSystem } from './peerServers.js';
import { Program } from '../../cluster/program.js';

const JAVA = '/usr/bin/java';
/** The first one's manifest lists all its dependencies except a logging backend. */
const JARS = ['/usr/share/java/zookeeper.jar', '/usr/share/java/slf4j-simple.jar'];
const MAIN = 'org.apache.zookeeper.server.quorum.QuorumPeerMain';

/** Why ZooKeeper cannot be measured here; undefined when it can. */
export function whyNoZooKeeper(): string | undefined {
  const file = [JAVA, ...JARS].find((path) => !existsSync(path));
  return file === undefined ? undefined : `there is no ${file} (Debian: zookeeper)`;
}

/**
 * Starts ZooKeeper with the settings of Debian's package. Resolves when it has a leader and these nodes, besides the one
 * for {@link BENCH_KEY}.
 */
export async function startZooKeeperCluster(size: number, nodes: readonly string[]): Promise<System> {
  const ports = await freePorts(3 * size);
  const cluster = Array.from(
    { length: size },
    (_, at) => `server.${at + 1}=${HOST}:${ports[3 * at + 1]}:${ports[3 * at + 2]}`,
  );
  const members = cluster.map((_line, at) => {
    const data = temporaryFolder();
    const port = ports[3 * at] ?? 0;
    const config = join(data, 'zoo.cfg');
    writeFileSync(join(data, 'myid'), String(at + 1));
    writeFileSync(config, configOf(data, port, cluster));
    const logLevel = '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn';
    return { program: new Program([JAVA, logLevel, '-cp', JARS.join(':'), MAIN, config]), port };
  });
  const system = peerSystem(members, leads);
  const names = [BENCH_KEY, ...nodes];
  await Connection.exchange((await system.roles()).leader, createNodes(names), names.length);
  return system;
}

function configOf(data: string, clientPort: number, cluster: readonly string[]): string {
  return [
    ...['tickTime=2000', 'initLimit=10', 'syncLimit=5', `dataDir=${data}`, `clientPort=${clientPort}`],
    ...[`clientPortAddress=${HOST}`, '4lw.commands.whitelist=srvr', 'admin.enableServer=false'],
    // The default is 60 connections per address, and all our clients share one.
    'maxClientCnxns=0',
    ...cluster,
    '',
  ].join('\n');
}

async function leads(port: number): Promise<boolean> {
  const socket = connect({ host: HOST, port });
  socket.write('srvr');
  return (await text(socket)).includes('Mode: leader');
}
