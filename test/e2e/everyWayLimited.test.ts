import { expect } from 'chai';
import {
  Cluster,
  LONG_TIMEOUT_MS,
  slowElections,
  stopEverything,
  temporaryFile,
} from '../../lab/cluster/cluster.js';
import { exchangeRaw } from '../support/xmlrpcServer.js';
import { HISTORY_BYTES, type GrantedLease, type LeasePage } from '../../src/protocol/history.js';
import { pageLevels } from '../../src/server/api/http/pages.js';
import { messageLevels } from '../../src/server/api/jsonLines/jsonMessages.js';
import { Dashboard } from '../../src/server/dashboard/dashboard.js';
import { MeteredServer, stopServers } from '../server/metrics/meteredServer.js';
import { ALL_TOKENS, bearer, requestText, tokenOf } from '../server/listener/access/guardedServer.js';
import { callsWithName, otherCalls, post, rpc, type Request } from '../server/listener/access/prefixCalls.js';

const PLANTED = ['app-b/planted-name', 'app-b/planted-too', 'app-a'];
const INSIDE = ['app-a/x', 'app-a/../app-b/x', 'app-a/..%2Fapp-b%2Fx'];
const OUTSIDE = [...PLANTED, 'app-b/new', 'app-b/../app-a/x', 'app-a%2Fx', 'APP-A/x', '/app-a/x'];

describe('a token that is limited to app-a/', () => {
  let cluster: Cluster;
  let leader: number;
  let everyCall: string[];
  let lease: string;
  let planted: unknown;

  async function ask(id: number, token: string, [line, body, ...headers]: Request): Promise<string> {
    const answer = await exchangeRaw(
      cluster.port(id),
      requestText(line, [bearer(token), 'Connection: close', ...headers], body),
    );
    return `${answer.status} ${answer.headers.join(' ')}\n${answer.text}`;
  }

  async function json<T = Record<string, unknown>>(id: number, token: string, request: Request): Promise<T> {
    const answer = await ask(id, token, request);
    expect(answer).to.match(/^2/);
    return JSON.parse(answer.slice(answer.indexOf('\n'))) as T;
  }

  function recordsOutside(): Promise<unknown> {
    return Promise.all(
      ['files', 'keys'].map(async (of) => {
        const { records } = await json<{ records: { name: string }[] }>(
          leader,
          'read',
          post('/feed', { of }),
        );
        return records.filter(({ name }) => !name.startsWith('app-a/'));
      }),
    );
  }

  before(async () => {
    const limited = ['app-a', 'app-b'].map(
      (app) => `write:keys=${app}/,write:files=${app}/ ${tokenOf(app)} token of ${app}`,
    );
    const tokens = temporaryFile('tokens', [...ALL_TOKENS, ...limited].join('\n'));
    cluster = await Cluster.start(3, {
      flags: ['--tokens', tokens, ...slowElections],
      inProcess: true,
    });
    leader = await cluster.leader(LONG_TIMEOUT_MS);
    await json(
      leader,
      'operate',
      post('/history/keep', { files_bytes: HISTORY_BYTES, keys_bytes: HISTORY_BYTES }),
    );
    ({ id: lease } = await json<GrantedLease>(leader, 'app-b', post('/leases/grant', { ttl_ms: 3_600_000 })));
    const steps = PLANTED.flatMap((name) => [
      { key: name, value: ['planted-value'], lease },
      { file: name, hashlist: ['planted-hash'] },
    ]);
    await json(leader, 'write', post('/transactions', { steps }));
    planted = await recordsOutside();
    const { routes = [], pages = new Map() } = (await MeteredServer.start()).surfaces;
    everyCall = [
      ...((await ask(leader, 'read', rpc('system.listMethods'))).match(/(?<=<string>)[^<]+/g) ?? []),
      ...routes.flatMap(({ needs }) => Object.keys(needs)),
      ...routes
        .flatMap((route) => (route instanceof Dashboard ? route.endpoints : []))
        .map((path) => `GET /ui/${path}`),
      ...[...pages.keys()].map((path) => `GET ${path}`),
      ...Object.keys(pageLevels),
      ...Object.keys(messageLevels).map((type) => `message ${type}`),
    ];
  });
  after(() => Promise.all([stopEverything(), stopServers()]));
  afterEach(async () => expect(await recordsOutside()).to.deep.equal(planted));

  for (const role of ['leader', 'follower', 'forwarder'])
    describe(`on the ${role}`, () => {
      const id = (): number => (role === 'leader' ? leader : (leader + 1) % 3);
      const forwarding = role === 'forwarder' ? ['Surfstore-Forward: 1'] : [];

      async function expectAll(
        requests: readonly Request[],
        isRefused: boolean,
        secret = /planted/,
      ): Promise<void> {
        for (const request of requests) {
          const [line, body = '', ...headers] = request;
          const answer = await ask(id(), 'app-a', [line, body, ...headers, ...forwarding]);
          const what = `${request.join(' ')} gave ${answer}`;
          expect(answer, what).not.to.match(secret);
          // A call that is invalid would prove nothing.
          expect(answer, what).not.to.match(/^(?:400|405|500)|<int>-32\d\d\d|"invalid"/);

          expect(/^403|notAllowed: /.test(answer), what).to.equal(isRefused);
        }
      }

      for (const [call, requestsFor] of Object.entries(callsWithName))
        it(`reaches nothing else through ${call}`, async () => {
          expect(requestsFor('x'), call).not.to.be.empty;
          await Promise.all([
            ...INSIDE.map((name) => expectAll(requestsFor(`${name}-${role}-${call.length}`), false)),
            ...OUTSIDE.map((name) => expectAll(requestsFor(name), true)),
          ]);
        });

      it('reaches nothing else through any other method, request or message', async () => {
        expect(everyCall).to.include.members(Object.keys({ ...callsWithName, ...otherCalls }));
        await expectAll(Object.values(otherCalls).flat(), false, /planted|[">]app-b|[">]app-a["<]/);
        // A call that is added later belongs into one of those two tables, or must be refused.
        const rest = everyCall.filter((call) => !(call in callsWithName) && !(call in otherCalls));
        await expectAll(
          rest.map((call) => (call.includes(' ') ? [`${call.replace('*', 'x')}?since=0`] : rpc(call))),
          true,
        );
        await expectAll(
          rest
            .filter((call) => !call.includes(' '))
            .map((methodName) => rpc('system.multicall', [{ methodName }])),
          true,
        );
      });

      it('cannot list or follow another prefix, or a wider one', () =>
        expectAll(
          [
            ['GET /keys?prefix=app-b/'],
            ['GET /ui/folder?of=files&prefix=app-b/'],
            post('/messages', { type: 'list', payload: { prefix: 'app-b/' } }),
            ...['', 'app-'].map((prefix) => post('/feed', { of: 'keys', prefix })),
          ],
          true,
        ));

      it('can neither see, join nor revoke the lease of another prefix', async () => {
        await expectAll(
          [
            post('/leases', { id: lease }),
            post('/leases/revoke', { id: lease }),
            [`PUT /values/app-a/k?lease=${lease}`],
          ],
          true,
          /planted|app-b/,
        );
        const { id: own } = await json<GrantedLease>(
          id(),
          'app-a',
          post('/leases/grant', { ttl_ms: 600_000 }),
        );
        await expectAll([[`PUT /values/app-a/leased?lease=${own}`]], false);
        expect(
          (await json<LeasePage>(id(), 'app-a', post('/leases', {}))).leases.map((each) => each.id),
        ).to.deep.equal([own]);
        expect(await json(id(), 'app-a', post('/leases/revoke', { id: own }))).to.deep.equal({ deleted: 1 });
      });

      it('gains nothing from the cursor of another token', async () => {
        for (const of of ['files', 'keys'])
          for (const [token, prefix] of [
            ['app-b', 'app-b/'],
            ['read', ''],
          ] as const) {
            const { cursor } = await json(id(), token, post('/feed', { of, prefix, limit: 1 }));
            await expectAll([post('/feed', { of, prefix, cursor })], true);
            expect(await ask(id(), 'app-a', post('/feed', { of, prefix: 'app-a/', cursor })))
              .to.include('belongs to another listing')
              .and.not.include('planted');
          }
      });

      for (const other of ['app-b', 'write'])
        it(`neither reads nor disturbs the request ids of the token ${other}`, async () => {
          const { clientId } = await json(id(), other, ['POST /sessions']);
          const name = `${role} ${other}`;
          for (const request of [name, { clientId: name, sequence: 1 }, { clientId, sequence: 1 }]) {
            const theirs = post('/transactions', { steps: [{ key: PLANTED[0], ifRevision: 0 }], request });
            const stored = await json(id(), other, theirs);
            await expectAll([theirs], true);
            const isSession = typeof request !== 'string' && request.clientId === clientId;
            for (const own of typeof request === 'string'
              ? [request]
              : [request, { ...request, sequence: 99 }])
              expect(
                await ask(
                  id(),
                  'app-a',
                  post('/transactions', { steps: [{ key: 'app-a/k', value: 1 }], request: own }),
                ),
              ).to.include(isSession ? 'sessionExpired' : '"applied":true');
            if (typeof request !== 'string')
              await ask(
                leader,
                'app-a',
                rpc('updatefile', 'app-a/f', 1, [], { clientId: String(request.clientId), sequence: 100 }),
              );
            expect(await json(id(), other, theirs)).to.deep.equal(stored);
          }
        });

      it('has its own retries take effect once, through any server', async () => {
        const { clientId } = await json<{ clientId: string }>(id(), 'app-a', ['POST /sessions']);
        const [opened] = /(?<=<string>)\d+/.exec(await ask(leader, 'app-a', rpc('openSession'))) ?? [];
        for (const key of [
          role.padEnd(256, 'x'),
          `${role}; sequence=1`,
          `${clientId}; sequence=1`,
          `${opened ?? ''}; sequence=1`,
        ])
          for (const server of [0, 1, 2])
            expect(
              await ask(
                server,
                'app-a',
                post(`/keys/app-a/${role}`, { type: 'APPEND', value: 'v' }, `Idempotency-Key: ${key}`),
              ),
            ).to.match(/^204/);
        expect(await json(id(), 'app-a', [`GET /keys/app-a/${role}`])).to.have.length(4);
      });
    });
});
