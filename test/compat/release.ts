import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { ParsedValue, XmlRpcValue } from '../../src/wire/xmlrpc/index.js';
import type { Cluster } from '../../lab/cluster/cluster.js';
import { exchangeRaw, post as rawPost } from '../support/xmlrpcServer.js';

/** Any value of JSON. */
export type Json = null | boolean | number | string | readonly Json[] | { readonly [name: string]: Json };

/** A message of a client, as it was sent. */
export interface SentMessage {
  readonly type: 'get' | 'put' | 'append' | 'delete';
  readonly payload: { readonly key: string; readonly value?: Json };
  readonly request?: Json;
}

/**
 * Everything that a client of a release read before the servers stopped, and the numbered requests that it may repeat.
 */
export interface Reading {
  /** The server that was left behind. */
  readonly behind: number;
  readonly files: readonly (readonly [name: string, version: number, hashes: Json])[];
  readonly keys: readonly (readonly [key: string, value: Json])[];
  readonly missingKeys: readonly string[];
  /** Text of blocks, by their hash. */
  readonly blocks: Readonly<Record<string, string>>;
  /** The last request of each session, and requests with a name of their own, with their answers. */
  readonly messages: readonly { readonly sent: SentMessage; readonly answer: Json }[];
  readonly updates: readonly { readonly params: readonly Json[]; readonly answer: Json }[];
  /** From feature level 3: the number of keys with a binary name or value, which `keys` lacks. */
  readonly binaryKeys?: number;
  /** From feature level 3: reads of leases, binary keys and the history's settings, all of which a backup holds. */
  readonly present?: readonly Query[];
  /** From feature level 3: reads of old versions. */
  readonly past?: readonly Query[];
  /** From feature level 4: the names of the fair locks that were held. */
  readonly heldLocks?: readonly string[];
  /** A key, which `keys` lacks, whose last write only this server has stored. */
  readonly tail?: {
    readonly server: number;
    readonly key: string;
    readonly before: Json;
    readonly after: Json;
  };
  /** The server that has no directory. */
  readonly inMemory?: number;
}

/** A read over HTTP, and its answer. */
export interface Query {
  readonly path: string;
  readonly members: Json;
  readonly answer: Json;
}

const folder = import.meta.dirname;
const DATA = 'data.tar.gz';
const READING = 'read.json';

/** The archives of a release: data directories, a synced folder, backups, a continuous backup, an export, and the Python package. */
type Archive =
  typeof DATA | 'folder.tar.gz' | 'backup.tar.gz' | 'followed.tar.gz' | 'export.tar.gz' | 'python.tar.gz';

/** The folders that hold this archive: the commit of a release, or `COMMIT/NAME` for another state of its cluster. */
export function releasesWithData(archive: Archive = DATA): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => basename(path) === archive)
    .map((path) => dirname(path))
    .sort();
}

export function readingOf(commit: string): Reading {
  return JSON.parse(readFileSync(join(folder, commit, READING), 'utf8')) as Reading;
}

/** Unpacks an archive of the release into `to`; the data directories are `server0` to `server2`. */
export function unpackData(commit: string, to: string, archive: Archive = DATA): void {
  execFileSync('tar', ['xzf', join(folder, commit, archive), '-C', to]);
}

/** Packs the data directories of `cluster`, none of whose servers runs, with what was read. */
export function packData(commit: string, cluster: Cluster, reading: Reading): void {
  pack(commit, DATA, join(cluster.dataDir(0), '..'));
  writeFileSync(join(folder, commit, READING), `${JSON.stringify(reading, null, 1)}\n`);
}

/** Packs the contents of `root` as an archive of the release. */
export function pack(commit: string, archive: Archive, root: string): void {
  const target = join(folder, commit);
  mkdirSync(target, { recursive: true });
  // A killed process leaves its socket behind, which no archive holds.
  const options = [
    '--exclude=lock-*',
    '--exclude=__pycache__',
    '--sort=name',
    '--owner=0',
    '--group=0',
    '--numeric-owner',
    '--sparse',
    // Only this format keeps the fractions of a second, which a tree syncs.
    '--format=posix',
  ];
  execFileSync('tar', [...options, '-czf', join(target, archive), '-C', root, ...readdirSync(root).sort()]);
}

/** Sends a message to a server, and returns its answer. */
export async function ask(cluster: Cluster, id: number, message: SentMessage): Promise<Json> {
  return JSON.parse((await send(cluster, id, '/messages', message)).text) as Json;
}

/** Makes a call of the JSON API, and returns its answer. @throws Error if the call fails */
export async function post(cluster: Cluster, id: number, path: string, members: Json): Promise<Json> {
  const response = await send(cluster, id, path, members);
  if (response.status !== 200) throw new Error(`${path} ${JSON.stringify(members)}: ${response.text}`);
  return JSON.parse(response.text) as Json;
}

function send(cluster: Cluster, id: number, path: string, body: unknown): ReturnType<typeof exchangeRaw> {
  const request = rawPost(JSON.stringify(body), ['Content-Type: application/json', 'Connection: close']);
  return exchangeRaw(cluster.port(id), request.replace('/RPC2', path));
}

/** The server answers the queries as the release did, except that objects may have gained members. */
export async function expectAnswers(
  cluster: Cluster,
  id: number,
  queries: readonly Query[] = [],
): Promise<void> {
  for (const { path, members, answer } of queries)
    expect(
      withMembersOf(answer, await post(cluster, id, path, members)),
      `${path} ${JSON.stringify(members)}`,
    ).to.deep.equal(answer);
}

function withMembersOf(model: unknown, value: unknown): unknown {
  if (typeof model !== 'object' || model === null || typeof value !== 'object' || value === null)
    return value;
  const reduced = (name: string | number): unknown =>
    withMembersOf(Reflect.get(model, name), Reflect.get(value, name));
  if (Array.isArray(value)) return value.map((_item, at) => reduced(at));
  return Object.fromEntries(Object.keys(model).map((name) => [name, reduced(name)]));
}

/** An XML-RPC value that uses only JSON's types. */
export function plain(value: ParsedValue): Json {
  if (Array.isArray(value)) return value.map(plain);
  if (value instanceof Map) return Object.fromEntries([...value].map(([name, each]) => [name, plain(each)]));
  if (typeof value === 'object') throw new Error('a value that JSON does not have');
  return typeof value === 'bigint' ? Number(value) : value;
}

export function toXmlRpc(value: Json): XmlRpcValue {
  if (Array.isArray(value)) return (value as readonly Json[]).map(toXmlRpc);
  if (value === null) throw new Error('XML-RPC has no null');
  if (typeof value !== 'object') return value;
  return new Map(Object.entries(value).map(([name, each]) => [name, toXmlRpc(each)]));
}

/** All files on a server, in the order of their names. */
export async function filesOn(cluster: Cluster, id: number): Promise<Reading['files']> {
  const map = await cluster.call(id, 'getfileinfomap');
  if (!(map instanceof Map)) throw new Error('the file map is no struct');
  return [...map]
    .map(([name, info]): Reading['files'][number] => {
      const [version, hashes] = plain(info) as readonly [number, Json];
      return [name, version, hashes];
    })
    .sort(([a], [b]) => (a < b ? -1 : 1));
}
