import { expect } from 'chai';
import { blockedPortWarning } from '../../src/server/dashboard/blockedPorts.js';
import { LONG_TIMEOUT_MS, stopEverything, temporaryFile } from '../../lab/cluster/cluster.js';
import { apartFromLeaders } from '../support/logLines.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { surfstore } from '../../lab/cluster/program.js';
import { until } from '../../lab/cluster/waiting.js';

describe('warnings about a cluster file that works', () => {
  after(stopEverything);

  it('name a line that was ignored, in the log of the server and on stderr of a command', async () => {
    const [port = 0, other = 0] = await freePorts(2);
    const file = temporaryFile('c.txt', `M: 1\nmetdata0: localhost:${other}\nmetadata1: localhost:${port}\n`);
    const server = surfstore(['server', file, '0']);
    await server.firstLine(LONG_TIMEOUT_MS);
    const status = surfstore(['status', file, '--wait-leader', `${LONG_TIMEOUT_MS}ms`]);
    expect(await status.closed).to.equal(0);
    expect(status.stderr).to.match(/^surfstore: .*c\.txt:2: the label is not understood.*\n$/);
    await until('the log', () => server.stderr.endsWith('\n'), LONG_TIMEOUT_MS);
    expect(apartFromLeaders(server.stderr)[0]).to.include({
      level: 40,
      msg: status.stderr.slice('surfstore: '.length, -1),
    });
  });

  it('name a port that browsers refuse', () => {
    for (const port of [5060, 6000, 6666, 10080])
      expect(blockedPortWarning(port)).to.include(`refuse port ${port}: the dashboard`);
    for (const port of [80, 6664, 8080, 9001]) expect(blockedPortWarning(port)).to.equal(undefined);
  });
});
