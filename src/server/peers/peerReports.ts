import type { Message, NodeId } from '../../raft/types.js';
import type { PeerReport } from './messageCodec.js';
import type { PeerRequestHandler, Transport } from '../../node/transport.js';

/** A server that is too busy to send heartbeats attaches its report to one message in this time. */
const REPORT_MS = 1_000;

/** What a server tells its peers for monitoring, and what it does with their reports. */
interface Reporter {
  /** Undefined when there is nothing to tell. */
  own(): PeerReport | undefined;
  heard(peer: NodeId, report: PeerReport): void;
}

/**
 * Piggybacks reports on Raft messages, so that they cost no calls. The core never reads them, and older versions drop
 * the unknown field.
 */
export class PeerReports {
  private readonly dueAt = new Map<NodeId, number>();

  constructor(private readonly reporter: Reporter) {}

  /** The transport, with reports in its requests and from its responses. */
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

  /** The handler, with reports in its responses. A request that it refuses may come from another cluster. */
  receiving(handler: PeerRequestHandler): PeerRequestHandler['receive'] {
    return (request, reply) =>
      handler.receive(request, (response) => {
        const isAccepted = response !== null && response.type !== 'refusal';
        if (isAccepted) this.read(request);
        reply(isAccepted ? this.attach(response) : response);
      });
  }

  private attach<M extends Message>(message: M): M {
    const { type, to } = message;
    const now = performance.now();
    if (type !== 'heartbeat' && type !== 'heartbeatResponse' && now < (this.dueAt.get(to) ?? 0))
      return message;
    this.dueAt.set(to, now + REPORT_MS);
    const report = this.reporter.own();
    return report === undefined ? message : { ...message, report };
  }

  private read({ from, report }: Message & { readonly report?: PeerReport }): void {
    if (report !== undefined) this.reporter.heard(from, report);
  }
}
