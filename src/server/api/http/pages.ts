import type { HttpCall } from '../../../wire/http/httpCall.js';
import { addressOf } from '../../../wire/net/connections.js';
import type { LeaderAddress } from '../../../protocol/errors.js';
import { whyNotReady } from '../../../driver/readiness.js';
import { whenReady } from '../../../util/slices/inSlices.js';
import { escapeText } from '../../../wire/xmlrpc/index.js';
import type { StatusSource } from '../../replica/statusSource.js';
import type { Page, Pages, RequestLevels, Route } from '../apis.js';

const TEXT = 'text/plain; charset=utf-8';

/** Serves the page for GET and HEAD, and for OPTIONS if it is a health check. Any other method gets 405. */
export function servePage(call: HttpCall, makePage: () => Page | Promise<Page>): void {
  if (!call.isRead && !(`${call.request.method ?? ''} ${call.path}` in pageLevels)) {
    call.text(405, 'This page is read with GET.', { Allow: 'GET, HEAD' });
    return;
  }
  void whenReady(makePage(), ({ status, contentType, body }) => {
    if (!call.isGone) call.send(status, contentType, body);
  });
}

export function textPage(status: Page['status'], line: string): Page {
  return { status, contentType: TEXT, body: `${line}\n` };
}

export function versionOf({ version }: StatusSource): object {
  return { name: 'surfstore', version, node: process.version };
}

export function jsonPage(value: object): Page {
  return { status: 200, contentType: 'application/json; charset=utf-8', body: `${JSON.stringify(value)}\n` };
}

/** Supervisors and load balancers have no token. HAProxy sends its health checks with OPTIONS by default. */
export const pageLevels: RequestLevels = {
  'GET /': 'prefix read',
  'GET /livez': 'open',
  'GET /readyz': 'open',
  'GET /leader': 'open',
  'OPTIONS /livez': 'open',
  'OPTIONS /readyz': 'open',
  'OPTIONS /leader': 'open',
  'GET /version': 'open',
};

/**
 * The health check endpoints and other pages for supervisors, load balancers and browsers:
 * - `/livez`: liveness; the process answers.
 * - `/readyz`: readiness; the server takes part in the cluster and reaches a leader. Otherwise 503 with the reason.
 * - `/leader`: the server is ready and is the leader.
 * - `/version`, and a landing page at `/`.
 */
export function probePages(
  source: StatusSource,
  methodNames: readonly string[],
  scheme = 'http',
  whyUnreachable?: (leader: number) => Promise<string | undefined>,
): Pages {
  // Heartbeats arrive over the leader's connection, so they do not show that a follower can forward a call.
  const readyz = (): Page | Promise<Page> => {
    const page = readiness(source);
    const { leader } = source.node.status.core;
    if (page.status !== 200 || leader === null || leader === source.id || whyUnreachable === undefined)
      return page;
    return whyUnreachable(leader).then((reason) =>
      reason === undefined ? page : readiness({ ...source, deniedCalls: new Map([[leader, reason]]) }),
    );
  };
  return new Map([
    ['/', () => landingPage(source, methodNames, scheme)],
    ['/livez', () => textPage(200, 'ok')],
    ['/readyz', readyz],
    ['/leader', () => leadership(source)],
    ['/version', () => jsonPage(versionOf(source))],
  ]);
}

function readiness({ node, deniedCalls, whyNoBootstrap }: StatusSource): Page {
  const reason = whyNotReady(node.status, deniedCalls, whyNoBootstrap?.());
  return reason === undefined ? textPage(200, 'ok') : textPage(503, reason);
}

function leadership(source: StatusSource): Page {
  const page = readiness(source);
  const { role, leader } = source.node.status.core;
  return page.status !== 200 || role === 'leader'
    ? page
    : textPage(503, `not the leader: server ${leader ?? ''} leads`);
}

/** `encodeURI` does not leave brackets alone. */
function urlOf({ host, port }: LeaderAddress, scheme: string): string {
  return `${scheme}://${addressOf({ host: encodeURI(host), port })}/`;
}

/** For a person who opens the server's address in a browser: the server, its state, and its interfaces. */
function landingPage(
  { id, members, node, version }: StatusSource,
  methodNames: readonly string[],
  scheme: string,
): Page {
  const { core, lifecycle } = node.status;
  const state = lifecycle === 'running' ? core.role : lifecycle;
  const leader = core.leader === null ? 'no leader known' : `server ${core.leader} leads`;
  const links = ['/livez', '/readyz', '/leader', '/version', '/metrics', '/admin/status']
    .map((path) => `<a href="${path}">${path}</a>`)
    .join(', ');
  const { host: ownHost, port: ownPort } = members.addressOf(id) ?? { host: 'HOST', port: 'PORT' };
  const rows = members.servers.map((server) => {
    const { id: other } = server;
    const address = escapeText(addressOf(server));
    const url = escapeText(urlOf(server, scheme));
    const link = other === id ? address : `<a href="${url}">${address}</a>`;
    return `<li>server ${other}: ${link}${other === id ? ' (this one)' : ''}</li>`;
  });
  const body = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>SurfStore server ${id}</title>
<style>
:root { color-scheme: light dark; }
body { font: 1rem/1.5 system-ui, sans-serif; max-width: 44rem; margin: 2rem auto; padding: 0 1rem; }
code, li { font-family: ui-monospace, monospace; font-size: 0.9rem; }
ul { columns: 18rem; padding-left: 1.2rem; }
</style>
<h1>SurfStore server ${id} of ${members.ids.length}</h1>
<p><strong>${escapeText(state)}</strong> in term ${core.term}; ${leader}. Version ${escapeText(version)}.</p>
<p><a href="/ui/">The dashboard</a> shows the whole cluster as it changes.</p>
<p>${links}</p>
<h2>Servers of this cluster</h2>
<ul>
${rows.join('\n')}
</ul>
<h2>Keys and values</h2>
<p><code>/values/KEY</code> and <code>/files/NAME</code> with GET, PUT and DELETE;
lists of strings at <code>/keys/KEY</code> with GET and POST; a JSON message by POST to <code>/messages</code>;
or JSON lines on the same port: <code>nc ${escapeText(ownHost)} ${ownPort}</code></p>
<h2>XML-RPC</h2>
<p>POST to <code>/RPC2</code> or <code>/</code>. <code>system.methodHelp</code> describes each method:</p>
<ul>
${methodNames.map((name) => `<li>${escapeText(name)}</li>`).join('\n')}
</ul>
</html>
`;
  return { status: 200, contentType: 'text/html; charset=utf-8', body };
}

/** Renders the metrics. */
interface MetricsSource {
  readonly contentType: string;
  text(): Promise<string>;
}

/** `GET /metrics` for Prometheus (docs/teams/monitoring.md). A crashed server answers it too. */
export class MetricsPage implements Route {
  readonly needs = { 'GET /metrics': 'monitor' } as const;
  readonly acceptsCertificate = true;

  constructor(private readonly source: MetricsSource) {}

  matches(path: string): boolean {
    return path === '/metrics';
  }

  handle(call: HttpCall): void {
    if (!call.isRead) {
      call.text(405, 'Metrics are read with GET.', { Allow: 'GET, HEAD' });
      return;
    }
    const { contentType } = this.source;
    this.source.text().then(
      (body) => servePage(call, () => ({ status: 200, contentType, body })),
      (error: unknown) => {
        call.internalError(error);
        call.text(500, 'internal error: the metrics could not be collected');
      },
    );
  }
}
