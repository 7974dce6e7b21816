import { expect } from 'chai';
import fc from 'fast-check';
import { until } from '../../../../lab/cluster/waiting.js';
import { parseTokens } from '../../../../src/config/tokensFile.js';
import { CLUSTER_KEY } from '../../../../src/protocol/records.js';
import { grantText } from '../../../../src/util/grants.js';
import { closeListeners, rawTo } from '../listeners.js';
import { ALL_TOKENS, bearer, GuardedServer, requestText, tokenOf } from './guardedServer.js';
import { post, rpc, type Request } from './prefixCalls.js';
import { anyCodePoint } from '../../../support/anyCodePoint.js';

const SECRET = '9f86d081884c7d659a2feaa0c55ad015';

describe('permissions in the tokens file', () => {
  const parse = (...lines: string[]) =>
    parseTokens([`peer ${tokenOf('peer')}`, ...lines].join('\n'), 'tokens');

  it('give a token its prefixes, and no level', () => {
    const tokens = parse(
      `Write:Keys=App:a=b/,read:files=my%20fotos%2C%23é/,read:keys=* ${SECRET} laptop-2026-office # ours`,
    );
    expect(tokens.warnings).to.deep.equal([]);
    expect(tokens.holderOf(SECRET)).to.deep.include({
      level: 'open',
      grants: [
        { right: 'write', of: 'keys', prefix: 'App:a=b/' },
        { right: 'read', of: 'files', prefix: 'my fotos,#é/' },
        { right: 'read', of: 'keys', prefix: '' },
      ],
    });
  });

  it('can be copied from a refusal, for any prefix', () =>
    fc.assert(
      fc.property(fc.oneof(fc.string(), fc.string({ unit: anyCodePoint })), (prefix) => {
        const grant = { right: 'read', of: 'files', prefix } as const;
        expect(parse(`${grantText(grant)} ${SECRET}`).holderOf(SECRET)?.grants).to.deep.equal([grant]);
      }),
    ));

  for (const permissions of [
    'write:',
    'write:keys',
    'write:keys=',
    'write:key=a/',
    'keys=a/',
    'operate:keys=a/',
    'write:keys=a/,',
    'write:keys=a/,write',
    'read,write:keys=a/',
    'write:keys=a/,b/',
    'write:keys=a/;read:keys=b/',
    'write:keys=a/*',
    'write:keys="a/"',
    'write:keys=$APP/',
    'write:keys=a#b/',
    'write:keys=100%',
    'write:keys=%FF',
    'write:keys=a\u200b/',
    'write: keys=a/',
    'write:keys= a/',
    'write:keys=a/, read:keys=b/',
    'write:keys=a/ read:keys=a-long-prefix-2',
    'write:keys=my app/',
    'write:keys=my application-number-2',
  ])
    it(`are refused with their line, and without the secret: ${permissions}`, () =>
      expect(() => parse(`${permissions} ${SECRET} app`))
        .to.throw(/^tokens:2: /)
        .with.property('message')
        .not.to.include(SECRET));

  it('are refused after the token, where they would limit nothing', () => {
    expect(() => parse(`write ${SECRET} keys=app-a/`)).to.throw('must be in the first word');
  });

  it('get a warning if the line with * grants more', () => {
    const warnings = (everybody: string) =>
      parse(`write:keys=a/ ${SECRET}`, `${everybody} *`).warnings.length;
    expect(['read', 'write', 'read:keys=b/', 'read:keys=a/b/'].map(warnings)).to.deep.equal([1, 1, 1, 0]);
  });
});

describe('a server with limited tokens', () => {
  let server: GuardedServer;
  const limit = (permissions: string, ...more: string[]) =>
    server.change([...ALL_TOKENS, `${permissions} ${tokenOf('app')} app`, ...more]);
  async function ask([line, body, ...more]: Request, headers = [bearer('app')]): Promise<string> {
    const { status, text } = await server.ask(line, [...headers, ...more], body);
    return `${status} ${text.trim()}`;
  }

  before(async () => {
    await (server = new GuardedServer()).start();
    const steps = ['a/1', 'a/b/1', 'b/1', 'c/d/1', 'c/e/1', '\ue000', '😀'].flatMap((name) => [
      { key: name, value: [] },
      { file: name, hashlist: [] },
    ]);
    await ask(post('/transactions', { steps }), [bearer('write')]);
  });
  after(() => Promise.all([closeListeners(), server.stop()]));

  it('names the missing permission, and allows a condition on a name that may only be read', async () => {
    await limit('write:keys=a/,read:keys=b/');
    expect(await ask(['DELETE /keys/b/1'])).to.equal(
      '403 notAllowed: this call needs the permission write:keys=b/; app has write:keys=a/,read:keys=b/',
    );
    expect(await ask(['GET /metrics'])).to.include('needs a token of level monitor');
    expect(await ask(['GET /blocks'])).to.include(
      'needs a token of level read that is not limited to prefixes',
    );
    expect(
      await ask(
        post('/transactions', {
          steps: [
            { key: 'b/2', ifRevision: 0 },
            { key: 'a/1', value: [] },
          ],
        }),
      ),
    ).to.include('"applied":true');
    for (const action of [{ value: null }, { delete: true }, { ifRevision: 1, renew: true }])
      expect(await ask(post('/transactions', { steps: [{ key: 'b/1', ...action }] }))).to.match(/^403/);
  });

  it('gives a token for keys no files and no blocks, and stores no blocks for a reader of files', async () => {
    const hash = 'a'.repeat(64);
    await limit('write:keys=*');
    for (const request of [
      [`GET /blocks/${hash}`] as const,
      rpc('getblock', hash),
      rpc('hasblocks', []),
      post('/records', { files: ['a/1'] }),
    ])
      expect(await ask(request)).to.include('needs the permission read:files=');
    await limit('write:keys=*,read:files=*');
    expect(await ask([`PUT /blocks/${hash}`, 'x'])).to.include('needs the permission write:files=');
    expect(await ask(['GET /changes?since=0'])).to.include('"changed":true');
  });

  it('lets a token for files create and read the id by which sync recognizes the cluster, but not change it', async () => {
    const send = (type: string, value?: unknown) =>
      ask(post('/messages', { type, payload: { key: CLUSTER_KEY, value } }));
    await limit('write:keys=a/');
    expect(await send('get')).to.match(/^403/);
    await limit('write:files=a/');
    for (const answer of [
      await send('append', { large: 1 }),
      await send('put', ['id']),
      await send('delete'),
    ])
      expect(answer).to.match(/^403/);
    for (const id of ['first', 'second']) expect(await send('append', id)).to.include('success');
    expect(await send('get')).to.include('"value":["first"]');
  });

  it('lists overlapping prefixes in order and in pages, each name once', async () => {
    await limit('read:keys=😀,read:keys=\ue000,read:keys=c/d/,write:keys=a/b/,read:keys=a/,write:keys=a/');
    const pages: string[][] = [];
    for (let after: string | null = ''; after !== null;) {
      const page = JSON.parse(
        (await ask([`GET /keys?limit=2&after=${encodeURIComponent(after)}`])).slice(4),
      ) as { keys: string[]; next: string | null };
      pages.push(page.keys);
      after = page.next;
    }
    expect(pages).to.deep.equal([['a/1', 'a/b/1'], ['c/d/1', '\ue000'], ['😀']]);
    expect(await ask(['GET /ui/folder?of=keys&prefix=c/'])).to.equal(
      '200 {"entries":[{"name":"c/d/","isFolder":true}],"next":null}',
    );
  });

  it('gives each token its own file map', async () => {
    await limit('read:files=a/', `read:files=c/ ${tokenOf('other')}`);
    const names = async (token: string) =>
      (await ask(rpc('getfileinfomap'), [bearer(token)])).match(/(?<=<name>)[^<]+/g);
    expect(await names('read')).to.have.length(7);
    expect(await names('app')).to.deep.equal(['a/1', 'a/b/1']);
    expect(await names('other')).to.deep.equal(['c/d/1', 'c/e/1']);
  });

  it('shares request ids among the tokens of one name, and with no other token', async () => {
    await limit(
      'write:keys=r/',
      `write:keys=r/ ${tokenOf('rotated')} app`,
      `write:keys=r/ ${tokenOf('other')} other`,
    );
    const send = (token: string) =>
      ask(post('/transactions', { steps: [{ key: 'r/1', value: 1 }], request: 'once' }), [bearer(token)]);
    const first = await send('app');
    expect(await send('rotated')).to.equal(first);
    expect(await send('other'))
      .to.match(/^200/)
      .and.not.equal(first);
  });

  it('ends the waiting call of a token that loses its prefix, but not of a token that may still read', async () => {
    await limit('write:keys=a/', `write:keys=a/ ${tokenOf('other')}`);
    const query = { of: 'keys', prefix: 'a/' };
    const { cursor } = JSON.parse((await ask(post('/feed', query))).slice(4)) as { cursor: string };
    const [lost, kept] = ['app', 'other'].map((token) =>
      rawTo(
        server.port,
        requestText(
          'POST /feed',
          [bearer(token), 'Connection: close'],
          JSON.stringify({ ...query, cursor, wait_ms: 60_000 }),
        ),
      ),
    );
    await until(
      'both wait',
      async () => /^surfstore_\w*changes\w* 2$/m.test(await ask(['GET /metrics'], [bearer('read')])),
      60_000,
    );
    await limit('write:keys=a/b/', `read:keys=a ${tokenOf('other')}`);
    await ask(post('/keys/a/1', { type: 'PUT', value: ['news'] }), [bearer('write')]);
    await Promise.all([lost?.closed, kept?.closed]);
    expect(lost?.received()).to.equal('');
    expect(kept?.received()).to.include('news');
  });

  it('limits callers without a token, also on JSON lines, and asks them for a token', async () => {
    await limit('read:keys=a/', 'write:keys=b/ *');
    expect(await ask(['GET /keys/b/1'])).to.equal('200 []');
    for (const request of [
      ['GET /keys/a/1'] as const,
      rpc('getrecords', { keys: ['a/1'] }),
      post('/messages', { type: 'get', payload: { key: 'a/1' } }),
    ])
      expect(await ask(request, [])).to.match(/^401 .*read:keys=a\//s);
    const lines = rawTo(
      server.port,
      ['b/1', 'a/1'].map((key) => `${JSON.stringify({ type: 'get', payload: { key } })}\n`).join(''),
    );
    lines.socket.end();
    await lines.closed;
    expect(lines.received()).to.match(/"success".*\n.*"notAllowed"/);
  });
});
