import { until } from '../cluster/waiting.js';
import type { Message } from './messages.js';
import type { Call, GrpcClient, GrpcStream, RawClient } from './rawClient.js';
import type { Both, ServerPair } from './serverPair.js';

const WATCH = 'Watch/Watch';

/** The same watchers on etcd and on SurfStore. Those over gRPC share a stream, and the others have one each. */
export class WatchPair {
  private readonly streams: Both<GrpcStream>;
  private readonly watchers: {
    readonly calls: Both<Call>;
    readonly id: unknown;
    readonly request: Message;
  }[] = [];

  constructor(
    private readonly pair: ServerPair,
    private readonly grpc: Both<GrpcClient>,
  ) {
    this.streams = [grpc[0].open(WATCH), grpc[1].open(WATCH)];
  }

  /** Returns the id of the watcher. */
  async create(fields: Message, gateways?: Both<RawClient>): Promise<unknown> {
    const request = { create_request: fields };
    const calls = gateways === undefined ? this.send(request) : this.pair.begin(gateways, WATCH, request);
    const { watch_id: id } = await this.pair.next(calls, WATCH, request, (message) => 'created' in message);
    this.watchers.push({ calls, id, request });
    return id;
  }

  /** Compares all that the watchers have received so far. */
  async compare(): Promise<void> {
    await this.catchUp();
    for (const {
      calls: [etcd, ours],
      id,
      request,
    } of this.watchers) {
      const isComplete = (): boolean => receivedBy(etcd, id).length === receivedBy(ours, id).length;
      try {
        await until('both watchers have as many events', isComplete);
      } finally {
        this.pair.requireEqual(
          [{ received: receivedBy(etcd, id) }, { received: receivedBy(ours, id) }],
          WATCH,
          request,
        );
      }
    }
  }

  close(): void {
    for (const { calls, id } of this.watchers) {
      this.pair.count('watch events', receivedBy(calls[0], id).filter((each) => 'kv' in each).length);
      for (const call of calls) call.cancel();
    }
  }

  /** etcd 3.4 has no reliable progress, but serves all watchers that are behind in one batch. One more shows when. */
  private async catchUp(): Promise<void> {
    const write = (): Promise<Message> => this.pair.call(this.grpc, 'KV/Put', { key: 'b' });
    await write();
    const id = await this.create({ key: 'b', start_revision: this.pair.last });
    const isOwn = (message: Message): boolean => message['watch_id'] === id;
    const event = (): Promise<unknown> =>
      Promise.all(this.streams.map(({ responses }) => responses.next(isOwn)));
    await event();
    await write();
    await event();
    const request = { cancel_request: { watch_id: id } };
    await this.pair.next(this.send(request), WATCH, request, isOwn);
  }

  private send(request: Message): Both<Call> {
    this.streams[0].send(request);
    this.streams[1].send(this.pair.ourRequest(request));
    return this.streams;
  }
}

/** The events and the other responses of a watcher, regardless of how the events were grouped. */
function receivedBy({ responses }: Call, id: unknown): Message[] {
  return responses.all
    .filter((message) => message['watch_id'] === id)
    .flatMap<Message>((message) => message.events ?? message);
}
