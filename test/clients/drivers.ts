// Gives the TypeScript and the Python client one interface, so that the same scenarios run against both.
import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { atEnd } from '../../lab/cluster/cluster.js';
import { PYTHON_ENV } from '../../lab/cluster/python.js';
import {
  ClientError,
  connect,
  isCompacted,
  isConflict,
  isLeaseNotFound,
  isNotFound,
} from '../../src/client/index.js';

/**
 * Calls a method such as `keys.set` of a client, lease, lock or iterator. The result has no null members. A failure is
 * an error whose message begins with its kind, such as `conflict`. The path `generator` makes a source of the
 * arguments, which fails at a null.
 */
export type Driver = (target: unknown, path: string, args: unknown[], options: object) => Promise<unknown>;

function normalized(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value);
  if (Array.isArray(value)) return value.map(normalized);
  if (typeof value !== 'object' || value === null) return value ?? undefined;
  const members = Object.entries(value).filter(([, each]) => typeof each !== 'function');
  return Object.fromEntries(
    members.flatMap(([name, each]) => ((each ?? null) === null ? [] : [[name, normalized(each)]])),
  );
}

export function pythonDriver(module = 'surfstore'): Driver {
  const env = { PATH: process.env['PATH'], ...PYTHON_ENV };
  const child = spawn('python3', [join(import.meta.dirname, 'driver.py'), module], {
    env,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const lines = createInterface({ input: child.stdout });
  atEnd(() => child.kill());
  const revive = (_name: string, value: { $bytes?: string } | null): unknown =>
    value?.$bytes === undefined ? value : Buffer.from(value.$bytes, 'hex');
  const answers = new EventEmitter().setMaxListeners(0);
  let count = 0;
  lines.on('line', (line) => {
    const answer = JSON.parse(line, revive) as { number: number };
    answers.emit(String(answer.number), answer);
  });
  return async (...call) => {
    const args = call[2].map((each) => (Buffer.isBuffer(each) ? { $bytes: each.toString('hex') } : each));
    child.stdin.write(`${JSON.stringify([call[0], call[1], args, call[3]])}\n`);
    const [{ value, error }] = (await once(answers, String(count++))) as [
      { value?: unknown; error?: string },
    ];
    if (error !== undefined) throw new Error(error);
    return normalized(value);
  };
}

type Methods = Record<string, (...args: unknown[]) => unknown>;

function kindOf(error: unknown): string {
  if (!(error instanceof ClientError)) return error instanceof TypeError ? 'usage' : 'crash';
  if (isConflict(error)) return 'conflict';
  if (isNotFound(error) || isLeaseNotFound(error)) return 'notFound';
  return isCompacted(error) ? 'compacted' : error.code;
}

async function* generate(parts: readonly unknown[]): AsyncIterable<unknown> {
  for (const part of parts) {
    if (part === null) throw new Error('broken');
    yield await Promise.resolve(part);
  }
}

async function callInTypeScript(...[target, path, args, options]: Parameters<Driver>): Promise<unknown> {
  if (path === 'connect') return connect(args[0] as string, options);
  if (path === 'generator') return generate(args);
  if (path === 'next') return normalized((await (target as AsyncIterator<unknown, unknown>).next()).value);
  if (path === 'isHeld') return !(target as { signal: AbortSignal }).signal.aborted;
  const [first = '', second] = path.split('.');
  const owner = (second === undefined ? target : (target as Methods)[first]) as Methods;
  const method = owner[second ?? first];
  if (typeof method !== 'function') return method;
  const given = path === 'keys.update' ? [args[0], (text = '') => text + (args[1] as string)] : args;
  const result = await method.call(owner, ...given, options);
  if (['lock', 'lease', 'keys.watch', 'files.watch'].includes(path)) return result;
  if (path === 'transact') {
    const { applied, revision } = result as { applied: boolean; revision?: number };
    return applied ? revision : Promise.reject(new Error('conflict: a step has failed'));
  }
  if (!/\.(?:list|versions)$/.test(path)) return normalized(result);
  const items = [];
  for await (const item of result as AsyncIterable<unknown>) items.push(item);
  return normalized(items);
}

export const typeScriptDriver: Driver = (...call) =>
  callInTypeScript(...call).catch((error: unknown) => {
    throw String(error).startsWith('Error: conflict: a step')
      ? error
      : new Error(`${kindOf(error)}: ${String(error)}`);
  });
