import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { ParsedValue, XmlRpcValue } from '../../src/wire/xmlrpc/index.js';
import type { Cluster } from '../../lab/cluster/cluster.js';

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
}

const folder = import.meta.dirname;
const DATA = 'data.tar.gz';
const READING = 'read.json';

/** The archives of a release: data directories, a synced folder, and a folder of backups. */
type Archive = typeof DATA | 'folder.tar.gz' | 'backup.tar.gz';

/** The folders that hold this archive: the commit of a release, or `COMMIT/levelN` for a raised feature level. */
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
    '--sort=name',
    '--owner=0',
    '--group=0',
    '--numeric-owner',
    '--sparse',
  ];
  execFileSync('tar', [...options, '-czf', join(target, archive), '-C', root, ...readdirSync(root).sort()]);
}

/** Sends a message to a server, and returns its answer. */
export async function ask(cluster: Cluster, id: number, message: SentMessage): Promise<Json> {
  const response = await fetch(`http://127.0.0.1:${cluster.port(id)}/messages`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', Connection: 'close' },
    body: JSON.stringify(message),
  });
  return (await response.json()) as Json;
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
