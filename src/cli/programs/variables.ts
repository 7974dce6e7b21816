// Turns keys into environment variables. Keys hold secrets, so no error quotes a value.
import { shown } from '../../config/savedText.js';
import { type KeyRecord, plainTextOf } from '../../protocol/records.js';
import { listedBriefly } from '../../util/format.js';
import { UsageError } from '../shared/command.js';
import type { PrefixKeys } from './keyCopy.js';

export type Variables = ReadonlyMap<string, string>;

export interface VariableRules {
  readonly keepCase?: boolean;
  /** The variables that a key may set, although they are set already or load code. */
  readonly allow?: readonly string[];
}

/** Linux's limit for `NAME=VALUE` with its final zero byte. */
const VARIABLE_BYTES_MAX = 128 * 1024;
/** The system's usual limit for the environment and the arguments together, less some room for the arguments. */
const ENVIRONMENT_BYTES_MAX = (process.platform === 'linux' ? 2_000 : 1_000) * 1_000;
const POINTER_BYTES = 8;

/** The variables with which a loader, a shell, an interpreter or a common tool finds code or runs a command. */
const LOADING_CODE = new RegExp(
  `^(?:${[
    'PATH|HOME|LD_.*|DYLD_.*|GCONV_PATH|GLIBC_TUNABLES|LOCPATH|XDG_CONFIG_.*|OPENSSL_(?:CONF|ENGINES|MODULES)',
    'ENV|BASH_.*|BASHOPTS|SHELL|SHELLOPTS|IFS|CDPATH|FPATH|PS[0-4]|PROMPT_COMMAND|ZDOTDIR',
    'NODE_(?:OPTIONS|PATH|REPL_EXTERNAL_MODULE)|NPM_CONFIG_.*|BUN_OPTIONS|PYTHON.*|PERL(?:5.*|LIB|IO)',
    'RUBY(?:OPT|LIB|PATH)|GEM_(?:HOME|PATH)|BUNDLE_(?:GEMFILE|PATH)|PHPRC|PHP_INI_SCAN_DIR|LUA_(?:INIT|C?PATH).*',
    'CLASSPATH|_?JAVA_(?:.*OPTIONS|OPTS|HOME)|JDK_JAVA_OPTIONS|DOTNET_(?:STARTUP_HOOKS|ADDITIONAL_DEPS|ROOT)|CORECLR_.*',
    'ERL_(?:[AZ]?FLAGS|LIBS)|ELIXIR_ERL_OPTIONS|GOFLAGS|MAKEFLAGS|MAKEFILES|TCLLIBPATH|R_(?:PROFILE|LIBS).*',
    'EDITOR|VISUAL|PAGER|MANPAGER|BROWSER|LESS(?:OPEN|CLOSE)|(?:SSH|SUDO)_ASKPASS',
    'GIT_(?:SSH.*|CONFIG.*|EXEC_PATH|ASKPASS|EDITOR|PAGER|EXTERNAL_DIFF|PROXY_COMMAND|TEMPLATE_DIR)',
  ].join('|')})$`,
  'i',
);

/** The environment of this process, without its token. */
export function environmentWith(variables: Variables = new Map()): NodeJS.ProcessEnv {
  return { ...process.env, SURFSTORE_TOKEN: undefined, ...Object.fromEntries(variables) };
}

/** Later prefixes override earlier ones. @throws CommandError, which names the keys that cannot be variables */
export function variablesOf(prefixes: readonly PrefixKeys[], rules: VariableRules): Variables {
  const variables = new Map<string, string>();
  const problems: string[] = [];
  for (const { prefix, keys } of prefixes) {
    const keyOf = new Map<string, string>();
    for (const [key, record] of keys) {
      // Consul keeps such a key for a folder.
      if (key.endsWith('/') && record.value === '') continue;
      const words = key.slice(prefix.length).replaceAll(/[^\w\P{ASCII}]/gu, '_');
      const name =
        rules.keepCase === true ? words : words.replaceAll(/[a-z]+/g, (part) => part.toUpperCase());
      const other = keyOf.get(name);
      const problem =
        other === undefined
          ? (nameProblem(name, rules) ?? valueProblem(name, record))
          : `and the key ${shown(other)} both give ${name}: rename one of them`;
      if (problem !== undefined) problems.push(`the key ${shown(key)} ${problem}`);
      keyOf.set(name, key);
      variables.set(name, plainTextOf(record.value));
    }
    if (keyOf.size === 0) problems.push(`no permanent key begins with ${shown(prefix)}`);
  }
  if (problems.length > 0) throw new UsageError(listedBriefly(problems, '; '));
  requireRoom(variables);
  return variables;
}

/** The names of the variables that were added, changed or removed. */
export function changedNames(before: Variables, after: Variables): string[] {
  const names = new Set([...before.keys(), ...after.keys()]);
  return [...names].filter((name) => before.get(name) !== after.get(name)).sort();
}

function nameProblem(name: string, { allow = [] }: VariableRules): string | undefined {
  // Shells drop the variables that have other names.
  if (!/^[A-Za-z_]\w*$/.test(name))
    return 'gives no valid variable: after the prefix, its name must be ASCII, and must not begin with a digit';
  if (allow.includes(name)) return undefined;
  const remedy = `rename the key, or add --allow ${name}`;
  if (LOADING_CODE.test(name)) return `would set ${name}, which makes programs load code: ${remedy}`;
  if (Object.hasOwn(process.env, name) || name.startsWith('SURFSTORE_'))
    return `would replace the variable ${name}: ${remedy}`;
  return undefined;
}

function valueProblem(name: string, { value, encoding }: KeyRecord): string | undefined {
  const text = plainTextOf(value);
  if (encoding !== undefined || !text.isWellFormed() || text.includes('\0'))
    return 'has a zero byte, or bytes that are not UTF-8, which no variable can hold: store it as Base64';
  if (bytesOf(name, text) > VARIABLE_BYTES_MAX)
    return `is larger than the ${VARIABLE_BYTES_MAX / 1024} KiB that a variable can hold: move it out of the prefix`;
  return undefined;
}

/** Without this check, a restart would stop the program, and then fail to start it. @throws CommandError */
function requireRoom(variables: Variables): void {
  let bytes = 0;
  for (const [name, value = ''] of [...Object.entries(process.env), ...variables])
    bytes += bytesOf(name, value) + POINTER_BYTES;
  if (bytes > ENVIRONMENT_BYTES_MAX)
    throw new UsageError(
      `the environment would have ${bytes} bytes, and may have ${ENVIRONMENT_BYTES_MAX}: give a narrower prefix`,
    );
}

function bytesOf(name: string, value: string): number {
  return Buffer.byteLength(name) + Buffer.byteLength(value) + '=\0'.length;
}
