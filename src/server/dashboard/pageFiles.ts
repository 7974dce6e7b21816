import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { HttpCall } from '../../wire/http/httpCall.js';

const gzipped = promisify(gzip);

/** The only static files that are served, with their types. `raft.html` is in the parent folder of the others. */
const types: ReadonlyMap<string, string> = new Map([
  ['index.html', 'text/html; charset=utf-8'],
  ['app.js', 'text/javascript; charset=utf-8'],
  ['worker.js', 'text/javascript; charset=utf-8'],
  ['app.css', 'text/css; charset=utf-8'],
  ['icon.svg', 'image/svg+xml'],
  ['raft.html', 'text/html; charset=utf-8'],
]);

/** The Content Security Policy of the dashboard: same-origin resources only, and nothing inline. */
const OWN_POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'";
/** Added to the policy of every page: it cannot be framed, and cannot submit forms. */
const EVERY_POLICY = "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

const headers = { 'Referrer-Policy': 'no-referrer' } as const;

interface PageFile {
  readonly type: string;
  readonly policy: string;
  readonly plain: Buffer;
  readonly gzip: Buffer;
}

/** Serves the built files of the page. Each is read on first request and cached. */
export class PageFiles {
  private readonly files = new Map<string, Promise<PageFile>>();

  /** @param folder the build output folder */
  constructor(private readonly folder: URL) {}

  has(name: string): boolean {
    return types.has(name);
  }

  async send(call: HttpCall, name: string): Promise<void> {
    const file = await this.read(name).catch(() => undefined);
    if (file === undefined) {
      call.text(404, 'The dashboard is not built: run npm run build.');
      return;
    }
    const acceptsGzip = call.acceptsGzip();
    const coding = acceptsGzip ? { 'Content-Encoding': 'gzip' } : {};
    call.send(200, file.type, acceptsGzip ? file.gzip : file.plain, {
      ...headers,
      ...coding,
      'Content-Security-Policy': `${file.policy}; ${EVERY_POLICY}`,
      Vary: 'Accept-Encoding',
    });
  }

  private read(name: string): Promise<PageFile> {
    const known = this.files.get(name);
    if (known !== undefined) return known;
    const reading = this.readAnew(name);
    this.files.set(name, reading);
    // Do not cache a failure: the page may be built later.
    reading.catch(() => this.files.delete(name));
    return reading;
  }

  private async readAnew(name: string): Promise<PageFile> {
    const isRaft = name === 'raft.html';
    const plain = await readFile(new URL(isRaft ? '../raft.html' : name, this.folder));
    const policy = isRaft ? policyIn(plain) : OWN_POLICY;
    return { type: types.get(name) ?? '', policy, plain, gzip: await gzipped(plain) };
  }
}

/** Reads the policy from a page's own meta tag, which allows its inline script by hash. */
function policyIn(page: Buffer): string {
  const policy = /<meta http-equiv="Content-Security-Policy" content="([^"]*)">/.exec(page.toString())?.[1];
  if (policy === undefined)
    throw new Error('the page that runs Raft has no policy: it was built by something else');
  return policy;
}

/** The headers for the Raft visualization with an embedded replay. */
export function replayHeaders(page: Buffer): Readonly<Record<string, string>> {
  return { ...headers, 'Content-Security-Policy': `${policyIn(page)}; ${EVERY_POLICY}` };
}

/** The headers of a report: its own scripts may run, and no others, and it loads nothing. */
export function reportHeaders(page: Buffer): Readonly<Record<string, string>> {
  const hashes = [...page.toString().matchAll(/<script>([\s\S]*?)<\/script>/g)].map(
    ([, script = '']) => ` 'sha256-${createHash('sha256').update(script).digest('base64')}'`,
  );
  const policy = `default-src 'none'; style-src 'unsafe-inline'; script-src${hashes.join('') || " 'none'"}`;
  return { ...headers, 'Content-Security-Policy': `${policy}; ${EVERY_POLICY}` };
}
