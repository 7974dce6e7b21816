import { expect } from 'chai';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import xmlrpc from 'xmlrpc';
import { stopEverything, writeClusterFile } from '../../lab/cluster/cluster.js';
import { freePorts } from '../../lab/cluster/ports.js';
import { Program, root } from '../../lab/cluster/program.js';

// The chaos monkey tests the example in example.long.ts, and .ci/run grades it.

function startExample(config: string, id: string): Program {
  return new Program([process.execPath, join(root, 'dist', 'lab', 'example.js'), config, id]);
}

describe('the example server', () => {
  let config: string;
  let client: xmlrpc.Client;

  /** The result of the call, or its fault. */
  const call = (method: string, ...params: unknown[]): Promise<unknown> =>
    new Promise((resolve) => {
      client.methodCall(method, params, (error: unknown, result: unknown) => resolve(error ?? result));
    });

  before(async () => {
    const [port] = await freePorts(1);
    config = writeClusterFile([Number(port)]);
    client = xmlrpc.createClient({ host: '127.0.0.1', port });
    await startExample(config, '0').firstLine();
  });
  after(stopEverything);

  it('has at most 300 lines', () => {
    const lines = readFileSync(join(root, 'lab', 'example.ts'), 'utf8')
      .trimEnd()
      .split('\n');
    expect(lines.length).to.be.at.most(300);
  });

  it('returns a hash list with the types that it was written with', async () => {
    const hashList = ['a', 1, Buffer.from([0, 255])];
    expect(await call('surfstore.updatefile', 'a.txt', 1, hashList)).to.equal(true);
    expect(await call('surfstore.getfileinfomap')).to.deep.equal({ 'a.txt': [1, hashList] });
  });

  it('accepts the name of a method in any letter case, and without its prefix', async () => {
    expect(await call('surfstore.isleader')).to.equal(true);
    expect(await call('getFileInfoMap')).not.to.be.an('error');
  });

  it('answers an unknown method and wrong arguments with a fault', async () => {
    expect(await call('surfstore.toString')).to.include({ faultCode: -32601 });
    expect(await call('surfstore.updatefile', 'a.txt', 'two', [])).to.include({ faultCode: -32602 });
  });

  it('explains an id that is not in the cluster file, without a stack trace', async () => {
    const server = startExample(config, '7');
    expect(await server.closed).to.equal(1);
    expect(server.stderr.trim()).to.contain('7').and.not.contain('\n');
  });
});
