import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, InvalidArgumentError } from 'commander';
import { isLeaseNotFound, type LeaseInfo, type Client } from '../../client/index.js';
import { RENEWAL_SHARE } from '../../client/api/keepAlive.js';
import { isLeaseId } from '../../protocol/history.js';
import { messageOf } from '../../util/errors.js';
import { counted } from '../../util/format.js';
import { pushAll } from '../../util/arrays.js';
import {
  addOutputFlags,
  clientCommand,
  CommandError,
  parseTimeToLive,
  print,
  printJsonLines,
  terminalText,
  writeCommand,
  type ClientFlags,
  withClient,
} from '../shared/command.js';
import { table } from '../shared/table.js';

interface Flags {
  readonly timeout: number;
  readonly once?: boolean;
  readonly output?: 'table' | 'json';
}

/** A lease id from the command line. */
export interface GivenLease {
  /** In decimal, as the calls take it. */
  readonly id: string;
  readonly text: string;
}

const ID_HELP = 'id of the lease: decimal, or hexadecimal as etcdctl prints it';

export function leaseCommand(program: Command): void {
  const lease = program.command('lease').description('manage leases, whose keys expire together');
  clientCommand(lease, 'grant', 'create a lease, and print its id for kv set --lease')
    .argument('<ttl>', 'its time to live, from 1s to 24h', parseTimeToLive)
    .action((config: string, ttlMs: number, { timeout }: Flags) =>
      withClient(config, { timeout }, async ({ client }) =>
        print((await client.records.grantLease(ttlMs)).id),
      ),
    );
  clientCommand(lease, 'keep-alive', 'renew a lease until stopped; exits with 1 if the lease has ended')
    .argument('<id>', ID_HELP, parseLeaseId)
    .option('--once', 'renew the lease once, and exit')
    .action((config: string, given: GivenLease, { timeout, once }: Flags) =>
      withClient(config, { timeout }, async ({ client }) => {
        const { id, text } = given;
        const { ttl_ms: ttlMs } = await withLeaseHint(given, client.call('renewLease', { id }));
        print(`renewed lease ${text} for ${ttlMs / 1_000}s`);
        while (once !== true) {
          await sleep(ttlMs * RENEWAL_SHARE);
          // A lease outlasts an outage of the cluster, so only the servers can tell that it has ended.
          await client.call('renewLease', { id }, { deadlineMs: Number.POSITIVE_INFINITY });
        }
      }),
    );
  writeCommand(lease, 'revoke', 'end a lease, and delete its keys')
    .argument('<id>', ID_HELP, parseLeaseId)
    .action((config: string, given: GivenLease, flags: ClientFlags) =>
      withClient(config, flags, async ({ client }) =>
        print(`deleted ${counted(await withLeaseHint(given, client.records.revokeLease(given.id)), 'key')}`),
      ),
    );
  addOutputFlags(clientCommand(lease, 'list', 'list the leases, or one lease with its keys'))
    .argument('[id]', ID_HELP, parseLeaseId)
    .action((config: string, given: GivenLease | undefined, { timeout, output }: Flags) =>
      withClient(config, { timeout }, async ({ client }) => {
        const leases = await withLeaseHint(given, listLeases(client, given?.id));
        if (output === 'json') await printJsonLines(leases);
        else if (leases.length > 0) print(table(['ID', 'TTL', 'LEFT', 'KEYS'], leases.map(leaseRow)));
      }),
    );
}

/** Text that is a decimal id is never read as hexadecimal, although etcdctl may have printed it. */
export function parseLeaseId(text: string): GivenLease {
  const id = isLeaseId(text) ? text : fromHexadecimal(text);
  if (id !== undefined) return { id, text };
  throw new InvalidArgumentError('Write the id that lease grant or etcdctl has printed.');
}

/** etcdctl pads an id to 16 digits. A shorter number with a leading zero may be meant as decimal, and is refused. */
function fromHexadecimal(text: string): string | undefined {
  const digits = /^(?:0x|(?=.*[a-f])|(?=.{16}$))([\da-f]{1,16})$/i.exec(text)?.[1];
  const id = digits && String(BigInt(`0x${digits}`));
  return isLeaseId(id) ? id : undefined;
}

/** If the call does not find a lease whose decimal id may be one of etcdctl's, its error says how to write that. */
export async function withLeaseHint<T>(given: GivenLease | undefined, call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (
      given === undefined ||
      given.id !== given.text ||
      !isLeaseNotFound(error) ||
      fromHexadecimal(given.text) === undefined
    )
      throw error;
    throw new CommandError(`${messageOf(error)}; if etcdctl has printed this id, write 0x${given.text}`);
  }
}

async function listLeases(client: Client, id: string | undefined): Promise<LeaseInfo[]> {
  const all: LeaseInfo[] = [];
  for (;;) {
    const { leases, more } = await client.call('getLeases', { id, after: all.at(-1)?.id });
    pushAll(all, leases);
    if (!more) return all;
  }
}

function leaseRow({ id, ttl_ms: ttlMs, left_ms: leftMs, key_count: count, keys }: LeaseInfo): string[] {
  const names = keys?.map((key) => terminalText(key)).join('\n');
  return [id, `${ttlMs / 1_000}s`, `${Math.floor(leftMs / 1_000)}s`, names ?? String(count)];
}
