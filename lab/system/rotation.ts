import { copyFileSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { ClientError, SurfStoreClient, type SurfStoreClientOptions } from '../../src/client/index.js';
import { readClusterFile } from '../../src/config/clusterFile.js';
import type { Prng } from '../sim/prng.js';
import { ClientHistory, type Figures } from '../cluster/clientHistory.js';
import { Cluster, LONG_TIMEOUT_MS } from '../cluster/cluster.js';
import { LoadRunner, type Operation } from '../cluster/loadRunner.js';
import { ClusterSecrets, newToken } from '../cluster/secrets.js';

/**
 * A client is replaced after this many calls: a connection that stays open would hide a certificate that nobody trusts.
 */
const CALLS_PER_CLIENT = 20;
const PAUSE_MS_MAX = 30;

interface RotationOptions {
  readonly servers: number;
  readonly clients: number;
  /** Whether each server has read its new files before the next one gets them. */
  readonly isOneAtATime: boolean;
  readonly prng: Prng;
  readonly main?: string | undefined;
}

/** One step of the operator, and the calls since the step before. */
export interface RotationStep {
  readonly step: string;
  readonly tookMs: number;
  readonly answered: number;
  readonly failed: number;
  readonly longestSilenceMs: number;
}

/**
 * Migrates a plain cluster to tokens and TLS under load, as the manual describes. Then rotates the certificate
 * authority, key, certificate and tokens without a restart.
 */
export class Rotation {
  private readonly history = new ClientHistory();
  private readonly secrets: ClusterSecrets;
  /** The clients' copy of ca.crt. */
  private readonly clientsCa: string;
  private credentials = { token: '', ca: '' };
  /** The credentials that each client currently uses. */
  private readonly inUse = new Map<number, object>();
  private readonly runner: LoadRunner;

  private constructor(
    private readonly cluster: Cluster,
    private readonly options: RotationOptions,
    private readonly report: (step: RotationStep) => void,
  ) {
    this.secrets = new ClusterSecrets(cluster);
    this.clientsCa = join(this.secrets.folder, 'clients.crt');
    this.runner = new LoadRunner(cluster, {
      clients: options.clients,
      prng: options.prng,
      pauseMsMax: PAUSE_MS_MAX,
      deadlineMs: LONG_TIMEOUT_MS,
      acknowledged: () => this.history.figures.acknowledged,
    });
  }

  /** @throws Error when the history is not linearizable, or an old secret still works at the end */
  static async run(options: RotationOptions, report: (step: RotationStep) => void): Promise<Figures> {
    const { servers, main } = options;
    const cluster = await Cluster.start(servers, { durable: true, main, startMs: LONG_TIMEOUT_MS });
    const rotation = new Rotation(cluster, options, report);
    rotation.runner.start((number, prng) => rotation.operationOf(number, prng));
    const [peer, writer] = [newToken(), newToken()];
    await rotation.enableTls(peer, writer);
    await rotation.replaceSecrets(peer, writer);
    await rotation.runner.end();
    rotation.runner.close();
    const verdict = rotation.history.checkLinearizability();
    if (!verdict.ok) throw new Error(`the history is not linearizable: ${JSON.stringify(verdict)}`);
    return rotation.history.figures;
  }

  private async enableTls(peer: string, writer: string): Promise<void> {
    const { cluster, secrets } = this;
    const tokens = [`peer ${peer}`, `write ${writer}`];
    await this.step('plain', () => secrets.certs());
    await this.step('restarts with --tls and --tokens', async () => {
      for (const id of cluster.ids) {
        secrets.copyTo(id, [...tokens, 'peer *']);
        await this.restart(id, false);
      }
      await this.giveClients(writer);
    });
    await this.step('restarts with --tls-only', async () => {
      for (const id of cluster.ids) {
        secrets.copyTo(id, tokens);
        await this.restart(id, true);
      }
    });
  }

  private async replaceSecrets(oldPeer: string, oldWriter: string): Promise<void> {
    const { secrets } = this;
    const [peer, writer, oldCa] = [newToken(), newToken(), join(secrets.folder, 'old.crt')];
    const [before, after] = [
      [`peer ${oldPeer}`, `write ${oldWriter}`],
      [`peer ${peer}`, `write ${writer}`],
    ];
    copyFileSync(secrets.ca, oldCa);
    await this.step('new authority and tokens accepted', async () => {
      await secrets.certs('--new-ca');
      await this.giveServers([...before, ...after]);
      await this.giveClients(writer);
    });
    await this.step('new key, certificate and tokens used', async () => {
      rmSync(join(secrets.tls, 'tls.key'));
      await secrets.certs('--renew');
      await this.giveServers([...after, ...before]);
    });
    await this.step('old authority and tokens dropped', async () => {
      await secrets.certs('--drop-old-ca');
      await this.giveServers(after);
      await this.giveClients(writer);
    });
    // The servers that were not restarted must trust the new authority to connect to it again.
    await this.step('the leader restarted', async () => {
      const { id } = await this.withClient({}, (client) => client.findLeader());
      await this.restart(id, true);
    });
    for (const old of [{ ca: oldCa }, { token: oldWriter }, { token: oldPeer }, { ca: '' }])
      for (const id of this.cluster.ids) {
        const outcome = await this.withClient(old, (client) => client.status(id)).catch(
          (error: unknown) => error,
        );
        if (!(outcome instanceof ClientError) || outcome.code !== 'denied')
          throw new Error(
            `server ${id} is still reached with an old ${Object.keys(old).join()}: ${String(outcome)}`,
          );
      }
  }

  private async step(step: string, action: () => Promise<unknown>): Promise<void> {
    const { figures } = this.history;
    const counts = (): [number, number] => [
      figures.acknowledged + figures.reads,
      figures.failed + figures.unknown,
    ];
    const [beganAt, [answeredBefore, failedBefore]] = [performance.now(), counts()];
    await action();
    const goal = figures.acknowledged + CALLS_PER_CLIENT * this.options.clients;
    await this.until(`writes go on after "${step}"`, () => figures.acknowledged >= goal);
    const [endedAt, [answered, failed]] = [performance.now(), counts()];
    this.report({
      step,
      tookMs: Math.round(endedAt - beganAt),
      answered: answered - answeredBefore,
      failed: failed - failedBefore,
      longestSilenceMs: Math.round(this.history.longestSilenceMs(beganAt, endedAt)),
    });
  }

  private async restart(id: number, isTlsOnly: boolean): Promise<void> {
    const { cluster, secrets } = this;
    cluster.process(id).signal('SIGTERM');
    await cluster.process(id).closed;
    await cluster.startServer(id, secrets.flagsOf(id, isTlsOnly));
    await this.withClient({}, async (client) => {
      const { commitIndex } = await client.status(id);
      await this.until(
        `server ${id} follows again`,
        async () => (await client.status(id)).commitIndex > commitIndex,
      );
    });
  }

  private async giveServers(tokens: readonly string[]): Promise<void> {
    const give = async (id: number): Promise<void> => {
      const program = this.cluster.process(id);
      const from = program.stderr.length;
      this.secrets.copyTo(id, tokens);
      const hasRead = (): boolean =>
        ['files of --tls have changed', 'file of tokens has changed'].every((line) =>
          program.stderr.includes(line, from),
        );
      await this.until(`server ${id} has read its new files`, hasRead);
    };
    if (this.options.isOneAtATime) for (const id of this.cluster.ids) await give(id);
    else await Promise.all(this.cluster.ids.map(give));
  }

  private async giveClients(token: string): Promise<void> {
    copyFileSync(this.secrets.ca, `${this.clientsCa}.new`);
    renameSync(`${this.clientsCa}.new`, this.clientsCa);
    this.credentials = { token, ca: this.clientsCa };
    await this.until('all clients have changed', () =>
      [...this.inUse.values()].every((one) => one === this.credentials),
    );
  }

  private until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    return this.runner.until(what, holds, 2 * LONG_TIMEOUT_MS);
  }

  private operationOf(number: number, prng: Prng): Operation {
    const name = `client ${number}`;
    const connect = (): SurfStoreClient => {
      this.inUse.set(number, this.credentials);
      return this.newClient({});
    };
    let client = connect();
    this.runner.own({ close: () => client.close() });
    return async (count) => {
      if (prng.chance(0.1)) await this.history.read(name, () => client.getFileInfoMap());
      else
        await this.history.update(name, name, '', (version, hashes) =>
          client.updateFile(name, version, hashes),
        );
      if (count % CALLS_PER_CLIENT !== 0) return;
      client.close();
      client = connect();
    };
  }

  private newClient(options: Partial<SurfStoreClientOptions>): SurfStoreClient {
    const { servers } = readClusterFile(this.cluster.configFile);
    return new SurfStoreClient({ servers, deadlineMs: LONG_TIMEOUT_MS, ...this.credentials, ...options });
  }

  private async withClient<T>(
    options: Partial<SurfStoreClientOptions>,
    action: (client: SurfStoreClient) => Promise<T>,
  ): Promise<T> {
    const client = this.newClient(options);
    try {
      return await action(client);
    } finally {
      client.close();
    }
  }
}
