import { once } from 'node:events';
import { connect } from 'node:net';
import { monitorEventLoopDelay, PerformanceObserver, type PerformanceEntry } from 'node:perf_hooks';
import { expect } from 'chai';
import { FileMapXml } from '../../../src/server/api/xmlrpc/fileXml.js';
import { FileMetadata } from '../../../src/server/stateMachine/fileMetadata.js';
import { serializeMethodCall } from '../../../src/wire/xmlrpc/index.js';
import { closeServers, post, startServer, until } from '../../support/xmlrpcServer.js';

/**
 * How long a turn of the event loop may be, garbage collections not counted: how long these take depends on what else
 * the process holds, here all other tests, and on the cores that are free. Written in one go, the answers would take
 * many times as long.
 */
const TURN_MS_MAX = 20;
const LISTINGS = [
  { count: 10_000, hashesPerFile: 3 },
  { count: 100_000, hashesPerFile: 1 },
];
/** Another process may fall into some of the attempts, not into all. */
const ATTEMPTS_MAX = 5;
/** On a machine that is busy with other things no further attempt is begun after this long. */
const ATTEMPTS_MS_MAX = 8_000;

function filesOf(count: number, hashesPerFile: number): FileMetadata {
  const files = new FileMetadata();
  for (let index = 1; index <= count; index += 1) {
    const hashes = Array.from({ length: hashesPerFile }, (_, block) => `${index}-${block}`.padEnd(64, '0'));
    files.update({ name: `directory/file${index}.txt`, version: 1, hashList: hashes });
  }
  return files;
}

interface Held {
  /**
   * The longest turn of the event loop in milliseconds, less what other processes and the garbage collector took of it.
   */
  readonly longestTurnMs: number;
  /** The delay measured by Node itself, which includes that caused by other processes. */
  readonly delayMs: number;
  readonly turns: number;
  readonly bytes: number;
}

/** Asks for the map once over a socket and watches every turn of the event loop until the answer is complete. */
async function listOnce(port: number): Promise<Held> {
  const socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
  let bytes = 0;
  let tail: Buffer = Buffer.alloc(0);
  socket.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
    tail = chunk.length >= 20 ? chunk.subarray(-20) : Buffer.concat([tail, chunk]).subarray(-20);
  });
  const delay = monitorEventLoopDelay({ resolution: 1 });
  delay.enable();
  const collections: PerformanceEntry[] = [];
  const collector = new PerformanceObserver((list) => collections.push(...list.getEntries()));
  collector.observe({ entryTypes: ['gc'] });
  const turns: { readonly beganAt: number; readonly ms: number }[] = [];
  let wall = performance.now();
  let used = process.cpuUsage();
  socket.write(post(serializeMethodCall('surfstore.getfileinfomap', [])));
  await until(() => {
    const { user, system } = process.cpuUsage(used);
    const turnMs = Math.min(performance.now() - wall, (user + system) / 1000);
    turns.push({ beganAt: wall, ms: turnMs });
    wall = performance.now();
    used = process.cpuUsage();
    return tail.toString().endsWith('</methodResponse>') || socket.destroyed;
  });
  delay.disable();
  socket.destroy();
  // Collections are reported after the turn in which they were.
  await new Promise((resolve) => setImmediate(resolve));
  collections.push(...collector.takeRecords());
  collector.disconnect();
  const collectedMs = (from: number, ms: number): number =>
    collections
      .filter(({ startTime }) => startTime >= from && startTime < from + ms)
      .reduce((sum, { duration }) => sum + duration, 0);
  const longestTurnMs = Math.max(...turns.map(({ beganAt, ms }) => ms - collectedMs(beganAt, ms)));
  return { longestTurnMs, delayMs: delay.max / 1e6, turns: turns.length, bytes };
}

describe('api: a listing over a socket', () => {
  afterEach(closeServers);

  for (const { count, hashesPerFile } of LISTINGS) {
    it(`of ${count} files never holds the event loop for ${TURN_MS_MAX} ms, the first time and later`, async function () {
      this.timeout(60_000);
      const files = filesOf(count, hashesPerFile);
      const began = performance.now();
      const longest = { first: Infinity, later: Infinity };
      for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
        const fileMap = new FileMapXml();
        const { port, close } = await startServer(() =>
          Promise.resolve().then(() => fileMap.write(files.list())),
        );
        for (const when of ['first', 'later'] as const) {
          const held = await listOnce(port);
          report(`${count} files, ${when}`, held);
          expect(held.bytes).to.be.greaterThan(count * 200);
          longest[when] = Math.min(longest[when], held.longestTurnMs);
          // A later listing finds one file changed.
          const [name = '', record] = files.list()[count / 2] ?? [];
          files.update({ name, version: (record?.version ?? 0) + 1, hashList: ['new'] });
        }
        await close();
        if (Math.max(longest.first, longest.later) < TURN_MS_MAX) return;
        if (performance.now() - began > ATTEMPTS_MS_MAX) break;
      }
      expect(longest.first, 'the first listing').to.be.lessThan(TURN_MS_MAX);
      expect(longest.later, 'a later listing').to.be.lessThan(TURN_MS_MAX);
    });
  }
});

function report(what: string, { longestTurnMs, delayMs, turns, bytes }: Held): void {
  console.log(
    `      ${what}: longest turn ${longestTurnMs.toFixed(1)} ms (delay of timers ${delayMs.toFixed(1)} ms), ` +
      `${turns} turns, ${(bytes / 1e6).toFixed(1)} MB`,
  );
}
