import { listed } from '../../../src/util/format.js';
import { callText, inWords, replyText } from '../subject/reply.js';
import { contentIn, isAnsweredMap, isHook, versionIn } from './answers.js';
import type { Call } from './callHistory.js';

/** The most crashes and restores that are shown between two calls. */
const HOOKS_MAX = 10;

/**
 * The calls of a proof, one line each, with the crashes and restores around them.
 *
 * @param files the files that are shown of a map
 */
export function describeProof(
  proof: readonly Call[],
  files: readonly string[],
  history: readonly Call[],
): string[] {
  const calls = history.filter((call) => proof.includes(call));
  return calls.flatMap((call, place) => {
    const since = calls[place - 1]?.invokedAt ?? -Infinity;
    const hooks = history.filter(
      (hook) => isHook(hook) && hook.invokedAt > since && hook.invokedAt < call.invokedAt,
    );
    const context = place === 0 ? describeCrashed(hooks) : describeHooks(hooks);
    return [...(context === '' ? [] : [context]), describeCall(call, files, history)];
  });
}

/** Whether the server was crashed between the call and its answer. */
export function wasCrashedDuring(call: Call, history: readonly Call[]): boolean {
  return history.some(
    ({ server, method, invokedAt }) =>
      server === call.server &&
      method === 'crash' &&
      invokedAt > call.invokedAt &&
      invokedAt < call.returnedAt,
  );
}

function describeCall(call: Call, files: readonly string[], history: readonly Call[]): string {
  const { server, method, params, reply } = call;
  const entryText = (file: string): string =>
    contentIn(call, file) === undefined
      ? `no ${inWords(file)}`
      : `${inWords(file)}: [${versionIn(call, file) ?? 0}, ${contentIn(call, file) ?? ''}]`;
  const plain = reply === undefined ? 'no answer' : replyText(reply);
  const answer = isAnsweredMap(call)
    ? `a map with ${[...new Set(files)].map(entryText).join(' and ')}`
    : plain;
  const isLate = reply !== undefined && wasCrashedDuring(call, history);
  return `${callText(server, method, params)} -> ${answer}${isLate ? ', after the server was crashed' : ''}`;
}

/** Names the servers that are crashed after these hooks; empty if there are none. */
function describeCrashed(hooks: readonly Call[]): string {
  const lastHooks = new Map(hooks.map(({ server, method }) => [server, method]));
  const crashed = [...lastHooks].flatMap(([server, method]) => (method === 'crash' ? [server] : [])).sort();
  if (crashed.length === 0) return '';
  return crashed.length === 1
    ? `server ${listed(crashed)} is crashed`
    : `servers ${listed(crashed)} are crashed`;
}

/** For example `crash 0, restore 2, crash and restore 1 repeatedly`. */
function describeHooks(hooks: readonly Call[]): string {
  const steps: { readonly method: string; readonly servers: number[] }[] = [];
  for (const { method, server } of hooks) {
    const last = steps.at(-1);
    if (last?.method === method) last.servers.push(server);
    else steps.push({ method, servers: [server] });
  }
  const texts = steps
    .map(({ method, servers }) => `${method} ${servers.sort().join(' ')},`)
    .join('')
    .replace(/crash ([\d ]+),restore \1,(?:crash \1,restore \1,)+/g, 'crash and restore $1 repeatedly,')
    .split(',')
    .slice(0, -1);
  return (texts.length > HOOKS_MAX ? ['...', ...texts.slice(-HOOKS_MAX)] : texts).join(', ');
}
