import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { LEVEL } from '../../src/protocol/levels.js';
import { XmlRpcClient, type ParsedValue } from '../../src/wire/xmlrpc/index.js';
import { Cluster, quickElections } from '../../lab/cluster/cluster.js';
import { root } from '../../lab/cluster/program.js';
import { answerLines } from './answers.js';
import { membersOf, outputLines } from './outputs.js';
import type { Place } from './place.js';

/** The answers, output and files of two servers, as lines for the parts of the contract. */
export interface ServerLines {
  readonly methods: readonly string[];
  readonly answers: readonly string[];
  readonly metrics: readonly string[];
  readonly outputs: readonly string[];
  readonly files: readonly string[];
}

/** Limits that a small request can reach. */
const LIMITS = ['--body-bytes-max', '70000', '--block-store-bytes-max', '60000', '--log-level', 'silent'];

/** Starts two servers, looks at them from the outside, and stops them. */
export async function seenOfServers(): Promise<ServerLines> {
  const cluster = await Cluster.start(2, { flags: [...quickElections, ...LIMITS], durable: true });
  const folder = mkdtempSync(join(tmpdir(), 'surfstore-contract-'));
  try {
    const leader = await cluster.heal();
    const place: Place = { cluster, leader, follower: 1 - leader, folder };
    const data = dataLines(place);
    // The first, as long as the store is empty.
    const { outputs, files } = await outputLines(place);
    const methods = await methodLines(place);
    const answers = await answerLines(place);
    return {
      methods,
      answers,
      outputs,
      metrics: await metricLines(place),
      files: [...files, ...data],
    };
  } finally {
    await cluster.kill(...cluster.running);
    for (const path of [folder, dirname(cluster.dataDir(0))]) rmSync(path, { recursive: true });
  }
}

/** Only the servers of a cluster call these, on each other. */
const BETWEEN_SERVERS =
  /^surfstore\.(appendEntries|requestVote|installSnapshot|propose|proposeAll|readIndex|sample|logTail|reached)$/;

/** The server answers to these names too, but does not list them. */
const ALIASES = ['surfstore.getfileinfo', 'surfstore.getversion'];

/** The signatures as the server reports them, and the members of structs. */
async function methodLines({ cluster, leader }: Place): Promise<string[]> {
  const client = new XmlRpcClient({ host: '127.0.0.1', port: cluster.port(leader) });
  const call = (method: string, ...params: string[]): Promise<ParsedValue> =>
    client.call(method, params, { timeoutMs: 10_000 });
  try {
    const names = ((await call('system.listMethods')) as string[]).filter(
      (name) => !BETWEEN_SERVERS.test(name),
    );
    const signatures = await Promise.all(
      [...names, ...ALIASES].map(async (name) => {
        const all = (await call('system.methodSignature', name)) as string[][];
        return all.map(([result = '', ...parameters]) => `${name}(${parameters.join(', ')}): ${result}`);
      }),
    );
    const structs = ['surfstore.status', 'surfstore.trace'].map(async (name) =>
      membersOf(await call(name)).map((path) => `${name}()${path}`),
    );
    return [signatures, await Promise.all(structs)].flat(2);
  } finally {
    client.close();
  }
}

/** The metrics of both servers with their types and labels; those of Node.js are not ours. */
async function metricLines({ cluster }: Place): Promise<string[]> {
  const pages = await Promise.all(
    cluster.ids.map(async (id) => (await fetch(`http://localhost:${cluster.port(id)}/metrics`)).text()),
  );
  const text = pages.join('\n');
  return [
    ...new Set([...text.matchAll(/^# TYPE (surfstore_\S+ \S+)$/gm)].map(([, line = '']) => line)),
  ].flatMap((line) => {
    const [name = ''] = line.split(' ');
    const samples = text.matchAll(new RegExp(`^${name}(?:_bucket)?\\{(.*)\\} `, 'gm'));
    const labels = [...samples].flatMap(([, inside = '']) =>
      [...inside.matchAll(/(\w+)="/g)].map(([, label = '']) => label),
    );
    const own = [...new Set(labels)].filter((label) => label !== 'le');
    return [line, ...own.map((label) => `${name} has the label ${label}`)];
  });
}

/** The formats of data directories, and the releases whose directories the tests open. */
function dataLines({ cluster, leader }: Place): string[] {
  const owner = readFileSync(join(cluster.dataDir(leader), 'owner'), 'utf8');
  const { format } = JSON.parse(owner.slice(owner.indexOf('{'))) as { readonly format: number };
  // Each feature level adds a format, and the directories of all lower levels open.
  const formats = Array.from({ length: LEVEL + 1 }, (_, level) => format - level);
  const kept = join(root, 'test', 'compat');
  const releases = existsSync(kept) ? readdirSync(kept).filter((name) => /^[0-9a-f]{7}$/.test(name)) : [];
  return [...formats.map((each) => `format ${each}`), ...releases].map(
    (origin) => `a data directory of ${origin} opens`,
  );
}
