import { computed, signal } from '@preact/signals';
import type { NameSpace } from '../protocol/records.js';
import type { Permissions } from '../server/service/browseTypes.js';
import { isGranted } from '../util/grants.js';
import { call } from './data/calls.js';

/** What the viewer's token allows; undefined until the server has answered. */
export const permissions = signal<Permissions | undefined>(undefined);

/** A token that is limited to prefixes gets only the data browser, and no stream of samples. */
export const isLimited = computed(() => permissions.value?.mayReadAll === false);

/** Never rejects: the stream or the data browser shows that the server does not answer. */
export async function loadPermissions(): Promise<void> {
  try {
    permissions.value = (await (await call('permissions')).json()) as Permissions;
  } catch {
    // The previous answer remains.
  }
}

/** The path itself if the viewer may write there, or else a writable prefix below the path, if there is one. */
export function writablePath(of: NameSpace, path: string): string | undefined {
  const { mayWrite = false, grants = [] } = permissions.value ?? {};
  const below = grants.map(({ prefix }) => prefix).filter((prefix) => prefix.startsWith(path));
  return mayWrite ? path : [path, ...below].find((name) => isGranted(grants, 'write', of, name));
}

/**
 * Undefined if the viewer may read all of the path. Otherwise a granted prefix that covers one of the names, and
 * preferably a writable one.
 */
export function narrowerPrefix(of: NameSpace, path: string, names: readonly string[]): string | undefined {
  const { grants = [] } = permissions.value ?? {};
  if (!isLimited.value || isGranted(grants, 'read', of, path)) return undefined;
  const covering = grants.filter((grant) => names.some((name) => isGranted([grant], 'read', of, name)));
  return (covering.find(({ right }) => right === 'write') ?? covering[0])?.prefix;
}
