import type { Message, NodeId } from '../../src/raft/types.js';
import type { Fingerprints } from './digest.js';
import type { Place } from './model.js';
import { Numbering } from './numbering.js';
import { digestOf } from './objects.js';

/** The caller of a request whose process has since ended. */
export const GONE: Place = -1;

const stages = { request: 0, held: 1, answer: 2, failure: 3 } as const;

interface NumberedMessage {
  readonly id: number;
  readonly message: Message;
}

/**
 * A call from one process to a peer, at one of its stages: the `request` is in flight; its answer is `held` until the
 * peer's disk is done; the `answer` is in flight; or the news of its `failure` is. An answer returns to the process that
 * asked, as on a connection, and never to another process of the same server.
 */
export interface Packet {
  readonly id: number;
  readonly fingerprints: Fingerprints;
  readonly stage: keyof typeof stages;
  readonly caller: Place;
  /** The caller's name for the call; 0 when it no longer waits for the outcome. */
  readonly slot: number;
  /** The server that is asked; while the answer is held, its process. */
  readonly peer: NodeId;
  /** The number of the message; of a held answer, its position among those of its process. */
  readonly content: number;
  readonly message: Message | undefined;
}

/** Numbers the messages and the packets. */
export class Packets {
  readonly all: Numbering<Packet>;
  private readonly messages = new Numbering<NumberedMessage>([]);
  private readonly byParts = new Map<number, Packet>();

  constructor(
    private readonly servers: number,
    renamings: readonly (readonly number[])[],
  ) {
    this.all = new Numbering(renamings);
  }

  numbered(message: Message): NumberedMessage {
    return this.messages.of(digestOf(message, this.servers), (id) => ({ id, message }));
  }

  messageAt(id: number): Message {
    return this.messages.at(id).message;
  }

  of(stage: Packet['stage'], caller: Place, slot: number, peer: NodeId, content: number): Packet {
    const key = (((content * 4 + stages[stage]) * 16 + caller + 1) * 8 + slot) * 16 + peer;
    const known = this.byParts.get(key);
    if (known !== undefined) return known;
    const message = stage === 'request' || stage === 'answer' ? this.messageAt(content) : undefined;
    const facts = {
      stage,
      from: caller === GONE ? null : caller,
      slot,
      to: peer,
      content: message ?? content,
    };
    const packet = this.all.of(digestOf(facts, this.servers), (id, fingerprints) => ({
      id,
      fingerprints,
      stage,
      caller,
      slot,
      peer,
      content,
      message,
    }));
    this.byParts.set(key, packet);
    return packet;
  }
}
