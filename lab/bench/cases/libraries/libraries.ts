// Each feature through our libraries and the command, beside the same feature through a client of etcd.
import { join, resolve } from 'node:path';
import { Program, root } from '../../../cluster/program.js';
import { PYTHON_ENV } from '../../../cluster/python.js';
import { type ComparisonSettings, type Contender, measureBesideEtcd } from '../../contenders.js';
import type { Settings } from '../../flags.js';
import { rankingTable, type Rate } from '../../tables.js';
import { type Case, casesOf } from './cases.js';
import { timeCommand } from './command.js';
import type { Job } from './job.js';

type LibrarySettings = ComparisonSettings & Settings<'seconds' | 'warmUpSeconds', 'cases' | 'cold'>;

const COLD_CALLS = 200;
/** Debian's packages are installed for this interpreter. */
const PYTHON = '/usr/bin/python3';

export async function compareLibraries(settings: LibrarySettings): Promise<void> {
  const { rounds, seconds, warmUpSeconds, secure = false, against } = settings;
  const cluster = new Map<Contender['role'], Contender>();
  const measure = async (contender: Contender, each: Case, time = seconds): Promise<Rate | undefined> => {
    const { role } = contender;
    cluster.set(role, contender);
    const isOurs = role !== 'counterpart';
    if (!isOurs && each.counterpart === undefined) return undefined;
    // The counterpart of asyncio is another client of our own cluster.
    const target = !isOurs && each.counterpart === 'aiohttp' ? (cluster.get('ours') ?? contender) : contender;
    const tree = role === 'otherBuild' ? resolve(against ?? '', '../../../..') : root;
    const job = await jobFor(target, each, {
      library: isOurs ? each.client : (each.counterpart ?? ''),
      tree,
      time,
    });
    if (each.client === 'command') return timeCommand(job);
    const command =
      each.client === 'typescript'
        ? [process.execPath, ...process.execArgv, join(import.meta.dirname, 'typescript.ts')]
        : [PYTHON, join(import.meta.dirname, 'python.py')];
    const env = { ...PYTHON_ENV, PYTHONPATH: join(tree, 'python') };
    return { perSecond: Number(await new Program([...command, JSON.stringify(job)], { env }).output()) };
  };
  const warmUps = casesOf({ cases: ['typescript set 200 16', 'typescript get 200 16'] });
  const rows = await measureBesideEtcd(casesOf(settings), settings, {
    warmUp: async (contender) => {
      for (const each of warmUps) await measure(contender, each, warmUpSeconds);
    },
    measure,
  });
  const conditions = `${secure ? 'with' : 'without'} TLS and logins; medians of ${rounds} rounds of ${seconds} s`;
  console.log(
    `${conditions}, or of the first ${COLD_CALLS} calls\n\n${rankingTable(rows, 'the counterpart')}`,
  );
}

async function jobFor(
  { system, tls }: Contender,
  { feature, bytes, tasks, isCold }: Case,
  { library, tree, time }: { readonly library: string; readonly tree: string; readonly time: number },
): Promise<Job> {
  const { leader, followers } = await system.roles();
  return {
    library,
    tree,
    feature,
    bytes,
    tasks,
    seconds: time,
    coldCalls: isCold ? COLD_CALLS : 0,
    addresses: [leader, ...followers].map(({ host, port }) => `${host}:${port}`),
    tls: tls && { ca: join(tls.folder, 'ca.crt'), ...tls.client, token: leader.secrets?.token ?? '' },
  };
}
