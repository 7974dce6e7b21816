// Two Vault servers keep their secrets and their HA lock in the store, with TLS and a token that is limited to a prefix.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { LONG_TIMEOUT_MS, temporaryFolder } from '../cluster/cluster.js';
import { freePorts } from '../cluster/ports.js';
import { Program } from '../cluster/program.js';
import { newToken } from '../cluster/secrets.js';
import { timed } from '../cluster/waiting.js';
import { Store, whileRunning } from './store.js';

const PREFIX = '/vault/';
/** The time to live of the lock's lease, which is Vault's default. */
const LOCK_SECONDS = 15;
const SECRETS_PER_STEP = 10;
/** The statuses of `sys/health`. */
const HEALTH = { active: 200, standby: 429, uninitialized: 501, sealed: 503 };

interface Credentials {
  readonly keys: readonly string[];
  readonly root_token: string;
}

class Vault {
  private token = '';

  private constructor(
    readonly program: Program,
    private readonly url: string,
  ) {}

  static async start(store: Store, password: string): Promise<Vault> {
    const folder = temporaryFolder();
    const [address = '', clusterAddress = ''] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
    const configuration = {
      api_addr: `http://${address}`,
      cluster_addr: `https://${clusterAddress}`,
      disable_mlock: true,
      listener: { tcp: { address, cluster_address: clusterAddress, tls_disable: true } },
      storage: {
        etcd: {
          address: store.urls.join(),
          path: PREFIX,
          ha_enabled: 'true',
          lock_timeout: `${LOCK_SECONDS}s`,
          tls_ca_file: store.secrets.ca,
          username: 'vault',
          password,
        },
      },
    };
    writeFileSync(join(folder, 'vault.json'), JSON.stringify(configuration));
    // The user's variables would override the addresses. Without an address of D-Bus, Vault may start a daemon for it.
    const variables = [
      `PATH=${process.env['PATH'] ?? ''}`,
      `HOME=${folder}`,
      'DBUS_SESSION_BUS_ADDRESS=disabled:',
    ];
    const program = new Program(['env', '-i', ...variables, 'vault', 'server', '-config=vault.json'], {
      cwd: folder,
    });
    return new Vault(program, configuration.api_addr);
  }

  /** A POST if there is a body, and a GET otherwise. */
  async call<T>(path: string, body?: object): Promise<T> {
    const response = await this.send(path, body);
    const text = await response.text();
    assert.ok(response.ok, `${path} gave ${response.status}: ${text}`);
    return JSON.parse(text || '{}') as T;
  }

  async unseal({ keys: [key], root_token: token }: Credentials): Promise<void> {
    await this.becomes('sealed');
    await this.call('sys/unseal', { key });
    this.token = token;
  }

  becomes(state: keyof typeof HEALTH): Promise<void> {
    return whileRunning(this.program, `Vault is ${state}`, () =>
      this.send('sys/health').then(
        ({ status }) => status === HEALTH[state],
        () => false,
      ),
    );
  }

  private send(path: string, body?: object): Promise<Response> {
    return fetch(`${this.url}/v1/${path}`, {
      headers: { 'X-Vault-Token': this.token },
      signal: AbortSignal.timeout(LONG_TIMEOUT_MS),
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
  }
}

export async function checkVault(): Promise<void> {
  const password = newToken();
  const store = await Store.start({ durable: true, tokens: [`write:keys=${PREFIX} ${password}`] });
  const [first, second] = await startPair(store, password);
  const names: string[] = [];
  await writeAndReadAll(second, names);

  const lockKeys = (): Promise<string> =>
    store.etcdctl('get', `${PREFIX}core/lock`, '--prefix', '--keys-only');
  await whileRunning(
    second.program,
    'the standby waits for the lock',
    async () => (await lockKeys()).split(/\s+/).length === 2,
  );
  const before = await lockKeys();
  await store.cluster.kill(await store.leader());
  const { tookMs: writesMs } = await timed(() => writeAndReadAll(first, names));
  // An election extends a lease once. If Vault could not renew its lock, it would have lost it after this time.
  await sleep(2 * LOCK_SECONDS * 1_000);
  assert.equal(await lockKeys(), before);
  await Promise.all([first.becomes('active'), second.becomes('standby')]);
  console.log(
    `killing the store's leader causes no failover; the next calls took ${Math.round(writesMs)} ms`,
  );

  await first.program.kill();
  const { tookMs } = await timed(() => second.becomes('active'));
  assert.ok(tookMs < 2 * LOCK_SECONDS * 1_000, `the failover took ${tookMs} ms`);
  await writeAndReadAll(second, names);
  console.log(
    `the standby replaces a killed Vault after ${Math.round(tookMs / 1_000)} s, and has all ${names.length} secrets`,
  );
}

async function startPair(store: Store, password: string): Promise<[active: Vault, standby: Vault]> {
  const active = await Vault.start(store, password);
  await active.becomes('uninitialized');
  const credentials = await active.call<Credentials>('sys/init', { secret_shares: 1, secret_threshold: 1 });
  await active.unseal(credentials);
  await active.becomes('active');
  console.log(`Vault ${(await active.call<{ version: string }>('sys/health')).version}`);
  await active.call('sys/mounts/secret', { type: 'kv' });
  const standby = await Vault.start(store, password);
  await standby.unseal(credentials);
  await standby.becomes('standby');
  return [active, standby];
}

/** Adds some secrets to `names`, and then lists and reads all of them. */
async function writeAndReadAll(vault: Vault, names: string[]): Promise<void> {
  for (let left = SECRETS_PER_STEP; left > 0; left -= 1) {
    const name = `name${names.length}`;
    await vault.call(`secret/${name}`, { name });
    names.push(name);
  }
  const read = async (path: string): Promise<unknown> => (await vault.call<{ data: unknown }>(path)).data;
  assert.deepEqual(await read('secret?list=true'), { keys: names.toSorted() });
  for (const name of names) assert.deepEqual(await read(`secret/${name}`), { name });
}
