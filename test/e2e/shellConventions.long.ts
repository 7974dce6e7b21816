import { expect } from 'chai';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster, stopEverything, temporaryFolder } from '../../lab/cluster/cluster.js';
import { runScript } from './shell.js';

describe('commands in a shell', () => {
  let cluster: Cluster;
  let folder: string;

  beforeEach(async () => {
    ({ cluster } = await Cluster.startWithLeader(1, { durable: true }));
    folder = temporaryFolder();
  });
  afterEach(stopEverything);

  const run = (script: string, onTerminal = false) =>
    runScript(script, { cwd: folder, env: { SURFSTORE_CLUSTER: cluster.configFile } }, onTerminal);

  it('fail when only a part of their output fits into the file', async () => {
    writeFileSync(join(folder, 'f'), 'x'.repeat(3_000));
    await run('surfstore put f; surfstore kv put k --file f');
    for (const command of ['cat f', 'kv get k', '--help']) {
      const { status, stderr } = await run(`ulimit -f 1; surfstore ${command} >out`);
      expect(status, command).to.equal(1);
      expect(stderr).to.include('cannot write the answer to stdout: EFBIG');
    }
  });

  it('do not take an input that cannot be read for an empty one', async () => {
    const { stdout, stderr } = await run(
      'echo kept | surfstore put - f >out; surfstore put - f <.; surfstore cat f',
    );
    expect(stdout).to.equal('kept\n');
    expect(stderr).to.include('the input cannot be read (EISDIR');
  });

  it('finish their work and keep their exit code when the reader has gone, unless they only print', async () => {
    const { stdout } = await run(`
      echo 1 | surfstore put - f >out; mkdir a; exec 3> >(:); wait $!
      for command in 'sync a --json' 'update f 9 h' watch 'status --watch'; do surfstore $command >&3; echo $?; done`);
    expect(stdout).to.equal('0\n1\n0\n0\n');
    expect(readdirSync(join(folder, 'a'))).to.include('f');
  });

  it('escape control characters on a terminal, in JSON and in errors', async () => {
    const name = 'a\u009b\u202e\u{e0041}';
    mkdirSync(join(folder, 'a'));
    writeFileSync(join(folder, 'a', name), 'x');
    for (const command of [
      'sync a --json',
      `update '${name}' 1 ${'a'.repeat(64)}; surfstore blocks verify --json`,
      `kv get '${name}'`,
      `mv '${name}x' b`,
      `'${name}'`,
    ]) {
      const { stdout } = await run(`surfstore ${command}`, true);
      expect(stdout, command)
        .to.include('a\\u009b\\u202e\\udb40\\udc41')
        .and.not.match(/[\u009b\u202e]/);
    }
  });

  const transact = (text: string) => {
    writeFileSync(join(folder, 't.json'), text);
    return run('surfstore transact --file t.json');
  };

  it('read a transaction as one step, as JSON Lines, and as the body of the HTTP call', async () => {
    const step = (key: string): string =>
      JSON.stringify({ key, ifRevision: 0, value: ['9007199254740993', 2 ** 53] });
    const body = `{"steps": [${step('d')}],\n"request": "once", "timeout_ms": 20000}`;
    for (const text of [step('a'), `${step('b')}\r\n\r\n${step('c')}\r\n`, body, body])
      expect(await transact(text), text).to.include({ status: 0, stderr: '' });
    expect((await run('surfstore kv list')).stdout).to.equal('a\nb\nc\nd\n');
  });

  it('name comments, trailing commas and rounded numbers in JSON', async () => {
    for (const [text, status, message] of [
      [`// Ada's\n[{"key": "a", "value": 1}]`, 2, 'JSON allows no comments'],
      ['[{"key": "http://a", "value": 1},\n]', 2, 'JSON allows no trailing commas'],
      ['{"key": "a", "value": 1}\n{"key"', 2, 't.json, line 2, is not JSON'],
      ['[{"key": "a", "value": 9007199254740993}]', 2, 'would be rounded'],
    ] as const)
      expect(await transact(text))
        .to.include({ status })
        .and.have.property('stderr')
        .that.includes(message);
  });

  it('stop reading an input that no request can carry, and accept one that the servers allow', async () => {
    const large = JSON.stringify([{ key: 'a', value: 'x'.repeat(9e6) }]);
    expect((await transact(large)).stderr).to.include('t.json is larger than the 8388608 bytes');
    for (const command of ['transact', 'kv put k', 'update f 1'])
      expect((await run(`yes | surfstore ${command} --file -`)).stderr).to.include(
        'stdin is larger than the 8388608',
      );
    expect(await transact(`[${' '.repeat(20e6)}{"key": "a", "value": 1}]`)).to.include({ status: 0 });
    await cluster.kill(0);
    await cluster.startServer(0, ['--body-bytes-max', '10000000']);
    expect(await transact(large)).to.include({ status: 0 });
  });

  const piped = '<(cat "$SURFSTORE_CLUSTER")';

  for (const [command, operands] of [
    ['transact', ''],
    ['kv put', 'k'],
  ] as const)
    it(`read the cluster file from a pipe in ${command} with a large input`, async () => {
      await cluster.kill(0);
      await cluster.startServer(0, ['--body-bytes-max', '10000000']);
      writeFileSync(join(folder, 'large'), JSON.stringify([{ key: 'a', value: 'x'.repeat(9e6) }]));
      expect(await run(`surfstore ${command} ${piped} ${operands} --file large`)).to.include({
        stderr: '',
        status: 0,
      });
    });

  for (const [command, operands, expected] of [
    ['update', 'f 1 --file <(yes)', 'is larger than the 8388608 bytes'],
    ['member add', '0', 'the only voter is server 0'],
    ['member move', '0', 'the only voter is server 0'],
    ['member remove', '1', 'the remaining voters have all their blocks'],
    ['sync', '. && echo finished', 'finished'],
  ] as const)
    it(`read the cluster file from a pipe in ${command}`, async () => {
      const { stdout, stderr } = await run(`SURFSTORE_CLUSTER= surfstore ${command} ${piped} ${operands}`);
      expect(stdout + stderr).to.include(expected);
    });

  it('keep a server running under nohup, and open no debugger on SIGUSR1', async () => {
    await cluster.kill(0);
    const { status, stderr } = await run(`
      nohup "\${main[@]}" server $SURFSTORE_CLUSTER 0 &
      surfstore status --wait-leader 30s; kill -USR1 $!; kill -HUP $!; surfstore kv put k v; kill $!; wait $!`);
    expect(status).to.equal(0);
    expect(stderr)
      .to.include('stopping on SIGTERM')
      .and.not.match(/debugger|inspector|SIGHUP/i);
  });

  it('name the versions of Node.js that a data directory needs', async () => {
    writeFileSync(join(folder, 'older.cjs'), "delete require('node:zlib').crc32;");
    const { stderr } = await run(
      'NODE_OPTIONS="-r ./older.cjs" surfstore server $SURFSTORE_CLUSTER 0 --data-dir d',
    );
    expect(stderr).to.include('install Node.js ^20.15 || >=22.2 <22.7 || >=22.8');
  });
});
