import { expect } from 'chai';
import { setTimeout as sleep } from 'node:timers/promises';
import { atEnd, Cluster, LONG_TIMEOUT_MS, slowElections } from '../cluster/cluster.js';
import { surfstore } from '../cluster/program.js';
import { startRelays, type Relays } from '../cluster/relays.js';
import { ClusterSecrets, newToken } from '../cluster/secrets.js';
import type { Prng } from '../sim/prng.js';
import { ResizeLoad, type LoadFigures } from './resizeLoad.js';

/** The numbers 0 to 5 are used. */
const SERVERS = 6;
/** Writes for each client after each step. */
const WRITES = 3;

interface ResizeOptions {
  readonly clients: number;
  readonly kills: boolean;
  readonly proxies: boolean;
  readonly prng: Prng;
  readonly main?: string | undefined;
}

/** One step of the operator, and the calls during that step. */
export interface ResizeStep {
  readonly step: string;
  readonly tookMs: number;
  readonly answered: number;
  readonly failed: number;
  readonly longestSilenceMs: number;
  readonly kills: number;
}

/** Changes the members of a cluster with TLS and tokens under load, by the procedures of the manual. */
export class Resize {
  private readonly ports: readonly number[];
  private readonly secrets: ClusterSecrets;
  private readonly tokens = { peer: newToken(), write: newToken() };
  /** The servers that should be running, of which the monkey may kill any. */
  private readonly up = new Set<number>();
  /** The monkey's kill and restart in progress. */
  private killing: Promise<unknown> = Promise.resolve();
  private kills = 0;
  private starts = 0;

  private constructor(
    private readonly cluster: Cluster,
    private readonly relays: Relays | undefined,
    private readonly options: ResizeOptions,
    private readonly report: (step: ResizeStep) => void,
  ) {
    this.ports = cluster.ports;
    this.secrets = new ClusterSecrets(cluster);
  }

  /** @throws Error when anything is lost or, without kills, when a call or a command fails */
  static async run(options: ResizeOptions, report: (step: ResizeStep) => void): Promise<LoadFigures> {
    const { main, proxies } = options;
    let relays: Relays | undefined;
    const routes = async (ports: readonly number[]) => (relays = await startRelays(ports)).route;
    const layout = {
      durable: true,
      main,
      startMs: LONG_TIMEOUT_MS,
      ...(proxies && { routes, isNamed: false }),
    };
    const cluster = await Cluster.prepare(SERVERS, [], layout);
    return new Resize(cluster, relays, options, report).play();
  }

  private async play(): Promise<LoadFigures> {
    const { cluster, secrets, options } = this;
    cluster.list(this.ports.slice(0, 1));
    await secrets.certs();
    await this.start(0, false);
    const load = await ResizeLoad.start(cluster, { ...options, token: this.tokens.write, ca: secrets.ca });
    await this.step(load, 'one server', () => Promise.resolve());
    const stopMonkey = options.kills ? this.startMonkey() : undefined;
    await this.step(load, 'add 1 and 2', () => this.add(1, 2));
    await this.step(load, 'add 3 and 4', () => this.add(3, 4));
    await this.step(load, 'remove 3', () => this.remove(3));
    await this.step(load, 'remove 4', () => this.remove(4));
    await this.step(load, 'replace 0: add 5', () => this.add(5));
    await this.step(load, 'replace 0: remove 0', () => this.remove(0));
    await this.step(load, 'replace 1: a new machine, move', () => this.replace(1, true));
    await this.step(load, 'replace 2: a new disk', () => this.replace(2, false));
    await stopMonkey?.();
    const figures = await load.verify(!options.kills);
    await this.command('blocks', 'verify', cluster.configFile);
    expect(cluster.programs.length - this.kills, 'the number of starts').to.equal(this.starts);
    expect(cluster.running).to.deep.equal([1, 2, 5]);
    return figures;
  }

  private async add(...ids: readonly number[]): Promise<void> {
    const { cluster } = this;
    cluster.list([...cluster.ports, ...ids.map((id) => this.ports[id] ?? 0)]);
    await this.secrets.certs('--renew');
    await Promise.all(ids.map((id) => this.start(id)));
    await this.command('member', 'add', cluster.configFile, ...ids.map(String));
  }

  private async remove(id: number): Promise<void> {
    await this.command('member', 'remove', this.cluster.configFile, String(id));
    await this.stop(id);
  }

  /** The server dies with its disk, and another one takes its number. */
  private async replace(id: number, isMoved: boolean): Promise<void> {
    const { cluster } = this;
    await this.stop(id);
    cluster.wipe(id);
    if (isMoved) await this.moveAddress(id);
    await this.start(id);
    if (isMoved) await this.command('member', 'move', cluster.configFile, String(id));
    await this.command('health', cluster.configFile, '--wait', '3m');
  }

  /** The operator changes the server's line in the cluster file, and the target of its proxies. */
  private async moveAddress(id: number): Promise<void> {
    const { cluster, relays } = this;
    await cluster.givePort(id);
    if (relays === undefined) return;
    for (const from of this.ports.keys()) if (from !== id) relays.between(from, id).target = cluster.port(id);
  }

  private async start(id: number, joins = true): Promise<void> {
    this.secrets.copyTo(id, [`peer ${this.tokens.peer}`, `write ${this.tokens.write}`]);
    await this.launch(id, joins);
    this.starts += 1;
    this.up.add(id);
  }

  private async launch(id: number, joins: boolean): Promise<void> {
    const flags = [...slowElections, ...this.secrets.flagsOf(id), '--snapshot-entries', '1000'];
    await this.cluster.startServer(id, joins ? [...flags, '--join'] : flags);
  }

  private async stop(id: number): Promise<void> {
    this.up.delete(id);
    await this.killing;
    await this.cluster.kill(id);
  }

  /** Runs a command of the operator. While servers are being killed, the operator repeats a command that fails. */
  private async command(...args: readonly string[]): Promise<void> {
    const env = { SURFSTORE_TOKEN: this.tokens.peer, SURFSTORE_CA: this.secrets.ca };
    for (let triesLeft = this.options.kills ? 10 : 1; ; triesLeft -= 1) {
      const program = surfstore(args, { env, main: this.options.main });
      if ((await program.closed) === 0) return;
      if (triesLeft === 1)
        throw new Error(`${args.slice(0, 2).join(' ')} failed: ${program.stdout}${program.stderr}`);
    }
  }

  /** Kills one server after another, and restarts each. Returns a function that ends this. */
  private startMonkey(): () => Promise<void> {
    const prng = this.options.prng.fork(-1);
    const ending = new AbortController();
    atEnd(() => ending.abort());
    const monkey = (async (): Promise<void> => {
      while (!ending.signal.aborted) {
        const id = prng.pick([...this.up]);
        this.kills += 1;
        await (this.killing = this.cluster.kill(id).then(() => this.launch(id, true)));
        await sleep(prng.between(500, 8_000));
      }
    })();
    // A failure is reported when the monkey is stopped, or by the next command.
    monkey.catch(() => undefined);
    return () => (ending.abort(), monkey);
  }

  private async step(
    { history, runner }: ResizeLoad,
    step: string,
    action: () => Promise<void>,
  ): Promise<void> {
    const { figures } = history;
    const counts = (): [number, number, number] => [
      figures.acknowledged + figures.reads,
      figures.failed + figures.unknown,
      this.kills,
    ];
    const [beganAt, before] = [performance.now(), counts()];
    await action();
    await runner.progress(WRITES * this.options.clients, 2 * LONG_TIMEOUT_MS);
    const [endedAt, after] = [performance.now(), counts()];
    this.report({
      step,
      tookMs: Math.round(endedAt - beganAt),
      answered: after[0] - before[0],
      failed: after[1] - before[1],
      longestSilenceMs: Math.round(history.longestSilenceMs(beganAt, endedAt)),
      kills: after[2] - before[2],
    });
  }
}
