// The messages of the etcd API for tests. They come from npm's etcd3, so they share no mistakes with the server's.
import { join } from 'node:path';
import protobuf from 'protobufjs';
import { root } from '../cluster/program.js';

/** As in the gateway, 64-bit numbers arrive as strings and zero values are absent. Bytes are Latin-1 strings. */
export interface Message {
  readonly [field: string]: unknown;
  readonly header?: { readonly revision?: string };
  readonly events?: readonly { readonly kv: Message; readonly prev_kv?: Message; readonly type?: unknown }[];
  /** The code and the text with which the call has failed, such as `5 etcdserver: requested lease not found`. */
  readonly failed?: string;
}

/** etcd3 lacks these services. The comparison with etcd shows that the first two declarations are right. */
const LOCK = `package v3lockpb;
  service Lock { rpc Lock(Contender) returns (Answer); rpc Unlock(Key) returns (Answer); }
  message Contender { bytes name = 1; int64 lease = 2; }
  message Key { bytes key = 1; }
  message Answer { etcdserverpb.ResponseHeader header = 1; bytes key = 2; }`;
const ELECTION = `package v3electionpb;
  service Election {
    rpc Campaign(Contender) returns (Victory);
    rpc Proclaim(Claim) returns (Answer);
    rpc Resign(Claim) returns (Answer);
    rpc Leader(Contender) returns (Answer);
    rpc Observe(Contender) returns (stream Answer);
  }
  message Contender { bytes name = 1; int64 lease = 2; bytes value = 3; }
  message Key { bytes name = 1; bytes key = 2; int64 rev = 3; int64 lease = 4; }
  message Claim { Key leader = 1; bytes value = 2; }
  message Victory { etcdserverpb.ResponseHeader header = 1; Key leader = 2; }
  message Answer { etcdserverpb.ResponseHeader header = 1; mvccpb.KeyValue kv = 2; }`;
const HEALTH = `package grpc.health.v1;
  service Health { rpc Check(Subject) returns (Answer); rpc Watch(Subject) returns (stream Answer); }
  message Subject { string service = 1; }
  message Answer { int32 status = 1; }`;

const declarations = new protobuf.Root().loadSync(join(root, 'node_modules/etcd3/proto/rpc.proto'), {
  keepCase: true,
});
for (const text of [LOCK, ELECTION, HEALTH])
  protobuf.parse(`syntax = "proto3"; ${text}`, declarations, { keepCase: true });
// These fields are newer than etcd3.
declarations
  .lookupType('StatusResponse')
  .add(new protobuf.Field('storageVersion', 11, 'string'))
  .add(new protobuf.Field('dbSizeQuota', 12, 'int64'));
declarations.resolveAll();

const PACKAGES: Readonly<Record<string, string>> = {
  Lock: 'v3lockpb',
  Election: 'v3electionpb',
  Health: 'grpc.health.v1',
};

interface Declaration {
  readonly grpcPath: string;
  readonly gatewayPath: string;
  readonly request: protobuf.Type;
  readonly response: protobuf.Type;
}

/** @param name such as `KV/Range`. A method that etcd3 does not know gets empty messages. */
export function declarationOf(name: string): Declaration {
  const [service = '', member = ''] = name.split('/');
  const fullName = `${PACKAGES[service] ?? 'etcdserverpb'}.${service}`;
  const method = declarations.lookupService(fullName).methods[member];
  const empty = declarations.lookupType('StatusRequest');
  return {
    grpcPath: `/${fullName}/${member}`,
    gatewayPath: String(method?.getOption('(google.api.http).post') ?? `/v3/${name.toLowerCase()}`),
    request: method?.resolvedRequestType ?? empty,
    response: method?.resolvedResponseType ?? empty,
  };
}

/** Copies a message and replaces each scalar; undefined removes it. The path is like `.kvs.key`, without indexes. */
export function mapScalars(message: Message, replace: (value: unknown, path: string) => unknown): Message {
  const copy = (value: unknown, path: string): unknown => {
    if (Array.isArray(value)) return value.map((item) => copy(item, path));
    if (typeof value !== 'object' || value === null)
      return value === undefined ? value : replace(value, path);
    const entries = Object.entries(value).map(([name, item]) => [name, copy(item, `${path}.${name}`)]);
    return Object.fromEntries(entries.filter(([, item]) => item !== undefined));
  };
  return copy(message, '') as Message;
}

export function recodeBytes(message: Message, from: BufferEncoding, to: BufferEncoding): Message {
  return mapScalars(message, (value, path) =>
    typeof value === 'string' && /(?:\.keys?|\.range_end|\.value|^(?:\.leader)?\.name)$/.test(path)
      ? Buffer.from(value, from).toString(to)
      : value,
  );
}

export function revisionOf({ header, failed }: Message): number {
  if (header?.revision === undefined)
    throw new Error(`the answer has no revision: ${failed ?? 'no error either'}`);
  return Number(header.revision);
}
