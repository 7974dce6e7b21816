import { expect } from 'chai';
import { revisionOf, type Message } from '../../lab/etcd/messages.js';
import type { Call, GrpcClient, GrpcStream, RawClient } from '../../lab/etcd/rawClient.js';

/** The keys that begin with `NAME/`. */
export function below(name: string): Message {
  return { key: `${name}/`, range_end: `${name}0` };
}

/** Returns the revision of the write. */
export async function put(client: RawClient, key: string, value = '', lease?: unknown): Promise<number> {
  return revisionOf(await client.call('KV/Put', { key, value, lease }));
}

export async function grant(client: RawClient, TTL = 600): Promise<string> {
  const { ID, failed } = await client.call('Lease/LeaseGrant', { TTL });
  expect(failed).to.equal(undefined);
  return String(ID);
}

export async function countOf(client: RawClient, range: Message): Promise<number> {
  const { count = 0, failed } = await client.call('KV/Range', range);
  expect(failed).to.equal(undefined);
  return Number(count);
}

/** Expects that the first response only confirms the watcher. */
export async function watch(client: GrpcClient, request: Message): Promise<GrpcStream> {
  const stream = client.open('Watch/Watch');
  stream.send({ create_request: request });
  expect(await stream.responses.next()).to.have.keys('header', 'created');
  return stream;
}

/** Asks for progress, and returns its revision. */
export async function progressOf(stream: GrpcStream): Promise<number> {
  stream.send({ progress_request: {} });
  return revisionOf(await stream.responses.next((message) => message['watch_id'] === '-1'));
}

export function eventRevisionsOf({ responses }: Call): number[] {
  return responses.all.flatMap(({ events = [] }) => events.map(({ kv }) => Number(kv['mod_revision'])));
}
