// How `token list` shows tokens, and how the other commands name them.
import { clientCertificateExpiry } from '../../certs/clientCertificates.js';
import type { ListedToken } from '../../protocol/tokens.js';
import { terminalText } from '../shared/command.js';
import { table } from '../shared/table.js';

const ID_CHARS = 8;

export function nameOf({ name }: ListedToken): string {
  return name === '' ? 'unnamed' : name;
}

/** Tells the tokens of one name apart. Empty for `*` and for a certificate. */
export function idOf({ digest = '' }: ListedToken): string {
  return digest.slice(0, ID_CHARS);
}

export function timeText(ms: number): string {
  return new Date(ms).toISOString().replace(/\.\d+Z$/, 'Z');
}

/** @param knowsUses false if only the file was read */
export function tokensText(
  folder: string,
  tokens: readonly ListedToken[],
  { output, knowsUses }: { readonly output: 'table' | 'json'; readonly knowsUses: boolean },
): string {
  const shown = tokens.map((token) => {
    const isCertificate = /^cert:/i.test(token.permissions);
    const endMs = isCertificate ? clientCertificateExpiry(folder, token.name) : token.expires_at;
    return {
      isCertificate,
      name: nameOf(token),
      id: idOf(token),
      permissions: token.permissions,
      expires: endMs === undefined ? null : timeText(endMs),
      isExpired: (endMs ?? Infinity) <= Date.now(),
      lastUsed: token.last_used_at === undefined ? null : timeText(token.last_used_at),
      inCluster: token.in_cluster,
      inFilesOf: token.in_files_of,
    };
  });
  if (output === 'json') return JSON.stringify(shown);
  return table(
    ['NAME', 'PERMISSIONS', 'EXPIRES', 'ID', ...(knowsUses ? ['LAST USED', 'STORED IN'] : [])],
    shown.map((token) => [
      terminalText(token.name),
      terminalText(token.permissions),
      `${token.expires ?? (token.isCertificate ? 'with its certificate' : 'never')}${token.isExpired ? ' (expired)' : ''}`,
      token.id,
      ...(knowsUses
        ? [
            token.lastUsed ?? 'no record',
            token.inCluster ? 'cluster' : `file of ${token.inFilesOf.join(', ')}`,
          ]
        : []),
    ]),
  );
}
