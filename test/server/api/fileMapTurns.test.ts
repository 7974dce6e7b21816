import { connect } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect } from 'chai';
import { Budget } from '../../../src/util/budget.js';
import { FileMapXml } from '../../../src/server/api/xmlrpc/fileXml.js';
import { FileMetadata } from '../../../src/server/stateMachine/fileMetadata.js';
import { serializeMethodCall } from '../../../src/wire/xmlrpc/index.js';
import { closeServers, post, startServer } from '../../support/xmlrpcServer.js';

const TURN_MS_MAX = 20;
/** The test's clock advances only by this much for each file that is read, and by a little whenever it is consulted. */
const FILE_MS = 0.01;
const LISTINGS = [
  { count: 10_000, hashesPerFile: 3 },
  { count: 100_000, hashesPerFile: 1 },
];

function filesOf(count: number, hashesPerFile: number): FileMetadata {
  const files = new FileMetadata();
  for (let index = 1; index <= count; index += 1) {
    const hashes = Array.from({ length: hashesPerFile }, (_, block) => `${index}-${block}`.padEnd(64, '0'));
    files.update({ name: `directory/file${index}.txt`, version: 1, hashList: hashes });
  }
  return files;
}

describe('api: a listing over a socket', () => {
  let nowMs = 0;
  beforeEach(() => (performance.now = () => (nowMs += FILE_MS)));
  afterEach(() => Reflect.deleteProperty(performance, 'now'));
  afterEach(closeServers);

  function metered<List extends object>(list: List): List {
    return new Proxy(list, { get: (target, name) => ((nowMs += FILE_MS), Reflect.get(target, name)) });
  }

  /** Asks for the map, and watches every turn of the event loop until the answer is complete. */
  async function listOnce(port: number) {
    const socket = connect(port, '127.0.0.1');
    let bytes = 0;
    let longestTurnMs = 0;
    socket.on('data', (chunk: Buffer) => (bytes += chunk.length));
    socket.write(post(serializeMethodCall('surfstore.getfileinfomap', []), ['Connection: close']));
    while (!socket.destroyed) {
      const beganAt = nowMs;
      await nextTurn();
      longestTurnMs = Math.max(longestTurnMs, nowMs - beganAt);
    }
    return { bytes, longestTurnMs };
  }

  for (const { count, hashesPerFile } of LISTINGS)
    it(`of ${count} files never holds the event loop for ${TURN_MS_MAX} ms, the first time and later`, async () => {
      const files = filesOf(count, hashesPerFile);
      const fileMap = new FileMapXml(new Budget(Infinity));
      const { port } = await startServer(() =>
        Promise.resolve().then(() => fileMap.write(metered(files.list()))),
      );
      for (const when of ['first', 'later']) {
        const beganAt = nowMs;
        const { bytes, longestTurnMs } = await listOnce(port);
        expect(bytes, when).to.be.above(count * 200);
        expect(nowMs - beganAt, when).to.be.above(count * FILE_MS);
        expect(longestTurnMs, when).to.be.below(TURN_MS_MAX);
        // A later listing finds one file changed.
        const [name = '', record] = files.list()[count / 2] ?? [];
        files.update({ name, version: (record?.version ?? 0) + 1, hashList: ['new'] });
      }
    });
});
