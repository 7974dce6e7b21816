import type { Message, NodeId } from '../../raft/types.js';
import type { PeerReport } from './messageCodec.js';
import type { Receive, Transport } from '../../driver/transport.js';

/** When heartbeats are replaced by other traffic, a report is attached to one message per this interval. */
const REPORT_MS = 1_000;

/** Produces this server's monitoring report and consumes the reports of its peers. */
interface Reporter {
  /** Undefined when there is nothing to report. */
  buildReport(): PeerReport | undefined;
  /** A value whose change must reach the peers with the next message. */
  urgent?(): unknown;
  heard(peer: NodeId, report: PeerReport): void;
}

/** Piggybacks reports on Raft messages, so that they cost no calls. The core never reads them. */
export class PeerReports {
  private readonly dueAt = new Map<NodeId, number>();
  private lastUrgent: unknown;
  private readonly heardAt = new Map<NodeId, number>();

  constructor(private readonly reporter: Reporter) {}

  /** The time since the last accepted message of a peer, in any term; undefined if there was none. */
  readonly silentMs = (peer: NodeId): number | undefined => {
    const heardAt = this.heardAt.get(peer);
    return heardAt === undefined ? undefined : Math.round(performance.now() - heardAt);
  };

  /** Wraps the transport to attach reports to requests and read them from responses. */
  sending(transport: Transport): Transport {
    return {
      send: (request, done, late) =>
        transport.send(
          this.attach(request),
          (outcome) => {
            if ('response' in outcome && outcome.response.type !== 'refusal') this.read(outcome.response);
            done(outcome);
          },
          late,
        ),
      disconnect: () => transport.disconnect(),
      close: () => transport.close(),
    };
  }

  /**
   * Wraps the handler to read reports from requests and attach them to responses. Rejected requests are skipped,
   * because they may come from another cluster.
   */
  receiving(next: Receive): Receive {
    return (request, reply) =>
      next(request, (response) => {
        const isAccepted = response !== null && response.type !== 'refusal';
        if (isAccepted) this.read(request);
        reply(isAccepted ? this.attach(response) : response);
      });
  }

  private attach<M extends Message>(message: M): M {
    const { type, to } = message;
    const now = performance.now();
    const urgent = this.reporter.urgent?.();
    if (urgent !== this.lastUrgent) this.dueAt.clear();
    this.lastUrgent = urgent;
    if (type !== 'heartbeat' && type !== 'heartbeatResponse' && now < (this.dueAt.get(to) ?? 0))
      return message;
    this.dueAt.set(to, now + REPORT_MS);
    const report = this.reporter.buildReport();
    return report === undefined ? message : { ...message, report };
  }

  private read({ from, report }: Message & { readonly report?: PeerReport }): void {
    this.heardAt.set(from, performance.now());
    if (report !== undefined) this.reporter.heard(from, report);
  }
}
