import { hostname } from 'node:os';
import { isTimeout } from '../../client/cluster/errors.js';
import type { KeyRecord, Lock, Client } from '../../client/index.js';
import { shown } from '../../config/savedText.js';
import { liveRecord } from '../../protocol/records.js';
import { expires } from '../../revert/plan.js';
import { messageOf } from '../../util/errors.js';
import { grantText } from '../../util/grants.js';
import { UsageError, warn } from '../shared/command.js';
import { explainDenial } from './denial.js';

/** The lock expires by itself, so nothing waits long for its release. */
const RELEASE_MS = 2_000;
const HOLDER_CHARS_MAX = 100;

/** Whether a key is the lock of this name, or has a place in its queue. */
export function belongsToLock(key: string, name: string | undefined): boolean {
  return name !== undefined && (key === name || key.startsWith(`${name}/`));
}

/** The lock of `--one-at-a-time`. It only orders restarts, so its loss is reported, and has no effect on the program. */
export class RestartLock {
  private lock: Lock | undefined;
  private releasing: Promise<unknown> | undefined;

  constructor(
    private readonly client: Client,
    private readonly name: string,
    private readonly ttlMs: number,
  ) {}

  get isHeld(): boolean {
    return this.lock?.signal.aborted === false;
  }

  /** Tries the lock once, so that a mistake shows at the start, and not at the first change. @throws ClientError, CommandError */
  async verify(): Promise<void> {
    const { client, name } = this;
    try {
      this.lock = await client.lock(name, { ...this.options, deadlineMs: 0 });
    } catch (error) {
      // The cluster names only the first permission that is missing, which would not be enough.
      const grant = grantText({ right: 'write', of: 'keys', prefix: name });
      const advice = `; for the lock and its queue, use a token with ${grant} (token add needs --allow-siblings for it)`;
      if (!isTimeout(error)) throw explainDenial(error, '--one-at-a-time', name, advice);
    }
    await this.release();
    const present = liveRecord((await client.call('getRecords', { keys: [name] })).keys[0]);
    if (present !== undefined && !expires(present))
      throw new UsageError(
        `the key ${shown(name)} is permanent, and so cannot be a lock: choose another name`,
      );
  }

  /** Waits for other holders, and through outages. @throws ClientError */
  async acquire(signal: AbortSignal): Promise<void> {
    await this.releasing;
    let hasReported = false;
    const onWait = ({ value }: KeyRecord): void => {
      const holder = JSON.stringify(value).slice(0, HOLDER_CHARS_MAX);
      if (!hasReported)
        warn(`the restart waits for the lock ${shown(this.name)}, which is held by ${holder}`);
      hasReported = true;
    };
    const lock = await this.client.lock(this.name, { ...this.options, signal, onWait });
    this.lock = lock;
    lock.signal.addEventListener('abort', () => {
      if (this.lock === lock) warn(`${messageOf(lock.signal.reason)}; other copies may now restart too`);
    });
  }

  /** Does nothing unless the lock is held, and never rejects. */
  async release(): Promise<void> {
    const { lock, isHeld } = this;
    this.lock = undefined;
    if (isHeld)
      this.releasing = lock?.release({ deadlineMs: RELEASE_MS }).catch((error: unknown) => {
        warn(`the lock ${shown(this.name)} could not be released, and will expire: ${messageOf(error)}`);
      });
    await this.releasing;
  }

  private get options(): { readonly ttlMs: number; readonly value: string } {
    return { ttlMs: this.ttlMs, value: `${hostname()} ${process.pid}` };
  }
}
