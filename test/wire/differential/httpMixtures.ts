import type { Prng } from '../../../lab/kit/prng.js';

/**
 * How the test's route treats a request, which its path says: it acts after reading the body, or without reading it, or
 * acts and closes the connection, or refuses.
 */
const TREATMENTS = ['read', 'read', 'read', 'read', 'skip', 'skip', 'close', 'refuse'];

/** Damage to either line leaves the other, so the request is never refused for its host name. */
const HOST = 'Sec-Surfstore-Client: 1\r\nHost: localhost\r\n';
const BODIES = [
  '',
  'abc',
  '\r\n\r\n',
  'GET /p/skip-smuggled HTTP/1.1\r\nHost: localhost\r\n\r\n',
  'x'.repeat(3_000),
];

/** Headers that the fast path reads itself, or leaves to node:http, or that neither accepts. */
const HEADERS = [
  'X-Empty:',
  'X-Spaces: \t a b \t',
  'Content-Type: application/json',
  'Set-Cookie: a=b',
  'Connection: keep-alive',
  'Connection: Keep-Alive, TE\r\nTE: trailers',
  'Content-Encoding: identity',
  'Connection: Close',
  'Connection: close',
  'Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c',
  'Expect: 100-continue',
  'Expect: a miracle',
  'Host: other.localhost',
  'X: \xe9',
  'X: a\r\n b',
  'X: a\rb',
];

function chunked(body: string): string {
  return `${body === '' ? '' : `${body.length.toString(16)}\r\n${body}\r\n`}0\r\n`;
}

/** The end of a head and a body, most of them of the kind that smuggles requests past a front (RFC 9112, section 11.2). */
const FRAMINGS: readonly ((body: string) => string)[] = [
  (body) => `Transfer-Encoding: chunked\r\n\r\n${chunked(body)}\r\n`,
  (body) => `Transfer-Encoding: chunked\r\n\r\n${chunked(body)}Trailer-Field: 1\r\n\r\n`,
  (body) => `Transfer-Encoding: chunked\r\n\r\n${body}\r\n`,
  (body) => `Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n${chunked(body)}\r\n`,
  (body) => `Content-Length: 1\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
  (body) => `Content-Length: ${body.length + 1}\r\n\r\n${body}`,
  (body) => `Content-Length: ${body.length}\r\n\r\n${body}x`,
  (body) => `Content-Length: ${body.length}\t\r\n\r\n${body}`,
  (body) => `Content-Length:\t${body.length} \r\n\r\n${body}`,
  (body) => `Content-Length: +${body.length}\r\n\r\n${body}`,
  (body) => `Content-Length: 0x${body.length.toString(16)}\r\n\r\n${body}`,
  (body) => `Content-Length: ${body.length}, ${body.length}\r\n\r\n${body}`,
  (body) => `Content-Length : ${body.length}\r\n\r\n${body}`,
  (body) => ` Content-Length: ${body.length}\r\n\r\n${body}`,
  (body) => `Content_Length: ${body.length}\r\n\r\n${body}`,
  (body) => `\r\n${body}`,
  () => '\r\n',
];

const STRAY = ['\0', ' ', '\t', '\r', '\n', '\r\n', ':', '0', 'x', '\x7f', '\xff'];

function requestOf(random: Prng, number: number): string {
  const rarely = (text: string, usual = ''): string => (random.between(1, 12) === 1 ? text : usual);
  const method = rarely(
    random.pick(['HEAD', 'PATCH', 'BREW']),
    random.pick(['GET', 'POST', 'PUT', 'DELETE']),
  );
  const path = `${rarely('http://h')}/p/${random.pick(TREATMENTS)}-${random.pick(['now', 'later'])}-${number}`;
  const headers = Array.from({ length: random.between(0, 1) }, () => `${random.pick(HEADERS)}\r\n`).join('');
  const body = random.pick(BODIES);
  const rest =
    random.between(1, 3) === 1
      ? random.pick(FRAMINGS)(body)
      : `Content-Length: ${body.length}\r\n\r\n${body}`;
  const text = `${method} ${path} HTTP/1.${rarely('0', '1')}\r\n${rarely('', HOST)}${headers}${rest}`;
  const at = random.between(0, Math.min(text.length, 150));
  const damaged = text.slice(0, at) + random.pick(STRAY) + text.slice(at + random.between(0, 1));
  return rarely(damaged, text) + rarely(random.pick(STRAY));
}

/** All that a client sends over one connection, as Latin-1: a few requests, some of them wrong, in pieces. */
export function mixtureOf(random: Prng): string[] {
  const text = Array.from({ length: random.between(1, 5) }, (_, number) => requestOf(random, number)).join(
    '',
  );
  // The end of a head or of chunks is where a cut matters most.
  const emptyLines = [0, ...[...text.matchAll(/\r\n\r\n/g)].map(({ index }) => index)];
  const cuts = Array.from({ length: random.between(0, 4) }, () =>
    random.pick([random.between(1, text.length), random.pick(emptyLines) + random.between(1, 4)]),
  );
  const ends = [0, ...cuts.sort((a, b) => a - b), text.length];
  return ends.slice(1).map((end, number) => text.slice(ends[number], end));
}
