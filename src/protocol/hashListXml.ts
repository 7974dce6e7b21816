import { XmlRpcDouble, type XmlRpcValue } from '../wire/xmlrpc/index.js';
import type { HashList } from './command.js';

/** The value that the client sent, of the same types in the same order. */
export function hashListToXml(hashList: HashList): XmlRpcValue {
  if (typeof hashList !== 'object') return hashList;
  if (isArray(hashList)) return hashList.map(hashListToXml);
  if ('base64' in hashList) return Buffer.from(hashList.base64, 'base64');
  if ('i8' in hashList) return BigInt(hashList.i8);
  if ('double' in hashList) return new XmlRpcDouble(Number(hashList.double), hashList.double);
  return new Map(hashList.struct.map(([name, member]) => [name, hashListToXml(member)]));
}

function isArray(hashList: HashList): hashList is readonly HashList[] {
  return Array.isArray(hashList);
}
