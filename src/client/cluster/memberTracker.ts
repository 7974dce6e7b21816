import { withoutPlaceholders } from '../../config/placeholder.js';
import { clearTimeout, performance, setTimeout } from '../../util/realTime.js';
import type { HttpResponse } from '../../wire/http/message.js';
import type { Endpoint } from '../../wire/net/connections.js';
import type { Credentials } from '../../wire/net/credentials.js';
import type { ServerInfo } from './leaderFinder.js';
import { isSameAddress, membersIndexIn, MemberSurvey, type MembersAnswer } from './memberSurvey.js';

/** How often an idle client reads the members. */
const REFRESH_MS = 60_000;
/** The minimum time between two reads that are caused by failures, or by the same configuration index. */
const REPEAT_MS = 500;

/**
 * Keeps a list of servers equal to the members of their cluster. It reads the members when a response header shows a
 * new configuration, when calls fail, and once a minute. It calls nobody until a header has shown that the cluster has a
 * configuration, and it keeps the given list until a command has changed the members.
 */
export class MemberTracker {
  private readonly list: ServerInfo[] = [];
  private given: readonly ServerInfo[] = [];
  /** The committed configuration that the list follows. */
  private adopted: Pick<MembersAnswer, 'cluster' | 'index'> | undefined;
  /** The id of the cluster whose members are in the list. */
  private cluster: string | undefined;
  private hasConfiguration = false;
  /** The highest index in a header, and the servers whose headers have not been followed up yet. */
  private announced = 0;
  private readonly announcers = new Set<ServerInfo>();
  private reading: Promise<void> | undefined;
  private readAt = -Infinity;
  private survey: MemberSurvey | undefined;
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(
    servers: readonly ServerInfo[],
    private readonly credentials: Credentials,
  ) {
    this.give(servers);
  }

  /** Always the same array, which is modified in place. A server keeps its object while its address is the same. */
  get servers(): readonly ServerInfo[] {
    return this.list;
  }

  /** Whether the list comes from the cluster, and is no longer the given one. */
  get isFollowing(): boolean {
    return this.cluster !== undefined;
  }

  /** Replaces the given servers. Once the list follows the members, they are only the addresses that are tried first. */
  give(servers: readonly ServerInfo[]): void {
    this.given = withoutPlaceholders(servers);
    if (!this.isFollowing) this.list.splice(0, Infinity, ...this.given);
  }

  /** The `onResponse` of the pool that calls these servers. */
  readonly onResponse = (at: Endpoint, response: HttpResponse): void => {
    const index = membersIndexIn(response);
    if (index === undefined) return;
    if (!this.hasConfiguration) this.scheduleRefresh();
    this.hasConfiguration = true;
    if (index <= (this.adopted?.index ?? 0)) return;
    const server = this.list.find((candidate) => isSameAddress(candidate, at));
    if (server === undefined || (index <= this.announced && !this.mayRepeat)) return;
    this.announced = Math.max(this.announced, index);
    this.announcers.add(server);
    void this.read();
  };

  /**
   * Reads the members in the background, because calls fail: a member may now answer at its other address. Before the
   * first change this would only add load during an election, since refusals have the header too.
   */
  suspect(): void {
    if (this.isFollowing && this.mayRepeat) void this.read();
  }

  /** Reads the members from all known servers, if the cluster is known to have a configuration. Never rejects. */
  refresh(): Promise<void> {
    return this.hasConfiguration ? this.read() : Promise.resolve();
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
    this.survey?.close();
  }

  private get mayRepeat(): boolean {
    return this.reading === undefined && performance.now() - this.readAt >= REPEAT_MS;
  }

  private read(): Promise<void> {
    return (this.reading ??= this.readUntilCurrent().finally(() => {
      this.reading = undefined;
      this.readAt = performance.now();
    }));
  }

  private async readUntilCurrent(): Promise<void> {
    do {
      if (this.isClosed) return;
      const survey = (this.survey = new MemberSurvey(this.credentials, true));
      // The given servers come last: the list may have lost them under a configuration that a new server replayed.
      const known = [...this.list, ...this.given.filter((server) => !this.list.includes(server))];
      const asked = this.announcers.size > 0 ? [...this.announcers] : known;
      this.announcers.clear();
      const answer = await survey.newest(asked, this.cluster);
      // A single server of another cluster proves nothing; only the majority of all servers may change the id.
      const isTrusted = asked === known || (this.cluster ?? answer?.cluster) === answer?.cluster;
      if (answer !== undefined && isTrusted) await this.adopt(answer, survey);
      survey.close();
    } while (this.announcers.size > 0);
  }

  private async adopt(answer: MembersAnswer, survey: MemberSurvey): Promise<void> {
    const { cluster, index, isReconfigured, isCommitted, server, members } = answer;
    if (this.isFollowing && cluster !== this.cluster) {
      this.adopted = undefined;
      this.announced = 0;
    } else if (!isReconfigured || index < (this.adopted?.index ?? 0)) return;
    this.cluster = cluster;
    // New members are usable at once: checking the addresses of the others may take seconds.
    const isNew = ({ id }: { readonly id: number }): boolean => !this.list.some((listed) => listed.id === id);
    this.merge(await survey.locate({ ...answer, members: members.filter(isNew) }, this.given));
    const located = await survey.locate(answer, [...this.list, ...this.given]);
    // An uncommitted configuration may be undone, and one without its own server is being replayed: drop nobody.
    if (isCommitted && members.some(({ id }) => id === server) && located.length > 0) {
      this.list.splice(0, Infinity, ...located);
      this.adopted = { cluster, index };
    } else this.merge(located);
  }

  private merge(servers: readonly ServerInfo[]): void {
    const byId = new Map([...this.list, ...servers].map((server) => [server.id, server]));
    this.list.splice(0, Infinity, ...[...byId.values()].sort((a, b) => a.id - b.id));
  }

  private scheduleRefresh(): void {
    if (!this.isClosed) this.timer = MemberTracker.refreshLater(new WeakRef(this));
  }

  /** The timer keeps neither the process alive, nor a client that was dropped without `close`. */
  private static refreshLater(reference: WeakRef<MemberTracker>): NodeJS.Timeout {
    return setTimeout(() => {
      const tracker = reference.deref();
      void tracker?.read();
      tracker?.scheduleRefresh();
    }, REFRESH_MS).unref();
  }
}
