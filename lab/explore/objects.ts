// Walks over the objects of a state, by the table of their fields.
import type { RaftCore } from '../../src/raft/core.js';
import { Digest, mixHigh, mixLow, NO_SERVER } from './digest.js';
import { BY_SERVER, changedInPlace, namesServer, partsOf, treatments, type Treatment } from './fields.js';
import type { Place } from './model.js';

type Fields = Record<string, unknown>;

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}

function isPlain(value: object): boolean {
  return value.constructor === Object;
}

/** A copy that can be changed without effect on the original. Instances and maps that it holds twice stay one. */
export function copyOf<Value>(value: Value, copies = new Map<object, object>(), isChanged = false): Value {
  if (!isObject(value)) return value;
  if (isPlain(value) && !isChanged) return value;
  if (Array.isArray(value)) return value.map((item: unknown) => copyOf(item, copies)) as Value;
  if (value instanceof Set) return new Set(value) as Value;
  const known = copies.get(value);
  if (known !== undefined) return known as Value;
  if (value instanceof Map) {
    const map = new Map<unknown, unknown>();
    copies.set(value, map);
    for (const [key, item] of value) map.set(key, copyOf(item, copies));
    return map as Value;
  }
  const copy = Object.assign(Object.create(Object.getPrototypeOf(value) as object), value) as Fields;
  copies.set(value, copy);
  for (const name in copy) {
    const field = copy[name];
    if (isObject(field)) copy[name] = copyOf(field, copies, changedInPlace.has(name));
  }
  return copy as Value;
}

/** Calls back for each field of each instance of a class; goes into a field unless that returns false. */
function eachField(
  value: unknown,
  visit: (owner: Fields, name: string, treatment?: Treatment) => boolean,
): void {
  if (!isObject(value) || isPlain(value) || value instanceof Set) return;
  if (value instanceof Map || Array.isArray(value)) {
    for (const item of value.values()) eachField(item, visit);
    return;
  }
  const table = treatments[value.constructor.name];
  for (const name in value) if (visit(value, name, table?.[name])) eachField(value[name], visit);
}

/** Gives every field that counts time its value at rest. */
export function resetTimers(core: RaftCore): void {
  eachField(core, (owner, name, treatment) => {
    if (typeof treatment === 'object' && 'atRest' in treatment)
      owner[name] = treatment.atRest(owner[name] as never, partsOf(core));
    return treatment === 'kept';
  });
}

/** The fields that the identity of this value is made of, or leaves out, each as `Class.field`. */
export function fieldsIn(value: object): string[] {
  const found: string[] = [];
  eachField(value, (owner, name, treatment) => {
    found.push(`${owner.constructor.name}.${name}`);
    return treatment === 'kept';
  });
  return found;
}

/** An id or a chunk that belongs to a server, in a form that a digest can rename. */
export function tokenOf(server: number, ...numbers: readonly number[]): string {
  return `#${[server, ...numbers].join('.')}`;
}

export function numbersIn(token: string): number[] {
  return token.slice(1).split('.').map(Number);
}

interface HashedText {
  readonly high: number;
  readonly low: number;
  readonly server: number;
}

const hashedTexts = new Map<string, readonly HashedText[]>();

/** A text with tokens, such as the command of a bootstrap entry, counts as the set of its tokens. */
function hashesOf(text: string): readonly HashedText[] {
  let hashes = hashedTexts.get(text);
  if (hashes === undefined) {
    const tokens = [...withTokens(text).matchAll(/#(\d+)([^\s,\]]*)/g)].map(([, server, rest = '']) =>
      hashed(rest, Number(server)),
    );
    hashes = tokens.length > 0 ? tokens : [hashed(text, NO_SERVER)];
    hashedTexts.set(text, hashes);
  }
  return hashes;
}

/** Turns each member of a configuration, and its change, into a token of the server that it is about. */
function withTokens(text: string): string {
  return text
    .replaceAll('"', '')
    .replace(
      /\{id:(\d+),([^}]*)\}/g,
      (_, id: string, rest: string) => `#${id}:${rest.replace(/#\d+|,/g, '')}`,
    )
    .replace(/\{kind:(\w+),id:(\d+)\}/g, '#$2:$1 ');
}

function hashed(text: string, server: number): HashedText {
  let high = 1;
  let low = 1;
  for (let at = 0; at < text.length; at += 1) {
    high = mixHigh(high, text.charCodeAt(at));
    low = mixLow(low, text.charCodeAt(at));
  }
  return { high, low, server };
}

/** Marks that no number of a state has. */
const NULL = -101;
const TRUE = -102;
const FALSE = -103;
const OBJECT = -104;
const INFINITE = -105;

/** Turns a value into facts: one for each leaf, made of the path to it and its value. */
class Reader {
  constructor(
    private readonly digest: Digest,
    private readonly core: RaftCore | undefined,
  ) {}

  read(value: unknown, high: number, low: number, owner: Place): void {
    if (typeof value === 'number') this.leaf(Number.isFinite(value) ? value : INFINITE, high, low, owner);
    else if (typeof value === 'boolean') this.leaf(value ? TRUE : FALSE, high, low, owner);
    else if (value === null) this.leaf(NULL, high, low, owner);
    else if (typeof value === 'string') {
      for (const text of hashesOf(value))
        this.digest.add(mixHigh(high, text.high), mixLow(low, text.low), owner, text.server);
    } else if (isObject(value)) {
      this.leaf(OBJECT, high, low, owner);
      this.readObject(value, high, low, owner);
    }
  }

  private leaf(value: number, high: number, low: number, owner: Place): void {
    this.digest.add(mixHigh(high, value), mixLow(low, value), owner, NO_SERVER);
  }

  private readObject(value: Fields, high: number, low: number, owner: Place): void {
    if (Array.isArray(value))
      value.forEach((item, position) =>
        this.read(item, mixHigh(high, position), mixLow(low, position), owner),
      );
    else if (value instanceof Map)
      for (const [key, item] of value) this.readField(String(key), item, high, low, owner);
    else if (value instanceof Set)
      for (const key of value) this.readField(String(key), true, high, low, owner);
    else if (isPlain(value)) for (const name in value) this.readField(name, value[name], high, low, owner);
    else this.readInstance(value, high, low, owner);
  }

  /** A field that the table lacks counts as a whole: that can only tell more states apart. */
  private readInstance(value: Fields, high: number, low: number, owner: Place): void {
    const table = treatments[value.constructor.name];
    for (const name in value) {
      const treatment = table?.[name];
      if (treatment === 'ignored') continue;
      const hasView = typeof treatment === 'object' && 'as' in treatment;
      const field = hasView
        ? treatment.as(value[name] as never, this.core as never, value as never)
        : value[name];
      this.readField(name, field, high, low, owner);
    }
  }

  private readField(name: string, value: unknown, high: number, low: number, owner: Place): void {
    if (name.length === 1 && name >= '0' && name <= '9') {
      if (owner !== NO_SERVER) throw new Error('a table by server within another one cannot be renamed');
      this.read(value, mixHigh(high, OBJECT), mixLow(low, OBJECT), Number(name));
      return;
    }
    const path = hashesOf(name)[0] ?? hashed(name, NO_SERVER);
    const pathHigh = mixHigh(high, path.high);
    const pathLow = mixLow(low, path.low);
    if (typeof value === 'number' && namesServer.has(name)) this.digest.add(pathHigh, pathLow, owner, value);
    else if (name === BY_SERVER && Array.isArray(value))
      this.read(new Map(value.entries()), pathHigh, pathLow, owner);
    else this.read(value, pathHigh, pathLow, owner);
  }
}

/** @param core the core within the value, if there is one */
export function digestOf(value: object, servers: number, core?: RaftCore): Digest {
  const digest = new Digest(servers);
  new Reader(digest, core).read(value, 0, 0, NO_SERVER);
  return digest;
}
