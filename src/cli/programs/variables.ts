// Turns keys into environment variables. Keys hold secrets, so no error quotes a value.
import { shown } from '../../config/savedText.js';
import { limitsOfLinux } from '../../process/descriptors.js';
import { type KeyRecord, plainTextOf } from '../../protocol/records.js';
import { expires } from '../../revert/plan.js';
import { listedBriefly } from '../../util/format.js';
import { UsageError } from '../shared/command.js';
import type { PrefixKeys } from './keyCopy.js';

type Variables = ReadonlyMap<string, string>;

/** Variables, and the keys that have given them. */
export interface Settings {
  readonly variables: Variables;
  readonly prefixes: readonly PrefixKeys[];
  /** The revision at which the keys were read. */
  readonly revision: number;
}

export interface VariableRules {
  readonly keepCase?: boolean;
  /** The variables that a key may set, although they are set already or load code. */
  readonly allow?: readonly string[];
  readonly skipInvalidNames?: boolean;
}

/** Linux's limit for `NAME=VALUE` with its final zero byte. */
const VARIABLE_BYTES_MAX = 128 * 1024;
/** A little less than the system's usual limit for the environment and the arguments together. */
const ENVIRONMENT_BYTES_MAX = (process.platform === 'linux' ? 2_000 : 1_000) * 1_000;
/** Room for the path of the command and of its interpreter, and for `SURFSTORE_LOCKS`. */
const RESERVED_BYTES = 8 * 1024;
const POINTER_BYTES = 8;
/** Shells drop the variables that have other names. */
const VALID_NAME = /^[A-Za-z_]\w*$/;

/** The variables with which a loader, a shell, an interpreter or a common tool finds code or runs a command. */
const LOADING_CODE = new RegExp(
  `^(?:${[
    'PATH|HOME|LD_.*|DYLD_.*|GCONV_PATH|GLIBC_TUNABLES|LOCPATH|XDG_CONFIG_.*|OPENSSL_(?:CONF|ENGINES|MODULES)',
    'BASH_.*|BASHOPTS|SHELL|SHELLOPTS|IFS|CDPATH|FPATH|PS[0-4]|PROMPT_COMMAND|ZDOTDIR',
    'NODE_(?:OPTIONS|PATH|REPL_EXTERNAL_MODULE)|NPM_CONFIG_.*|BUN_OPTIONS|PERL(?:5.*|LIB|IO)',
    'PYTHON(?:PATH|HOME|STARTUP|USERBASE|EXECUTABLE|PLATLIBDIR|PYCACHEPREFIX|BREAKPOINT|WARNINGS|INSPECT|_PRESITE)',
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

/**
 * The keys that are settings. One that expires is a setting only if it overrides a permanent key of an earlier prefix.
 * Otherwise it is taken for a registration, a lock or a heartbeat, which must cause no restart.
 */
export function settingsOf(prefixes: readonly PrefixKeys[], rules: VariableRules): PrefixKeys[] {
  const earlierNames = new Set<string>();
  return prefixes.map(({ prefix, keys }) => {
    const settings = [...keys].filter(([key, record]) => {
      // Consul keeps such a key for a folder.
      if (key.endsWith('/') && record.value === '') return false;
      const name = nameOf(key, prefix, rules);
      if (rules.skipInvalidNames === true && !VALID_NAME.test(name)) return false;
      return !expires(record) || earlierNames.has(name);
    });
    for (const [key] of settings) earlierNames.add(nameOf(key, prefix, rules));
    return { prefix, keys: new Map(settings) };
  });
}

/**
 * Later prefixes override earlier ones.
 *
 * @param words the command, which shares its room with the variables
 * @throws CommandError, which names the keys that cannot be variables
 */
export function variablesOf(
  settings: readonly PrefixKeys[],
  rules: VariableRules,
  words: readonly string[],
): Variables {
  const records = new Map<string, KeyRecord>();
  const problems: string[] = [];
  for (const { prefix, keys } of settings) {
    const keyOf = new Map<string, string>();
    for (const [key, record] of keys) {
      const name = nameOf(key, prefix, rules);
      const other = keyOf.get(name);
      if (other !== undefined)
        problems.push(
          `the key ${shown(key)} and the key ${shown(other)} both give ${name}: rename one of them`,
        );
      keyOf.set(name, key);
      records.set(name, record);
    }
  }
  if (records.size === 0) for (const { prefix } of settings) problems.push(absenceOf(prefix));
  const variables = new Map<string, string>();
  for (const [name, record] of records) {
    const text = plainTextOf(record.value);
    const problem = nameProblem(name, text, rules) ?? valueProblem(name, record);
    if (problem !== undefined) problems.push(`the key ${shown(record.name)} ${problem}`);
    variables.set(name, text);
  }
  if (problems.length > 0) throw new UsageError(listedBriefly(problems, '; '));
  requireRoom(variables, words);
  return variables;
}

/** Says that a prefix has no settings. */
export function absenceOf(prefix: string): string {
  return `no key that begins with ${shown(prefix)} gives a variable`;
}

/** The names of the variables that were added, changed or removed. */
export function changedNames(before: Variables, after: Variables): string[] {
  const names = new Set([...before.keys(), ...after.keys()]);
  return [...names].filter((name) => before.get(name) !== after.get(name)).sort();
}

function nameOf(key: string, prefix: string, { keepCase = false }: VariableRules): string {
  const words = key.slice(prefix.length).replaceAll(/[^\w\P{ASCII}]/gu, '_');
  return keepCase ? words : words.replaceAll(/[a-z]+/g, (part) => part.toUpperCase());
}

function nameProblem(name: string, text: string, { allow = [] }: VariableRules): string | undefined {
  if (!VALID_NAME.test(name))
    return (
      'gives no valid variable: after the prefix, its name must be ASCII, and must not begin with a digit; ' +
      'rename the key, or add --skip-invalid-names'
    );
  // The command would inherit that value anyway, unless it is the token.
  if (allow.includes(name) || (process.env[name] === text && name !== 'SURFSTORE_TOKEN')) return undefined;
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
function requireRoom(variables: Variables, words: readonly string[]): void {
  // Linux grants a quarter of the stack, but at least the room of one variable; see execve(2).
  const stackBytes = Number(/^Max stack size\s+(\d+)/m.exec(limitsOfLinux() ?? '')?.[1] ?? Infinity);
  const grantedBytes = Math.max(stackBytes / 4, VARIABLE_BYTES_MAX) - RESERVED_BYTES;
  const bytesMax = Math.min(ENVIRONMENT_BYTES_MAX, grantedBytes);
  let bytes = 0;
  for (const word of words) bytes += bytesOf(word, '') + POINTER_BYTES;
  for (const [name, value = ''] of Object.entries(environmentWith(variables)))
    bytes += bytesOf(name, value) + POINTER_BYTES;
  if (bytes > bytesMax)
    throw new UsageError(
      `the environment and the command would have ${bytes} bytes, and may have ${bytesMax}: give a narrower prefix` +
        (bytesMax < ENVIRONMENT_BYTES_MAX ? ', or raise the limit of the stack size' : ''),
    );
}

function bytesOf(name: string, value: string): number {
  return Buffer.byteLength(name) + Buffer.byteLength(value) + '=\0'.length;
}
