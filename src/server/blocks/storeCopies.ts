interface CopyPlan {
  /** In the order in which they are asked. */
  readonly servers: readonly number[];
  readonly copies: number;
  /** See `BlockPeer.put`. */
  readonly put: (server: number, onSilent: () => void) => Promise<{ readonly isNew: boolean }>;
  readonly isCutOff: () => boolean;
}

interface Copies {
  /** The servers that have acknowledged the block. */
  readonly stored: readonly number[];
  readonly errors: readonly unknown[];
  /** Whether none of them had it before. */
  readonly isNew: boolean;
}

/**
 * Sends a block to servers until enough of them have it, or none is left. The next server stands in for one that fails
 * or is silent. A silent server may only be behind a slow link, so it is waited for while its copy is needed, unless
 * this server is cut off and already has a copy, which leaves the decision to the caller.
 */
export function storeCopies({ servers, copies, put, isCutOff }: CopyPlan): Promise<Copies> {
  const waiting = [...servers];
  const sending = new Set<number>();
  const silent = new Set<number>();
  const stored: number[] = [];
  const errors: unknown[] = [];
  let isNew = true;
  return new Promise((resolve) => {
    const proceed = (): void => {
      for (const server of waiting.splice(0, copies - stored.length - sending.size)) void send(server);
      const isWaiting = sending.size > 0 || (silent.size > 0 && (stored.length === 0 || !isCutOff()));
      if (stored.length >= copies || !isWaiting) resolve({ stored: [...stored], errors, isNew });
    };
    const send = async (server: number): Promise<void> => {
      sending.add(server);
      try {
        const result = await put(server, () => {
          if (sending.delete(server)) silent.add(server);
          proceed();
        });
        isNew &&= result.isNew;
        stored.push(server);
      } catch (error) {
        errors.push(error);
      }
      sending.delete(server);
      silent.delete(server);
      proceed();
    };
    proceed();
  });
}
