import { dashboardFolder } from '../../config/builtFiles.js';
import type { Principal } from '../../config/tokensFile.js';
import type { ChaosHooks } from '../replica/chaosHooks.js';
import type { Route } from '../api/apis.js';
import { sendJson, queryOf, answerFailure } from '../api/http/jsonCall.js';
import type { HttpCall } from '../../wire/http/httpCall.js';
import type { RaftNode } from '../../driver/raftNode.js';
import type { StatusSource } from '../replica/statusSource.js';
import type { BrowseService } from '../service/browseService.js';
import { requireLevel } from '../service/permissions.js';
import { ChaosRuns } from './chaosRuns.js';
import { Collector } from './collector.js';
import type { ElectionLog } from '../../health/electionLog.js';
import { DataRoutes } from './dataRoutes.js';
import { FaultActions } from './faultActions.js';
import { logFor, LogTails, shownLog } from './logTails.js';
import { OwnSample, type ReadingsSource } from './ownSample.js';
import { PageFiles, replayHeaders, reportHeaders } from './pageFiles.js';
import { Recorder } from './recorder.js';
import type { DashboardCalls } from '../peers/dashboardCalls.js';
import {
  faultActions,
  type AlertConditions,
  type DiskSample,
  type FailedCall,
  type FaultAction,
  type ServerSample,
} from '../../protocol/sample.js';
import { Viewers } from './viewers.js';

const ROOT = '/ui/';
/** The paths under `/ui/` that are neither static files nor routes of the data browser. */
const parts: ReadonlySet<string> = new Set(['events', 'logs', 'chaos', 'chaos.html', 'replay.html']);
const CHAOS_SECONDS_MAX = 600;
const NO_HOOKS = 'This server runs with --no-chaos-hooks: nothing can be crashed or cut off from here.';

interface DashboardOptions {
  readonly browser: BrowseService;
  readonly clusterName?: string | undefined;
  readonly source: StatusSource;
  readonly node: Pick<
    RaftNode<unknown>,
    'crash' | 'restore' | 'makeUnreachableFrom' | 'status' | 'logTail' | 'lastApplied'
  >;
  readonly metrics: ReadingsSource;
  readonly elections: ElectionLog;
  readonly leaderlessCalls: () => number;
  /** Undefined when the server has no data directory. */
  readonly disk?: (() => DiskSample) | undefined;
  readonly chaosHooks: boolean;
  readonly concerns: () => AlertConditions;
  /** Brings `concerns` up to date, and probes the peers. */
  readonly checkRestart?: () => Promise<readonly FailedCall[]>;
  /** @default the node's own hooks */
  readonly hooks?: ChaosHooks;
  /** The path of the chaos monkey program. */
  readonly monkey: string;
  /** Extracts a request's token for the chaos monkey, which gets only the permissions of the user who starts it. */
  readonly tokenIn?: ((headers: HttpCall['request']['headers']) => string | undefined) | undefined;
  /** The CA certificate that the monkey trusts; undefined without TLS. */
  readonly caFile?: string | undefined;
  readonly peers: DashboardCalls;
  /** Receives errors that are not shown to viewers. */
  readonly failed: (error: unknown) => void;
  /** The folder of the built page. @default next to the program */
  readonly page?: URL;
}

/**
 * The dashboard at `/ui/` and its endpoints: a stream of samples at `events`, the reads of the data browser, the `logs`
 * of all servers, and fault injection at `servers/ID/ACTION`. It calls no peer while no stream is open and no request
 * is waiting for logs.
 */
export class Dashboard implements Route {
  readonly needs = {
    'GET /ui': 'prefix read',
    'GET /ui/*': 'prefix read',
    'POST /ui/servers/*': 'operate',
    'POST /ui/chaos/*': 'operate',
  } as const;
  private readonly files: PageFiles;
  private readonly ownSample: OwnSample;
  private readonly viewers: Viewers;
  private readonly collector: Collector;
  private readonly logs: LogTails;
  private readonly recorder: Recorder;
  private readonly data: DataRoutes;
  private readonly actions: FaultActions;
  private readonly chaos: ChaosRuns;

  constructor(private readonly options: DashboardOptions) {
    const { source, node, peers, failed } = options;
    // The members change, so the parts get them through getters.
    const ids = (): number[] => source.members.servers.map(({ id }) => id);
    this.files = new PageFiles(options.page ?? dashboardFolder);
    this.ownSample = new OwnSample(options);
    this.recorder = new Recorder({
      metrics: options.metrics,
      waitingCalls: () => node.status.waitingCalls + options.leaderlessCalls(),
      failed,
    });
    this.chaos = new ChaosRuns({
      monkey: options.monkey,
      caFile: options.caFile,
      get servers() {
        return source.members.servers;
      },
      changed: () => this.collector.poke(),
    });
    this.logs = new LogTails({
      self: source.id,
      get servers() {
        return ids();
      },
      localLog: () => shownLog(node),
      ask: (server) => peers.logOf(server),
    });
    this.collector = new Collector({
      logs: this.logs,
      self: source.id,
      get servers() {
        return source.members.servers;
      },
      sampleSelf: (withHistory) => this.sample(withHistory),
      ask: (server, withHistory) => peers.sampleOf(server, withHistory),
      publish: (sample) => this.viewers.send('sample', sample),
      publishHistory: (hello) => this.viewers.queue('hello', hello),
      viewers: () => this.viewers.size,
      chaos: () => this.chaos.sample,
      failed,
    });
    this.viewers = new Viewers({
      changed: (viewers) => {
        if (viewers > 0) this.collector.start();
        else this.restIfIdle();
      },
    });
    this.data = new DataRoutes(options.browser, options.clusterName);
    this.actions = new FaultActions({
      self: source.id,
      get servers() {
        return ids();
      },
      node,
      hooks: options.hooks,
      peers,
    });
  }

  /** This server's own sample, as JSON, for the dashboards of other servers and for `surfstore health`. */
  async sampleText(checksRestart = false, withHistory = false): Promise<string> {
    const failedCalls = checksRestart ? await this.options.checkRestart?.() : undefined;
    return JSON.stringify({ ...(await this.sample(withHistory)), failedCalls });
  }

  /** The tail of this server's log, as JSON, for the dashboards of other servers. */
  logTailText(principal: Principal | undefined): string {
    const { node } = this.options;
    return JSON.stringify(logFor(principal, shownLog(node), node.lastApplied));
  }

  /** To be called when the node's role, leader or lifecycle has changed. */
  readonly poke = (): void => this.collector.poke();

  /** The paths below `/ui/` that can be read, other than static files. */
  get endpoints(): string[] {
    return [...parts, ...this.data.paths];
  }

  matches(path: string): boolean {
    return path === '/ui' || path.startsWith(ROOT);
  }

  handle(call: HttpCall, principal: Principal): void {
    const path = call.path.slice(ROOT.length);
    this.answer(call, path, principal).catch((error: unknown) => answerFailure(call, error));
  }

  close(): void {
    this.chaos.close();
    this.viewers.close();
    this.ownSample.close();
    this.recorder.close();
  }

  private async sample(withHistory: boolean): Promise<ServerSample> {
    return { ...(await this.ownSample.take()), history: withHistory ? this.recorder.history() : undefined };
  }

  private async answer(call: HttpCall, path: string, principal: Principal): Promise<void> {
    if (call.path === '/ui') {
      // Relative, so that it also works under the path prefix of a proxy.
      call.text(308, 'The dashboard is at /ui/.', { Location: 'ui/' });
      return undefined;
    }
    const [, server, action] = /^servers\/(\d{1,3})\/([a-z]+)$/.exec(path) ?? [];
    if (server !== undefined && action !== undefined) return this.act(call, Number(server), action);
    const [, run] = /^chaos\/([a-z-]+)$/.exec(path) ?? [];
    if (run !== undefined) return this.unleash(call, run);
    const file = path === '' ? 'index.html' : path;
    if (!this.endpoints.includes(path) && !this.files.has(file)) {
      call.text(404, 'There is no such part of the dashboard; the page is at /ui/.');
      return undefined;
    }
    if (!call.isRead) {
      call.text(405, 'The dashboard is read with GET.', { Allow: 'GET, HEAD' });
      return undefined;
    }
    if (this.data.paths.includes(path)) return this.data.send(call, path, principal);
    // These describe the whole cluster, and some of them contain names.
    if (parts.has(path)) requireLevel({ principal, caller: call }, 'read');
    if (path === 'logs') return this.sendLogs(call, principal);
    if (path === 'chaos') return this.chaos.scenarios().then((scenarios) => sendJson(call, 200, scenarios));
    if (path === 'chaos.html' || path === 'replay.html') return this.sendRun(call, path);
    if (path !== 'events') return this.files.send(call, file);
    if (call.request.method === 'HEAD') call.send(200, 'text/event-stream', '');
    else this.viewers.add(call, 'hello', this.collector.hello());
    return undefined;
  }

  /** The collector fetches the logs, so it runs for this request even if there is no viewer. */
  private async sendLogs(call: HttpCall, principal: Principal): Promise<void> {
    const { lastApplied } = this.options.node;
    const collected = this.logs.collect();
    this.collector.start();
    const { atMs, servers } = await collected;
    sendJson(call, 200, {
      atMs,
      servers: servers.map((each) => ({
        ...each,
        log: each.log && logFor(principal, each.log, lastApplied),
      })),
    });
    this.restIfIdle();
  }

  private restIfIdle(): void {
    if (this.viewers.size === 0 && !this.logs.isInFlight) this.collector.stop();
  }

  /**
   * Runs a fault action. Only an allowed page may do this: browsers send Origin with a POST, and the listener's CORS
   * check rejects other sites.
   */
  private async act(call: HttpCall, server: number, name: string): Promise<void> {
    const action = faultActions.find((candidate): candidate is FaultAction => candidate === name);
    const isServer = this.options.source.members.servers.some(({ id }) => id === server);
    if (action === undefined || !isServer) call.text(404, `There is no ${name} of a server ${server}.`);
    else if (this.isFromButton(call)) {
      const { isDone, text, changed } = await this.actions.run(
        action,
        server,
        call.request.socket.remoteAddress,
      );
      this.collector.hurry(changed);
      call.text(isDone ? 200 : 502, text);
    }
  }

  /** Rejects a request that is not a POST from a browser page, and every request if the chaos hooks are disabled. */
  private isFromButton(call: HttpCall): boolean {
    if (call.request.method !== 'POST') call.text(405, 'A hook is called with POST.', { Allow: 'POST' });
    else if (call.request.headers.origin === undefined)
      call.text(403, 'The buttons of the dashboard are for its page: the request must have an Origin.');
    else if (!this.options.chaosHooks) call.text(403, NO_HOOKS);
    else return true;
    return false;
  }

  /** Starts a chaos monkey run against the cluster, or ends it if the scenario is `stop`. */
  private async unleash(call: HttpCall, scenario: string): Promise<void> {
    const seconds = wholeNumber(queryOf(call).get('seconds'), 60, CHAOS_SECONDS_MAX);
    if (!this.isFromButton(call)) return;
    const isKnown = (await this.chaos.scenarios()).some(({ name }) => name === scenario);
    if (scenario === 'stop') {
      this.chaos.stop();
      call.text(200, 'the chaos monkey is stopping: it undoes its faults and checks the history');
    } else if (!isKnown) call.text(404, `There is no scenario ${scenario}.`);
    else if (seconds === undefined || seconds === 0)
      call.text(400, `seconds is a whole number from 1 to ${CHAOS_SECONDS_MAX}.`);
    else if (this.chaos.isRunning) call.text(409, 'the chaos monkey is already running');
    else if (this.options.source.members.servers.some(({ id }, position) => id !== position))
      call.text(409, 'the chaos monkey needs servers that are numbered from 0 without gaps');
    else {
      this.chaos.start(scenario, seconds, this.options.tokenIn?.(call.request.headers));
      call.text(200, `the chaos monkey has started: ${scenario}, ${seconds} s`);
    }
  }

  /** Serves the report or the replay. They share a folder because the report links to the replay. */
  private async sendRun(call: HttpCall, path: 'chaos.html' | 'replay.html'): Promise<void> {
    const isReport = path === 'chaos.html';
    const page = await this.chaos.page(isReport ? 'report.html' : path);
    if (page === undefined) call.text(404, 'There is no report: no run of the chaos monkey has ended here.');
    else
      call.send(200, 'text/html; charset=utf-8', page, isReport ? reportHeaders(page) : replayHeaders(page));
  }
}

function wholeNumber(text: string | null, byDefault: number, most: number): number | undefined {
  if (text === null) return byDefault;
  const value = /^\d{1,15}$/.test(text) ? Number(text) : NaN;
  return value <= most ? value : undefined;
}
