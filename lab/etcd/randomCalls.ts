import type { Prng } from '../kit/prng.js';
import type { Message } from './messages.js';

/** At most 12, because etcd's sort is stable only for so few. Two of them have another order in UTF-16 than in UTF-8. */
const KEYS = [
  'a',
  'a\0',
  'a/',
  'a/b',
  'a/\xff',
  'b',
  '\0',
  '\xc3',
  '\xc3\xa9',
  '\xef\xbf\xbd',
  '\xf0\x9f\x8c\x8a',
  '\xff\xff',
];
const ENDS = [...KEYS, '\0', '\0', 'a0', 'z', '\xed\xb3\xbf', '\xff\xff\xff'];
const VALUES = [
  '',
  '1',
  '10',
  '2',
  'null',
  '"x"',
  '{"a": 1}',
  '/w==',
  '\0',
  '\xff',
  '\xc3\xa9',
  '\xef\xbb\xbfx',
  '\xed\xa0\x80',
  'long\r\n'.repeat(100),
];
const LEASES = ['1', '255', '9007199254740993', '9223372036854775807'];
const OPERANDS = ['version', 'create_revision', 'mod_revision', 'value', 'lease'] as const;
/** No lease ends during a run. */
export const LONG_TTL = 100_000;

/** Valid and invalid requests on a few keys and leases, with the revisions of etcd. */
export class RandomCalls {
  constructor(
    private readonly random: Prng,
    private readonly revisions: { readonly first: number; readonly last: number },
  ) {}

  call(): [method: string, request: Message] {
    const { random } = this;
    const kind = random.next();
    if (kind < 0.25) return ['KV/Put', this.put()];
    if (kind < 0.5) return ['KV/Range', this.read()];
    if (kind < 0.55) return ['KV/DeleteRange', this.delete()];
    if (kind < 0.86) return ['KV/Txn', random.chance(0.01) ? this.longTxn() : this.txn(2)];
    const ID = random.pick(LEASES);
    if (kind < 0.91) return ['Lease/LeaseGrant', { ID, TTL: random.pick([LONG_TTL, 9e9, 9e9 + 1]) }];
    const lease = { ID: random.chance(0.1) ? random.pick(['0', '-1']) : ID };
    const leader = this.maybe(0.8, { name: 'a', key: this.key(), rev: this.revision(), lease: ID });
    return random.pick<[string, Message]>([
      ['Lease/LeaseRevoke', lease],
      ['Lease/LeaseKeepAlive', lease],
      ['Lease/LeaseTimeToLive', { ...lease, keys: random.chance(0.7) }],
      ['Lease/LeaseLeases', {}],
      ['Lock/Unlock', { key: this.key() }],
      [random.pick(['Lock/Lock', 'Election/Campaign']), { name: 'a', lease: '404' }],
      ['Election/Leader', { name: random.pick(['a', 'b', '']) }],
      [random.pick(['Election/Proclaim', 'Election/Resign']), { leader, value: this.value() }],
    ]);
  }

  watch(): Message {
    const { random } = this;
    return {
      ...this.range(),
      start_revision: this.maybe(0.6, this.revision()),
      prev_kv: random.chance(0.5),
      filters: [0, 1].filter(() => random.chance(0.2)),
      watch_id: this.maybe(0.3, random.between(101, 105)),
      fragment: random.chance(0.2),
    };
  }

  revision(): number {
    const { random } = this;
    const { first, last } = this.revisions;
    if (random.chance(0.1)) return random.pick([-1, 0, last + 1, last + 1e9]);
    return Math.max(first, last - random.between(0, random.pick([2, 10, 60])));
  }

  value(): string {
    return this.random.pick(VALUES);
  }

  private maybe<T>(probability: number, value: T): T | undefined {
    return this.random.chance(probability) ? value : undefined;
  }

  private key(): string {
    return this.random.chance(0.01) ? '' : this.random.pick(KEYS);
  }

  private range(ofMany = 0.6): Message {
    return { key: this.key(), range_end: this.maybe(ofMany, this.random.pick(ENDS)) };
  }

  private put(): Message {
    const keepsValue = this.random.chance(0.08);
    return {
      key: this.key(),
      value: this.maybe(keepsValue ? 0.1 : 1, this.value()),
      lease: this.maybe(0.25, this.random.chance(0.03) ? '-1' : this.random.pick(LEASES)),
      prev_kv: this.random.chance(0.5),
      ignore_value: keepsValue,
      ignore_lease: this.maybe(0.08, true),
    };
  }

  private delete(): Message {
    return { ...this.range(0.3), prev_kv: this.random.chance(0.5) };
  }

  private read(): Message {
    const { random } = this;
    return {
      ...this.range(0.8),
      limit: this.maybe(0.4, random.between(-1, 4)),
      revision: this.maybe(0.3, this.revision()),
      ...this.maybe(0.5, { sort_order: random.between(0, 2), sort_target: random.between(0, 4) }),
      serializable: this.maybe(0.2, true),
      keys_only: this.maybe(0.2, true),
      count_only: this.maybe(0.1, true),
      min_mod_revision: this.maybe(0.08, this.revision()),
      max_mod_revision: this.maybe(0.08, this.revision()),
      min_create_revision: this.maybe(0.08, this.revision()),
      max_create_revision: this.maybe(0.08, this.revision()),
    };
  }

  private comparison(): Message {
    const { random } = this;
    const target = random.pick(OPERANDS);
    const field = random.chance(0.05) ? random.pick(OPERANDS) : target;
    const operands = {
      version: random.between(-1, 3),
      create_revision: this.revision(),
      mod_revision: this.revision(),
      value: this.value(),
      lease: random.pick(['0', ...LEASES]),
    };
    return {
      ...this.range(0.25),
      result: random.between(0, 3),
      target: OPERANDS.indexOf(target),
      [field]: this.maybe(0.9, operands[field]),
    };
  }

  private txn(depth: number): Message {
    const some = (most: number, make: () => Message): Message[] =>
      Array.from({ length: this.random.between(0, most) }, make);
    return {
      compare: some(2, () => this.comparison()),
      success: some(depth + 2, () => this.operation(depth)),
      failure: some(depth + 1, () => this.operation(depth)),
    };
  }

  /** Around the limit on the number of operations, which a nested transaction shares with its parent. */
  private longTxn(): Message {
    const reads = Array.from({ length: this.random.between(124, 128) }, () => ({
      request_range: { key: 'b' },
    }));
    return { success: [...reads, { request_txn: this.txn(0) }] };
  }

  private operation(depth: number): Message {
    const kind = this.random.next();
    if (kind < 0.005) return {};
    if (kind < 0.35) return { request_put: this.put() };
    if (kind < 0.48) return { request_delete_range: this.delete() };
    return kind < 0.62 && depth > 0 ? { request_txn: this.txn(depth - 1) } : { request_range: this.read() };
  }
}
