// The command beside etcdctl. The feature `start` is a `kv get` beside a Node.js that runs nothing.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cleanEnvironment } from '../../../cluster/program.js';
import type { Rate } from '../../tables.js';
import { generateJson } from '../../values.js';
import { type Job, LISTED_KEYS, rateOf } from './job.js';

export async function timeCommand(job: Job): Promise<Rate> {
  const { library, tree, feature, bytes, addresses, tls } = job;
  const isOurs = library === 'command';
  const value = generateJson(bytes).toString();
  const [program = '', ...first] = isOurs
    ? [process.execPath, join(tree, 'dist/src/cli/main.js'), 'kv']
    : ['etcdctl'];
  const env = {
    ...cleanEnvironment([program]),
    SURFSTORE_CLUSTER: addresses[0],
    ETCDCTL_ENDPOINTS: addresses[0],
    ...(tls && { SURFSTORE_CA: tls.ca, SURFSTORE_TOKEN: tls.token }),
    ...(tls && { ETCDCTL_CACERT: tls.ca, ETCDCTL_CERT: tls.cert, ETCDCTL_KEY: tls.key }),
  };
  const execute = (file: string, args: readonly string[]): Promise<unknown> =>
    promisify(execFile)(file, args, { env });
  const run = (...args: string[]): Promise<unknown> => execute(program, [...first, ...args]);
  const set = (key: string): Promise<unknown> => run(isOurs ? 'set' : 'put', key, value);
  const prefix = `command/${bytes}/`;
  const list = (): Promise<unknown> => run('get', prefix, '--prefix');
  const get = (): Promise<unknown> => run('get', 'command');
  await set('command');
  if (feature === 'list' && !JSON.stringify(await list()).includes(`${prefix}0`))
    for (let key = 0; key < LISTED_KEYS; key += 1) await set(`${prefix}${key}`);
  const steps: Partial<Record<string, () => Promise<unknown>>> = {
    set: () => set('command'),
    list,
    start: isOurs ? get : () => execute(process.execPath, ['-e', '0']),
  };
  return { perSecond: await rateOf([steps[feature] ?? get], job) };
}
