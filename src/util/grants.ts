// Permissions by prefix. The dashboard's page imports this module, so nothing here may depend on Node.js.

/** `write` includes `read`. */
export type Right = 'read' | 'write';

/** A right to all keys, or all files, whose names begin with a prefix. The empty prefix covers every name. */
export interface Grant {
  readonly right: Right;
  readonly of: 'keys' | 'files';
  readonly prefix: string;
}

/** Whether a grant covers this name, and so every longer name that begins with it. */
export function isGranted(grants: readonly Grant[], right: Right, of: Grant['of'], name: string): boolean {
  for (const grant of grants) if (gives(grant, right, of) && name.startsWith(grant.prefix)) return true;
  return false;
}

/** Whether a grant gives this right to any name at all, or to any name of one kind. */
export function isGrantedAnywhere(grants: readonly Grant[], right: Right, of?: Grant['of']): boolean {
  for (const grant of grants) if (gives(grant, right, of ?? grant.of)) return true;
  return false;
}

function gives(grant: Grant, right: Right, of: Grant['of']): boolean {
  return grant.of === of && (right === 'read' || grant.right === 'write');
}

/** The characters that have a meaning in the tokens file or in a shell, or cannot be seen. */
const RESERVED = /[,;#*$"'`\u2018-\u201f\s\p{Cc}\p{Cf}\ufffd]/u;

/** A grant as it is written in the tokens file, such as `write:keys=app-a/`. */
export function grantText({ right, of, prefix }: Grant): string {
  const escaped = Array.from(prefix, (character) =>
    character === '%' || RESERVED.test(character) ? percentEncoded(character) : character,
  );
  return `${right}:${of}=${prefix === '' ? '*' : escaped.join('')}`;
}

function percentEncoded(character: string): string {
  return Array.from(
    new TextEncoder().encode(character),
    (byte) => `%${byte.toString(16).toUpperCase().padStart(2, '0')}`,
  ).join('');
}

/** Parses {@link grantText}. Returns the reason for invalid text; the reason does not quote the text, which may hold a secret. */
export function parseGrant(text: string): Grant | string {
  const [, right, of, prefix = ''] = /^(read|write):(keys|files)=(.*)$/is.exec(text) ?? [];
  if (right === undefined || of === undefined)
    return 'write it as read:keys=PREFIX, write:keys=PREFIX, read:files=PREFIX or write:files=PREFIX, and join permissions with commas, without spaces';
  const kind = { right: right.toLowerCase() as Right, of: of.toLowerCase() as Grant['of'] };
  if (prefix === '*') return { ...kind, prefix: '' };
  // An unset shell variable must not grant everything.
  if (prefix === '') return `its prefix is empty; write ${kind.of}=* for all ${kind.of}`;
  const reserved = RESERVED.exec(prefix)?.[0];
  if (reserved !== undefined)
    return `a prefix takes no wildcards, quotes or variables; remove the character ${/[!-~]/.test(reserved) ? reserved : 'that is not ASCII'}, or write ${percentEncoded(reserved)} if the names contain it`;
  try {
    return { ...kind, prefix: decodeURIComponent(prefix) };
  } catch {
    return 'its prefix is not percent-encoded UTF-8; write %25 for a percent sign';
  }
}
