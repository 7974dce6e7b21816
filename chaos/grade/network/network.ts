import type { ServerId } from '../../../lab/kit/runRecord.js';
import { counted } from '../../../src/util/format.js';
import { serversText } from '../timeline/events.js';
import type { Period } from '../timeline/excerpt.js';
import { wholeRequests } from '../timeline/httpMessages.js';
import type { Timeline } from '../timeline/timeline.js';
import { PeerLink, type Direction } from './peerLink.js';

/** At most so many requests are repeated at a time. */
const REPEATS_MAX = 4;

/** A server, as far as the network knows it. */
interface Host {
  readonly id: ServerId;
}

/** The calls of one server to another one. An end that is left out stands for all other servers. */
type Route = { readonly from: Host; readonly to?: Host } | { readonly from?: Host; readonly to: Host };

/** The links between the servers of a cluster. Every change is recorded in the timeline. */
export class Network {
  readonly links: readonly PeerLink[];

  /** @param routes by server, the ports in its config file; none if the servers reach each other directly */
  constructor(
    routes: readonly (readonly number[])[],
    private readonly timeline: Timeline,
  ) {
    const ends = routes.map((ports, id) => ({ id, ports }));
    this.links = ends.flatMap((from) =>
      ends.filter((to) => to !== from).map((to) => new PeerLink(from, to, timeline.traffic)),
    );
  }

  /** Whether any server has called another one through its link. */
  get wasUsed(): boolean {
    return this.links.some(({ requests, refusals }) => requests + refusals > 0);
  }

  /** Returns a function that tells how many bytes have reached each server since, in requests and in answers to its own. */
  countBytesTo(servers: readonly Host[]): () => number[] {
    const total = ({ id }: Host): number =>
      this.links.reduce((sum, link) => sum + (link.bytesTo[id] ?? 0), 0);
    const before = servers.map(total);
    return () => servers.map((server, place) => total(server) - (before[place] ?? 0));
  }

  link(from: Host, to: Host): PeerLink {
    const [link] = this.linksOf({ from, to });
    if (link === undefined) throw new Error(`there is no link ${routeText({ from, to })}`);
    return link;
  }

  isolate(server: Host): void {
    for (const link of [...this.linksOf({ from: server }), ...this.linksOf({ to: server })]) link.cut();
    this.timeline.recordNetworkChange(server.id, `cut all links of server ${server.id}`);
  }

  /** Ends all cuts, and delivers all held messages. */
  heal(): void {
    if (!this.links.some((link) => link.isDisturbed)) return;
    this.timeline.recordNetworkChange(0, 'let all calls pass again');
    for (const link of this.links) {
      link.isCut = false;
      link.deliverMessages();
    }
  }

  cut(route: Route): void {
    for (const link of this.linksOf(route)) link.cut();
    this.record(route, `cut the calls ${routeText(route)}`);
  }

  repair(route: Route): void {
    for (const link of this.linksOf(route)) link.isCut = false;
    this.record(route, `let the calls ${routeText(route)} pass again`);
  }

  hold(direction: Direction, route: Route): void {
    for (const link of this.linksOf(route)) link.holdMessages(direction);
    this.record(route, `hold the ${direction} of the calls ${routeText(route)}`);
  }

  deliver(route: Route): void {
    this.record(route, `deliver the held messages of the calls ${routeText(route)}`);
    for (const link of this.linksOf(route)) link.deliverMessages();
  }

  /** Delivers the first HTTP requests of a period once more, and returns whether there were any. */
  async repeat(route: Required<Route>, { from, to }: Period): Promise<boolean> {
    const chunks = this.timeline.traffic
      .since(from)
      .filter(({ caller, callee, at }) => caller === route.from.id && callee === route.to.id && at <= to);
    const requests = wholeRequests(chunks).slice(0, REPEATS_MAX);
    if (requests.length === 0) return false;
    this.record(route, `repeat ${counted(requests.length, 'earlier request')} ${routeText(route)}`);
    for (const request of requests) await this.link(route.from, route.to).repeat(request);
    return true;
  }

  private linksOf({ from, to }: Route): PeerLink[] {
    return this.links.filter(
      ({ caller, callee }) => caller === (from?.id ?? caller) && callee === (to?.id ?? callee),
    );
  }

  private record({ from, to }: Route, text: string): void {
    this.timeline.recordNetworkChange((from ?? to)?.id ?? 0, text);
  }
}

function routeText({ from, to }: Route): string {
  const endText = (end: Host | undefined): string =>
    end === undefined ? 'the others' : serversText([end.id]);
  return `from ${endText(from)} to ${endText(to)}`;
}
