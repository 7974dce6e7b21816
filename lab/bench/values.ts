import { createHash } from 'node:crypto';

/** Values of the size of a Kubernetes object, and of a bundle of certificates. */
export const REAL_VALUES = [4, 100].flatMap((kilobytes) => [
  { name: `${kilobytes} KB of bytes`, bytes: generateBytes(kilobytes * 1000) },
  { name: `${kilobytes} KB of JSON`, bytes: generateJson(kilobytes * 1000) },
]);

function generateBytes(length: number): Buffer {
  return createHash('shake128', { outputLength: length }).digest();
}

/** JSON text of exactly this length, with the usual share of quotes. */
export function generateJson(length: number): Buffer {
  const items = Array.from({ length: length / 100 }, (_item, id) => ({
    id,
    name: `service-${id}`,
    url: `/api?id=${id}&v=1`,
    tags: ['a'],
  }));
  return Buffer.from(JSON.stringify(items, null, 1).padEnd(length));
}
