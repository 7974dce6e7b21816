// Patroni manages two PostgreSQL servers through the JSON gateway, with TLS and a token that is limited to its prefix.
import assert from 'node:assert/strict';
import { copyFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { atEnd, temporaryFolder } from '../cluster/cluster.js';
import { freePorts } from '../cluster/ports.js';
import { Program } from '../cluster/program.js';
import { newToken } from '../cluster/secrets.js';
import { timed } from '../cluster/waiting.js';
import { run, Store, whileRunning } from './store.js';

const PREFIX = '/service/demo/';
const TIMING = { ttl: 20, loop_wait: 2, retry_timeout: 9 };
/** A failover that a fault has caused would have happened after this time. */
const FAILOVER_MS = (TIMING.ttl + 2 * TIMING.loop_wait) * 1_000;
const POLL_MS = 500;
const POSTGRES = '/usr/lib/postgresql';

/** A Patroni process and its PostgreSQL server. */
class Database {
  private isKilled = false;

  private constructor(
    readonly patroni: Program,
    private readonly folder: string,
    private readonly port: number,
  ) {
    atEnd(() => this.kill());
  }

  static async start(name: string, store: Store, token: string): Promise<Database> {
    const folder = temporaryFolder();
    const [port = 0, apiPort = 0] = await freePorts(2);
    const at = (each: number): object => ({
      listen: `127.0.0.1:${each}`,
      connect_address: `127.0.0.1:${each}`,
    });
    const cacert = join(folder, 'ca.crt');
    copyFileSync(store.secrets.ca, cacert);
    const configuration = {
      scope: 'demo',
      name,
      restapi: at(apiPort),
      etcd3: {
        hosts: store.cluster.addresses,
        protocol: 'https',
        cacert,
        username: 'patroni',
        password: token,
      },
      bootstrap: { dcs: TIMING, initdb: ['no-sync', { locale: 'C' }] },
      watchdog: { mode: 'off' },
      postgresql: {
        ...at(port),
        bin_dir: binaries(),
        data_dir: join(folder, 'data'),
        pgpass: join(folder, 'pgpass'),
        authentication: {
          superuser: { username: 'postgres', password: token },
          replication: { username: 'replicator', password: token },
        },
        parameters: { unix_socket_directories: folder, dynamic_shared_memory_type: 'mmap' },
        pg_hba: ['local all all trust', 'host all,replication all 127.0.0.1/32 scram-sha-256'],
        basebackup: ['no-sync', { checkpoint: 'fast' }],
      },
    };
    writeFileSync(join(folder, 'patroni.yml'), JSON.stringify(configuration));
    // PostgreSQL refuses to run as root.
    const isRoot = process.getuid?.() === 0;
    if (isRoot) await run('chown', '-R', 'postgres:', folder);
    const user = isRoot ? ['setpriv', '--reuid=postgres', '--regid=postgres', '--clear-groups'] : [];
    const patroni = new Program([...user, 'patroni', 'patroni.yml'], { cwd: folder, env: { HOME: folder } });
    return new Database(patroni, folder, port);
  }

  sql(query: string): Promise<string> {
    return run(
      join(binaries(), 'psql'),
      '-h',
      this.folder,
      '-p',
      String(this.port),
      '-U',
      'postgres',
      '-XAtc',
      query,
    );
  }

  waitFor(query: string, result: string): Promise<void> {
    return whileRunning(this.patroni, `${query} returns ${result}`, async () => {
      await sleep(POLL_MS);
      return (await this.sql(query).catch(() => undefined)) === result;
    });
  }

  /** Each promotion begins a new timeline. The query fails on a standby. */
  async timeline(): Promise<number> {
    return parseInt(await this.sql('select left(pg_walfile_name(pg_current_wal_lsn()), 8)'), 16);
  }

  /** Patroni detaches PostgreSQL from its process group. SIGQUIT ends PostgreSQL without a checkpoint. */
  kill(): void {
    if (this.isKilled) return;
    this.isKilled = true;
    this.patroni.killNow();
    const file = join(this.folder, 'data', 'postmaster.pid');
    const pid = existsSync(file) ? parseInt(readFileSync(file, 'utf8')) : NaN;
    if (existsSync(`/proc/${pid}`)) process.kill(pid, 'SIGQUIT');
  }
}

function binaries(): string {
  return join(POSTGRES, String(Math.max(...readdirSync(POSTGRES).map(Number))), 'bin');
}

export async function checkPatroni(): Promise<void> {
  console.log(
    `${await run('patroni', '--version')}, ${await run(join(binaries(), 'postgres'), '--version')}`,
  );
  const token = newToken();
  const store = await Store.start({ durable: true, tokens: [`write:keys=${PREFIX} ${token} patroni`] });
  const primary = await Database.start('first', store, token);
  let standby: Database | undefined;
  try {
    await whileRunning(primary.patroni, 'the bootstrap', () =>
      primary.patroni.stderr.includes('initialized a new cluster'),
    );
    standby = await Database.start('second', store, token);
    await primary.sql('create table rows as select 1 as n');
    await standby.waitFor('select count(*) from rows', '1');
    // PostgreSQL answers before Patroni has finished the bootstrap, during which Patroni may not apply new settings.
    const { patroni } = standby;
    await whileRunning(patroni, 'the standby follows', () => patroni.stderr.includes('following a leader'));
    await faultsOfStore(store, primary, standby);
    await killedPrimary(store, primary, standby);
  } finally {
    // PostgreSQL holds the output pipes of Patroni, for which `stopEverything` waits.
    primary.kill();
    standby?.kill();
  }
}

async function faultsOfStore(store: Store, primary: Database, standby: Database): Promise<void> {
  const identity = async (): Promise<unknown> => ({
    key: (JSON.parse(await store.etcdctl('get', `${PREFIX}leader`, '-w', 'json')) as { kvs: unknown }).kvs,
    startedAt: await primary.sql('select pg_postmaster_start_time()'),
  });
  let megabytes = 10;
  // Patroni learns of a new configuration through its watch.
  const expectFreshViews = async (after: string): Promise<void> => {
    const size = `${megabytes++}MB`;
    await store.put(
      `${PREFIX}config`,
      JSON.stringify({ ...TIMING, postgresql: { parameters: { work_mem: size } } }),
    );
    const { tookMs } = await timed(() =>
      Promise.all([primary, standby].map((each) => each.waitFor('show work_mem', size))),
    );
    assert.ok(tookMs < TIMING.ttl * 1_000, `a view was stale for ${tookMs} ms after ${after}`);
    console.log(`after ${after}, both servers apply a new setting within ${Math.round(tookMs)} ms`);
  };
  const before = await identity();
  // Every server is killed once, so each Patroni loses its connection, and there is at least one election.
  for (const id of store.cluster.ids) {
    const role = id === (await store.leader()) ? 'the leader' : 'a follower';
    await store.cluster.kill(id);
    await expectFreshViews(`killing ${role}`);
    await store.startServer(id);
  }
  await store.compact();
  await expectFreshViews('a compaction');
  await sleep(FAILOVER_MS);
  assert.deepEqual(await identity(), before);
  assert.equal(await primary.timeline(), 1);
  assert.equal(await standby.sql('select pg_is_in_recovery()'), 't');
  console.log('no failover: the leader key and the primary are unchanged');
}

async function killedPrimary(store: Store, primary: Database, standby: Database): Promise<void> {
  const from = `--rev=${await store.put('marker', '')}`;
  const watcher = new Program([
    ...store.etcdctlCommand(await store.follower()),
    'watch',
    `${PREFIX}leader`,
    from,
  ]);
  primary.kill();
  const { tookMs } = await timed(() => standby.waitFor('select pg_is_in_recovery()', 'f'));
  await standby.sql('insert into rows values (2)');
  await sleep(FAILOVER_MS);
  assert.equal(await standby.sql('select count(*) from rows'), '2');
  assert.equal(await standby.timeline(), 2);
  assert.equal(watcher.stdout, `DELETE\n${PREFIX}leader\n\nPUT\n${PREFIX}leader\nsecond\n`);
  console.log(`killing the primary causes exactly one failover, after ${Math.round(tookMs / 1_000)} s`);
}
