// The records of `getrecords` and `getchanges` in XML-RPC.
import type { Attribution } from '../../../protocol/authors.js';
import { bytesOfName } from '../../../protocol/binaryNames.js';
import type { HashList, JsonValue } from '../../../protocol/command.js';
import type { NamedRecord } from '../../../protocol/records.js';
import { isShort } from '../../../util/slices/values.js';
import { jsonPieces } from '../../../util/slices/writeJson.js';
import {
  carriedByXml,
  escapeText,
  indexOfForbidden,
  PrebuiltXml,
  serializeValuePieces,
  type XmlRpcValue,
} from '../../../wire/xmlrpc/index.js';
import { hashListToXml } from '../../../protocol/hashListXml.js';

/** Whatever is long is converted only while the reply is written, where it counts towards the limit on replies. */
export function recordsToXml(records: readonly NamedRecord[]): XmlRpcValue {
  return arrayOf(records, recordToXml);
}

function recordToXml(record: NamedRecord & Attribution): XmlRpcValue {
  const { name, revision, author } = record;
  const members: Record<string, unknown> = { ...record, revision: String(revision) };
  members['name'] = nameToXml(name);
  if (author) members['author'] = new Map(Object.entries({ ...author, name: nameToXml(author.name) }));
  if ('created' in record) members['created'] = String(record.created);
  if ('replaced' in record) members['replaced'] = String(record.replaced);
  if ('hashlist' in record) members['hashlist'] = hashesToXml(record.hashlist);
  if ('value' in record) members['value'] = valueToXml(record.value);
  return new Map(Object.entries(members as Record<string, XmlRpcValue>));
}

/** A key may have characters that XML cannot carry. It is then sent as base64. */
export function nameToXml(name: string): XmlRpcValue {
  return indexOfForbidden(name) === -1 ? name : Buffer.from(bytesOfName(name), 'latin1');
}

function hashesToXml(hashList: HashList): XmlRpcValue {
  return Array.isArray(hashList) ? arrayOf(hashList, hashesToXml) : hashListToXml(hashList);
}

function valueToXml(value: JsonValue): XmlRpcValue {
  if (isShort(value)) return carriedByXml(JSON.stringify(value));
  return new PrebuiltXml(function* () {
    yield '<value><string>';
    for (const piece of jsonPieces(value)) yield escapeText(carriedByXml(piece));
    yield '</string></value>';
  });
}

function arrayOf<Item>(items: readonly Item[], convert: (item: Item) => XmlRpcValue): XmlRpcValue {
  if (isShort(items)) return items.map(convert);
  return new PrebuiltXml(function* () {
    yield '<value><array><data>';
    for (const item of items) yield* serializeValuePieces(convert(item));
    yield '</data></array></value>';
  });
}
