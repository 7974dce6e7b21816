import { expect } from 'chai';
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { HttpClient, HttpError } from '../../src/wire/http/client.js';
import { questionTo, requestWithIdleTimeout } from '../../src/wire/http/idleTimeoutRequest.js';
import { FakeS3 } from '../support/fakeS3.js';
import { Scrape } from '../server/metrics/scrape.js';
import { removeFolders, TestFolder } from '../server/listener/tls/folders.js';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  quickElections,
  stopEverything,
} from '../../lab/cluster/cluster.js';
import { health } from '../support/health.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { ClusterSecrets, newToken } from '../../lab/cluster/secrets.js';
import { until } from '../../lab/cluster/waiting.js';

/** The commands and pages of a cluster, with the credentials in this environment. */
class Operator {
  constructor(
    private readonly cluster: Cluster,
    private readonly env: Readonly<Record<string, string>> = {},
  ) {}

  async page(id: number, path: string): Promise<string> {
    const { SURFSTORE_CA: ca, SURFSTORE_TOKEN: token } = this.env;
    const credentials = { token: () => token, ca: ca === undefined ? ca : () => readFileSync(ca, 'utf8') };
    const question = questionTo({ host: 'localhost', port: this.cluster.port(id) }, path);
    const client = new HttpClient({ keepAlive: false, credentials });
    const answer = await requestWithIdleTimeout(client, question, { silenceMs: LONG_TIMEOUT_MS });
    if (answer instanceof HttpError) throw answer;
    return `${answer.status}\n${answer.body.toString()}`;
  }

  async gauge(id: number, name: string): Promise<number | undefined> {
    return new Scrape((await this.page(id, '/metrics')).slice('200\n'.length)).values.get(
      `surfstore_${name}`,
    );
  }

  async expectHealthy(): Promise<string> {
    const { status, text } = await health(
      this.cluster.configFile,
      ['--wait', `${LONG_TIMEOUT_MS}ms`],
      this.env,
    );
    expect(status, text).to.equal(0);
    return text;
  }

  /** What one run of `health` prints, which must not find the cluster healthy. */
  async expectDegraded(file = this.cluster.configFile): Promise<string> {
    const { status, text } = await health(file, [], this.env);
    expect(status, text).to.equal(1);
    return text;
  }
}

describe('the restart check of surfstore health', function () {
  this.timeout(4 * LONG_TIMEOUT_MS);
  after(stopEverything);
  after(removeFolders);

  describe('in a durable cluster with tokens and TLS', () => {
    const token = newToken();
    const lines = [`peer ${newToken()}`, `operate ${token}`];
    let cluster: Cluster;
    let secrets: ClusterSecrets;
    let operator: Operator;
    let leader: number;
    let follower: number;
    const pathOf = (id: number, ...names: string[]): string => join(secrets.folder, `server${id}`, ...names);

    before(async () => {
      cluster = await Cluster.prepare(3, [], { durable: true });
      secrets = new ClusterSecrets(cluster);
      await secrets.certs();
      for (const id of cluster.ids) secrets.copyTo(id, lines);
      await Promise.all(
        cluster.ids.map((id) => cluster.startServer(id, [...secrets.flagsOf(id), ...slowElections])),
      );
      operator = new Operator(cluster, { SURFSTORE_TOKEN: token, SURFSTORE_CA: secrets.ca });
      leader = Number(/server (\d) leads/.exec(await operator.expectHealthy())?.[1]);
      follower = (leader + 1) % 3;
    });

    it('finds tokens, TLS files and a cluster file that a start would refuse', async () => {
      const file = cluster.configFile;
      const text = readFileSync(cluster.configFile, 'utf8');
      const own = join(secrets.folder, 'cluster.txt');
      writeFileSync(own, text);
      secrets.copyTo(0, [...lines, `wirte ${newToken()}`]);
      rmSync(pathOf(1, 'tls', 'tls.key'));
      writeFileSync(file, text.replace('M: 3', 'M: 2'));
      expect(await operator.expectDegraded(own))
        .to.match(/server 0 cannot be restarted safely: the tokens in use are not those on disk: .*:3: /)
        .and.match(/server 1 cannot be restarted safely: the TLS files .*tls.key: there is no such file/)
        .and.match(/server 2 cannot be restarted safely: its cluster file does not list server 2/);
      expect(await operator.gauge(0, 'server_restart_problems')).to.equal(2);

      for (const id of cluster.ids) secrets.copyTo(id, lines);
      const [port = 0] = await freePorts(1);
      writeFileSync(file, text.replace(`:${cluster.port(2)}`, `:${port}`));
      expect(await operator.expectDegraded(own)).to.include(
        `server 0 cannot call server 2 over a new connection: the cluster file on disk names localhost:${port}`,
      );
      writeFileSync(file, text);
      await operator.expectHealthy();
      expect(await operator.gauge(0, 'server_restart_problems')).to.equal(0);
    });

    it('finds data directories that were removed, replaced by a copy, or corrupted', async () => {
      const moved = (id: number): string => `${cluster.dataDir(id)}.moved`;
      for (const id of [0, 1]) renameSync(cluster.dataDir(id), moved(id));
      cpSync(moved(1), cluster.dataDir(1), { recursive: true, filter: (path) => !path.includes('lock-') });
      const flipByte = (): void => {
        const log = join(cluster.dataDir(2), 'log-0000000001');
        writeFileSync(
          log,
          readFileSync(log)
            .subarray(0, 32)
            .map((byte, at) => (at === 31 ? ~byte : byte)),
          { flag: 'r+' },
        );
      };
      flipByte();
      const blocks = join(cluster.dataDir(2), 'blocks');
      rmSync(blocks, { recursive: true });
      expect(await operator.expectDegraded())
        .to.match(/server 0 cannot be restarted safely: .* are no longer in/)
        .and.match(/server 1 cannot be restarted safely: .* are no longer in/)
        .and.match(/server 2 cannot be restarted safely: .* is damaged/)
        .and.match(/server 2 cannot use its block store: .*ENOENT/);
      flipByte();
      mkdirSync(blocks);
      rmSync(cluster.dataDir(1), { recursive: true });
      for (const id of [0, 1]) renameSync(moved(id), cluster.dataDir(id));
      expect(
        (await health(cluster.configFile, [], { SURFSTORE_TOKEN: token, SURFSTORE_CA: secrets.ca })).text,
      ).not.to.include('restarted');
    });

    it('finds a follower whose new connections fail, which is then not ready until they work again', async () => {
      // A consistent set of files, which the other servers and the operator trust as well.
      const other = await TestFolder.filled();
      const both = readFileSync(secrets.ca, 'utf8') + other.text('ca');
      writeFileSync(secrets.ca, both);
      for (const id of cluster.ids) secrets.copyTo(id, lines);
      cpSync(other.path, pathOf(follower, 'tls'), { recursive: true });
      expect(await operator.expectDegraded()).to.include(
        `server ${follower} cannot call server ${leader} over a new connection: its certificate is not trusted`,
      );
      expect(await operator.page(follower, '/readyz')).to.match(/^503\nno leader: this server cannot call/);
      expect(cluster.process(follower).stderr).to.include("a peer's certificate is not trusted");
      secrets.copyTo(follower, lines);
      await operator.expectHealthy();
      expect(await operator.page(follower, '/readyz')).to.match(/^200/);
    });
  });

  it('finds an object store that refuses everything, or only writes', async () => {
    const store = await FakeS3.start();
    try {
      store.faultOf = () => ({ status: 403, code: 'AccessDenied' });
      const { cluster } = await Cluster.startWithLeader(1, {
        flags: ['--blocks', `s3://bucket/?endpoint=${store.endpoint}`],
        env: { AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret' },
      });
      const operator = new Operator(cluster);
      await until(
        'the gauge shows it',
        async () => (await operator.gauge(0, 'block_store_failing')) === 1,
        LONG_TIMEOUT_MS,
      );
      store.faultOf = () => undefined;
      expect((await health(cluster.configFile)).text).not.to.include('block store');
      expect([...store.objects.keys()].filter((name) => !name.startsWith('clusters/'))).to.deep.equal([]);
      store.faultOf = ({ kind }) => (kind === 'PUT' ? { status: 403, code: 'AccessDenied' } : undefined);
      expect(await operator.expectDegraded()).to.match(
        /server 0 cannot use its block store: .* 403 AccessDenied/,
      );
      expect(cluster.stderr).to.include('blocks can be neither stored nor read').and.include('works again');
    } finally {
      await store.close();
    }
  });

  it('counts a lost leader on a server that has restarted since', async () => {
    const { cluster, leader } = await Cluster.startWithLeader(3, {
      flags: quickElections,
    });
    await cluster.heal(LONG_TIMEOUT_MS);
    await cluster.kill(leader);
    await cluster.leader(LONG_TIMEOUT_MS);
    await cluster.restart(leader);
    const lost = (): Promise<number | undefined> =>
      new Operator(cluster).gauge(leader, 'server_recent_leaders_lost');
    await until('the restarted server knows of its loss', async () => ((await lost()) ?? 0) > 0, 20_000);
  });
});
