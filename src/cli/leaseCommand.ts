import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, InvalidArgumentError } from 'commander';
import type { LeaseInfo, MetadataClient } from '../client/index.js';
import { RENEWAL_SHARE } from '../client/keepAlive.js';
import { isLeaseId } from '../protocol/history.js';
import { counted } from '../util/format.js';
import { pushAll } from '../util/arrays.js';
import {
  addOutputFlags,
  clientCommand,
  parseTimeToLive,
  print,
  printJsonLines,
  terminalText,
} from './command.js';
import { withMetadataClient } from './revisionCommands.js';
import { table } from './table.js';

interface Flags {
  readonly timeout: number;
  readonly once?: boolean;
  readonly output?: 'table' | 'json';
}

export function leaseCommand(program: Command): void {
  const lease = program.command('lease').description('manage leases, whose keys expire together');
  clientCommand(lease, 'grant', 'create a lease, and print its id for kv set --lease')
    .argument('<ttl>', 'its time to live, from 1s to 24h', parseTimeToLive)
    .action((config: string, ttlMs: number, { timeout }: Flags) =>
      withMetadataClient(config, timeout, async (client) => print((await client.grantLease(ttlMs)).id)),
    );
  clientCommand(lease, 'keep-alive', 'renew a lease until stopped; exits with 1 if the lease has ended')
    .argument('<id>', 'id of the lease', parseLeaseId)
    .option('--once', 'renew the lease once, and exit')
    .action((config: string, id: string, { timeout, once }: Flags) =>
      withMetadataClient(config, timeout, async (client) => {
        const { ttl_ms: ttlMs } = await client.renewLease(id);
        print(`renewed lease ${id} for ${ttlMs / 1_000}s`);
        while (once !== true) {
          await sleep(ttlMs * RENEWAL_SHARE);
          // A lease outlasts an outage of the cluster, so only the servers can tell that it has ended.
          await client.renewLease(id, { deadlineMs: Number.POSITIVE_INFINITY });
        }
      }),
    );
  clientCommand(lease, 'revoke', 'end a lease, and delete its keys')
    .argument('<id>', 'id of the lease', parseLeaseId)
    .action((config: string, id: string, { timeout }: Flags) =>
      withMetadataClient(config, timeout, async (client) =>
        print(`deleted ${counted(await client.revokeLease(id), 'key')}`),
      ),
    );
  addOutputFlags(clientCommand(lease, 'list', 'list the leases, or one lease with its keys'))
    .argument('[id]', 'id of a lease', parseLeaseId)
    .action((config: string, id: string | undefined, { timeout, output }: Flags) =>
      withMetadataClient(config, timeout, async (client) => {
        const leases = await listLeases(client, id);
        if (output === 'json') await printJsonLines(leases);
        else if (leases.length > 0) print(table(['ID', 'TTL', 'LEFT', 'KEYS'], leases.map(leaseRow)));
      }),
    );
}

export function parseLeaseId(text: string): string {
  if (isLeaseId(text)) return text;
  throw new InvalidArgumentError('Write the id that lease grant has printed.');
}

async function listLeases(client: MetadataClient, id: string | undefined): Promise<LeaseInfo[]> {
  const all: LeaseInfo[] = [];
  for (;;) {
    const { leases, more } = await client.getLeases({ id, after: all.at(-1)?.id });
    pushAll(all, leases);
    if (!more) return all;
  }
}

function leaseRow({ id, ttl_ms: ttlMs, left_ms: leftMs, key_count: count, keys }: LeaseInfo): string[] {
  const names = keys?.map((key) => terminalText(key)).join('\n');
  return [id, `${ttlMs / 1_000}s`, `${Math.floor(leftMs / 1_000)}s`, names ?? String(count)];
}
