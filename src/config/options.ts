import { SLOTS_MAX } from '../util/slotMap.js';
import { ConfigError } from './clusterFile.js';
import { allFlags, spellingOf, type FlagName, type ServerFlag, type serverFlags } from './flags.js';

type Table = typeof serverFlags;

type ValueOf<Flag extends ServerFlag> = Flag extends { choices: readonly (infer Choice)[] }
  ? Choice
  : { number: number; switch: boolean; text: string; choice: never }[Flag['kind']];

type NameWithDefault = {
  [Name in FlagName]: Table[Name] extends { default: unknown } ? Name : never;
}[FlagName];

/** The settings of a server: one for each of `serverFlags`. Those without a default may be missing. */
export type ServerOptions = { readonly [Name in NameWithDefault]: ValueOf<Table[Name]> } & {
  readonly [Name in Exclude<FlagName, NameWithDefault>]?: ValueOf<Table[Name]> | undefined;
};

export const defaultOptions = Object.fromEntries(
  allFlags.filter(([, flag]) => flag.default !== undefined).map(([name, flag]) => [name, flag.default]),
) as ServerOptions;

const countedInTicks = ['heartbeatMs', 'electionMinMs', 'electionMaxMs'] as const;

/**
 * Checks options that came from outside, whatever their types claim, and returns them.
 *
 * A heartbeat must be shorter than half the shortest election timeout, so that one lost message causes no election
 * (section 5.6 of the Raft paper: the broadcast time must be well below the election timeout).
 *
 * @throws {ConfigError} that names the flag, the value and what is allowed
 */
export function validateOptions(options: ServerOptions): ServerOptions {
  for (const [name, flag] of allFlags) {
    const complaint = complaintAbout(options[name], flag);
    if (complaint !== undefined) throw new ConfigError(`${spellingOf(name)} must be ${complaint}`);
  }
  for (const name of countedInTicks) {
    if (options[name] % options.tickMs !== 0) {
      throw new ConfigError(
        `${spellingOf(name)} must be a multiple of the tick (${spellingOf('tickMs')}, ${options.tickMs} ms), got ${options[name]}`,
      );
    }
  }
  if (options.heartbeatMs * 2 >= options.electionMinMs) {
    throw new ConfigError(
      `${spellingOf('heartbeatMs')} must be below half of ${spellingOf('electionMinMs')} (${options.electionMinMs}), ` +
        `got ${options.heartbeatMs}: lower the heartbeat interval or raise the election timeout`,
    );
  }
  if (options.electionMinMs > options.electionMaxMs) {
    throw new ConfigError(
      `${spellingOf('electionMinMs')} must not be above ${spellingOf('electionMaxMs')} (${options.electionMaxMs}), ` +
        `got ${options.electionMinMs}`,
    );
  }
  if (options.join && options.dataDir === undefined) {
    throw new ConfigError(
      `${spellingOf('join')} needs ${spellingOf('dataDir')}: only a data directory remembers its cluster`,
    );
  }
  if (options.grpcPort !== undefined && !options.etcd)
    throw new ConfigError(
      `${spellingOf('grpcPort')} needs ${spellingOf('etcd')}: only the etcd API uses gRPC`,
    );
  if (options.tlsOnly && options.tls === undefined)
    throw new ConfigError('--tls-only needs --tls DIR; surfstore certs makes its files');
  if (options.tlsOnly && options.allowPlain)
    throw new ConfigError('give --tls-only or --allow-plain, not both');
  if (options.inMemory && options.dataDir !== undefined)
    throw new ConfigError('give --data-dir or --in-memory, not both');
  const teamFlag = teamFlagOf(options);
  if (teamFlag !== undefined && options.dataDir === undefined && !options.inMemory)
    throw new ConfigError(
      `${teamFlag} needs --data-dir DIR, because a restart would otherwise lose all data; if that is intended, add --in-memory`,
    );
  return options;
}

/** The first flag that shows that this is not the server of the assignment, which is open and keeps nothing. */
export function teamFlagOf(options: ServerOptions): string | undefined {
  const names = ['dataDir', 'etcd', 'tokens', 'tls', 'blocks'] as const;
  const name = names.find((each) => (options[each] ?? false) !== false);
  return name && spellingOf(name);
}

/** Options whose values are capped instead of refused; see {@link withinBounds}. */
export const loweredOptions = ['rpcTimeoutMs', 'waitingCallsMax'] as const;

/**
 * Lowers excessive values instead of refusing them, because existing scripts may rely on the server starting: the upper
 * bound may depend on another flag, or may have been higher in an earlier release. A lost request must not cause an
 * election, so the RPC timeout stays below the shortest election timeout.
 *
 * @param options options that {@link validateOptions} has accepted
 */
export function withinBounds(options: ServerOptions): ServerOptions {
  const { electionMinMs, rpcTimeoutMs, waitingCallsMax } = options;
  return {
    ...options,
    rpcTimeoutMs: rpcTimeoutMs < electionMinMs ? rpcTimeoutMs : Math.floor((electionMinMs * 5) / 6),
    waitingCallsMax: Math.min(waitingCallsMax, SLOTS_MAX),
  };
}

/** The end of the sentence "--flag must be ..."; undefined for a value within the limits of its flag. */
function complaintAbout(value: ServerOptions[FlagName], flag: ServerFlag): string | undefined {
  if (value === undefined && flag.default === undefined) return undefined;
  switch (flag.kind) {
    case 'number': {
      const { min = 1, max = Number.MAX_SAFE_INTEGER } = flag;
      const isValid = typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max;
      return isValid ? undefined : `a whole number from ${min} to ${max}, got ${String(value)}`;
    }
    case 'choice':
      if (flag.choices.some((choice) => choice === value)) return undefined;
      return `one of ${flag.choices.join(', ')}, got ${JSON.stringify(value)}`;
    case 'text':
      return flag.complaint?.(String(value));
    case 'switch':
      return undefined;
  }
}
