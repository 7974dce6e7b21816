// The cost of a dashboard's viewers: node scripts/viewerCost.mjs [--servers N] [--viewers N] [--rounds N] [--seconds N], after
// npm run build. Starts idle servers and opens the dashboard's stream at one of them, in turns with no viewer. Prints
// the CPU time of that server and of another one, from /proc, and the requests that servers receive from each other.
import { readFileSync } from 'node:fs';
import { Agent, get } from 'node:http';
import { performance } from 'node:perf_hooks';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { quantile } from '../dist/src/util/format.js';
import { withCluster } from './fixtures.mjs';

const { values } = parseArgs({
  options: {
    servers: { type: 'string', default: '5' },
    viewers: { type: 'string', default: '10' },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '20' },
  },
});
const viewers = Number(values.viewers);
const rounds = Number(values.rounds);
const seconds = Number(values.seconds);
/** The kernel counts CPU time in hundredths of a second. */
const TICK_MS = 10;
const fromPeers = new Set(
  ['appendEntries', 'installSnapshot', 'requestVote', 'sample'].map((method) => `surfstore.${method}`),
);
/** The processes that are compared: the one that is looked at, and one that it asks. */
const LOOKED_AT = 1;
const ASKED = 2;

await withCluster({ size: Number(values.servers) }, async (servers, processes) => {
  const ports = servers.map(({ port }) => port);
  while (!(await hasLeader(ports))) await sleep(200);
  await inspect(ports, processes, 0);
  const results = { with: [], without: [] };
  for (let round = 0; round < rounds; round += 1) {
    results.with.push(await inspect(ports, processes, viewers));
    results.without.push(await inspect(ports, processes, 0));
  }
  for (const [name, found] of Object.entries(results)) {
    const ascending = (value) => found.map(value).sort((a, b) => a - b);
    const of = (value) => quantile(ascending(value), 0.5).toFixed(2);
    console.log(
      `${name.padEnd(7)} ${viewers} viewers: ${of(({ lookedAt }) => lookedAt)} % of a core at their server, ` +
        `${of(({ asked }) => asked)} % at another; ${of(({ requests }) => requests)} requests a second from peers, at most`,
    );
  }
});

/** CPU time of two servers with `count` viewers, and the most requests that a server receives from the others. */
async function inspect(ports, processes, count) {
  // As a browser does, which takes the shorter way through the server.
  const agent = new Agent({ keepAlive: true });
  const streams = Array.from({ length: count }, () =>
    get({ port: ports[LOOKED_AT], path: '/ui/events', agent }, (reply) => reply.resume()),
  );
  await sleep(2_000);
  const requestsBefore = await Promise.all(ports.map(requestsAt));
  const before = [cpuMs(processes[LOOKED_AT]), cpuMs(processes[ASKED])];
  const began = performance.now();
  await sleep(seconds * 1_000);
  const lastedMs = performance.now() - began;
  const [lookedAt, asked] = [cpuMs(processes[LOOKED_AT]), cpuMs(processes[ASKED])].map(
    (ms, place) => (100 * (ms - before[place])) / lastedMs,
  );
  const requestsAfter = await Promise.all(ports.map(requestsAt));
  for (const stream of streams) stream.destroy();
  const rates = requestsAfter.map((requests, id) => (1000 * (requests - requestsBefore[id])) / lastedMs);
  return { lookedAt, asked, requests: Math.max(...rates) };
}

function cpuMs({ pid }) {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const [user, system] = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 14).map(Number);
  return (user + system) * TICK_MS;
}

/** Requests of other servers that this one has answered. */
async function requestsAt(port) {
  const lines = (await metricsOf(port)).matchAll(
    /^surfstore_rpc_handled_total\{.*method="([^"]*)".*\} (\d+)$/gm,
  );
  return [...lines].reduce((sum, [, method, count]) => sum + (fromPeers.has(method) ? Number(count) : 0), 0);
}

async function hasLeader(ports) {
  const pages = await Promise.all(ports.map(metricsOf));
  return (
    pages.every((page) => page !== '') && pages.some((page) => /^surfstore_server_is_leader 1$/m.test(page))
  );
}

/** Empty while the server is not there. */
function metricsOf(port) {
  return new Promise((resolve) => {
    get({ port, path: '/metrics', agent: false }, (reply) => resolve(text(reply))).on('error', () =>
      resolve(''),
    );
  });
}
