import type { ExchangeListener } from '../../../../wire/grpc/exchange.js';
import { BACKLOG_BYTES_MAX } from '../../../../wire/grpc/frames.js';

/** Stands in for a gRPC call until it is known whether its token is valid. It reads nothing meanwhile. */
export class DelayedCall implements ExchangeListener {
  readonly isAnonymous = true;
  private call: ExchangeListener | undefined;
  private isClosed = false;

  /** @param begin begins the call, or fails it and returns undefined */
  proceed(begin: () => ExchangeListener | undefined): void {
    if (this.isClosed) return;
    this.call = begin();
    this.readable();
  }

  get backlogBytesMax(): number {
    return this.call?.backlogBytesMax ?? BACKLOG_BYTES_MAX;
  }

  readable(): void {
    this.call?.readable();
  }

  drained(): void {
    this.call?.drained();
  }

  closed(): void {
    this.isClosed = true;
    this.call?.closed();
  }
}
