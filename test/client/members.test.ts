import { expect } from 'chai';
import { createServer } from 'node:http';
import { Connection } from '../../src/client/cluster/connection.js';
import { discoverServers } from '../../src/client/cluster/discovery.js';
import { SurfStoreClient, type ServerInfo } from '../../src/client/index.js';
import type { MemberTracker } from '../../src/client/cluster/memberTracker.js';
import { currentMembers } from '../../src/cli/shared/clusterArgument.js';
import { changeRefusals, leaderHint } from '../../src/protocol/errors.js';
import { MEMBERS_HEADER } from '../../src/protocol/members.js';
import { noCallEvents } from '../../src/wire/http/clientCall.js';
import { HttpCall } from '../../src/wire/http/httpCall.js';
import { addressOf } from '../../src/wire/net/connections.js';
import { handleXmlRpc, XmlRpcFault, type XmlRpcValue } from '../../src/wire/xmlrpc/index.js';
import { closeServers, listen, until } from '../support/xmlrpcServer.js';
import { clientErrorOf } from './cluster.js';
import { createBudgets } from '../../src/server/admission/budgets.js';

const STALE = new XmlRpcFault(28, `notChanged: ${changeRefusals.staleConfiguration}`);

const struct = (fields: Record<string, XmlRpcValue>): XmlRpcValue => new Map(Object.entries(fields));

/** What a server has in its log. */
interface View {
  readonly cluster: string;
  readonly index: number;
  readonly leader: number;
  readonly members: readonly ServerInfo[];
  readonly isCommitted: boolean;
  /** Undefined: the server sends no header. */
  readonly isReconfigured: boolean | undefined;
}

/** A server that answers from its view. */
class Stub implements ServerInfo {
  readonly host = '127.0.0.1';
  port = 0;
  view: View = { cluster: 'c', index: 1, leader: 0, members: [], isCommitted: true, isReconfigured: false };
  isRemoved = false;
  readonly calls: string[] = [];
  /** Answers a change, given its parameters. */
  onChange: (params: readonly unknown[]) => boolean = () => true;

  private constructor(readonly id: number) {}

  static async start(id: number): Promise<Stub> {
    const stub = new Stub(id);
    const server = createServer((request, response) => {
      const { isReconfigured, index, cluster, members } = stub.view;
      if (isReconfigured !== undefined) response.setHeader(MEMBERS_HEADER, isReconfigured ? index : 0);
      if (request.url === '/admin/status') {
        const listed = members.map((member) => ({ id: member.id, address: addressOf(member) }));
        response.end(JSON.stringify({ id, self: addressOf(stub), cluster, uptime: 1, members: listed }));
      } else
        handleXmlRpc(new HttpCall(request, response, noCallEvents, createBudgets()), {
          dispatch: (name, params) => stub.answer(name.replace('surfstore.', ''), params),
        });
    });
    stub.port = await listen(server);
    return stub;
  }

  get line(): ServerInfo {
    return { id: this.id, host: this.host, port: this.port };
  }

  private answer(method: string, params: readonly unknown[]): XmlRpcValue {
    const { id, view } = this;
    const { cluster, index, leader, isCommitted } = view;
    this.calls.push(method);
    const members = view.members.map((member) =>
      struct({ id: member.id, state: 'voter', address: addressOf(member), directory: 'd', problem: '' }),
    );
    if (method === 'status') return struct({ id, cluster, configurationIndex: index, members });
    if (this.isRemoved) throw new XmlRpcFault(9, 'stopped: removed');
    if (method === 'members') return struct({ index, cluster, server: id, leader, isCommitted, members });
    if (method === 'isLeader') return leader === id;
    const at = view.members.find((member) => member.id === leader) ?? this;
    if (leader !== id) throw new XmlRpcFault(1, `notLeader: ${leaderHint(at)}`);
    return method === 'getfileinfomap' ? new Map() : this.onChange(params);
  }
}

function show(stubs: readonly Stub[], view: Partial<View>): void {
  for (const stub of stubs) stub.view = { ...stub.view, ...view };
}

describe('client: members', () => {
  let a: Stub, b: Stub, c: Stub;
  let tracker: MemberTracker;
  let client: SurfStoreClient;

  /** A client whose list the test can see. */
  function connect(...servers: readonly ServerInfo[]): void {
    const connection = new Connection({ servers, backoff: { minMs: 2, maxMs: 4 } });
    tracker = connection.members;
    client = new SurfStoreClient(connection);
  }
  const ports = (): number[] => tracker.servers.map(({ port }) => port);

  beforeEach(async () => {
    [a, b, c] = await Promise.all([Stub.start(0), Stub.start(2), Stub.start(5)]);
    show([a, b, c], { members: [a] });
    connect(a.line);
  });
  afterEach(async () => {
    client.close();
    await closeServers();
  });

  describe('following', () => {
    it('asks nothing of a cluster without a configuration', async () => {
      show([a], { isReconfigured: undefined });
      await client.getFileInfoMap();
      await tracker.refresh();
      expect(a.calls).to.deep.equal(['getfileinfomap']);
    });

    it('keeps the given servers until a command has changed the members', async () => {
      show([a], { members: [a, b, c] });
      await client.getFileInfoMap();
      expect(a.calls).to.deep.equal(['getfileinfomap']);
      await tracker.refresh();
      expect(ports()).to.deep.equal([a.port]);
    });

    it('learns of new members from a successful call, and drops a removed server', async () => {
      show([a, b, c], { index: 5, isReconfigured: true, members: [a, b, c] });
      await client.getFileInfoMap();
      await until(() => ports().length === 3);
      show([b, c], { index: 9, leader: 5, members: [b, c] });
      a.isRemoved = true;
      await client.getFileInfoMap();
      await until(() => ports().length === 2);
      expect(tracker.servers).to.deep.equal([b.line, c.line]);
    });

    it('finds the leader through a removed server that is the only one it knows', async () => {
      show([a], { index: 5, isReconfigured: true, members: [a, b] });
      show([b, c], { index: 9, isReconfigured: true, leader: 5, members: [b, c] });
      a.isRemoved = true;
      expect(await client.findLeader()).to.deep.equal(c.line);
    });

    it('drops nobody for an uncommitted configuration, and ignores an older one', async () => {
      show([a, b, c], { index: 5, isReconfigured: true, members: [a, b] });
      await client.getFileInfoMap();
      await tracker.refresh();
      show([a, b], { index: 7, isCommitted: false, members: [a] });
      await tracker.refresh();
      expect(ports()).to.deep.equal([a.port, b.port]);
      show([a, b], { index: 3, isCommitted: true, members: [a, c] });
      await tracker.refresh();
      expect(ports()).to.deep.equal([a.port, b.port]);
    });

    it('ignores a server of another cluster at a known address', async () => {
      show([a, b, c], { index: 5, isReconfigured: true, leader: -1, members: [a, b, c] });
      await client.isLeader(0);
      await tracker.refresh();
      show([c], { cluster: 'other', index: 50, leader: 5, members: [c] });
      await client.isLeader(5);
      await tracker.refresh();
      expect(ports()).to.deep.equal([a.port, b.port, c.port]);
    });

    it("keeps its own address of a member while that leads there, and then takes the configuration's", async () => {
      const proxy = await Stub.start(2);
      show([a, b, proxy], { index: 5, isReconfigured: true, members: [a, b] });
      tracker.give([a.line, proxy.line]);
      await client.getFileInfoMap();
      await tracker.refresh();
      expect(ports()).to.deep.equal([a.port, proxy.port]);
      proxy.isRemoved = true;
      await tracker.refresh();
      expect(ports()).to.deep.equal([a.port, b.port]);
    });

    it('skips placeholders, and numbers discovered servers by their ids', async () => {
      tracker.give([{ id: 0, host: 'unused.invalid', port: 1 }, b.line]);
      expect(ports()).to.deep.equal([b.port]);
      show([b, c], { members: [b, c] });
      expect(await discoverServers([c.line])).to.deep.equal([b.line, c.line]);
    });

    it('does not take the members from servers that wait to join, although they are the majority', async () => {
      show([b, c], { cluster: '', index: 0, isReconfigured: undefined, leader: -1, members: [a, b, c] });
      const { newest } = await currentMembers({
        servers: [a, b, c].map(({ line }) => ({ ...line, label: '' })),
      });
      expect(newest?.members.map(({ id }) => id)).to.deep.equal([0]);
    });

    it('gives a command the newest members, although its file lists only a server that is behind', async () => {
      show([a], { index: 5, isReconfigured: true, leader: -1, members: [a, b] });
      show([b, c], { index: 9, isReconfigured: true, leader: 2, members: [b, c] });
      const { servers } = await currentMembers({ servers: [{ ...a.line, label: '' }] });
      expect(servers.map(({ id }) => id)).to.deep.equal([2, 5]);
    });
  });

  describe('changing', () => {
    /** The first attempt is refused after this has happened to the configuration. */
    function refuseOnce(view: Partial<View>): unknown[] {
      const indexes: unknown[] = [];
      a.onChange = ([index]) => {
        if (indexes.push(index) > 1) return true;
        show([a], view);
        throw STALE;
      };
      return indexes;
    }

    it('lists the members of the leader, or of the server that is named', async () => {
      tracker.give([a.line, b.line]);
      show([a, b], { leader: 2, members: [a, b] });
      expect((await client.members()).server).to.equal(2);
      expect((await client.members({ server: 0 })).server).to.equal(0);
    });

    it('sends a change again if the index has changed and the member has not', async () => {
      const indexes = refuseOnce({ index: 4 });
      await client.addMember(2, addressOf(b));
      expect(indexes).to.deep.equal([1, 4]);
    });

    it('does not remove a member that somebody has moved in the meantime', async () => {
      show([a], { members: [a, b] });
      const indexes = refuseOnce({ index: 4, members: [a, { ...c.line, id: 2 }] });
      expect((await clientErrorOf(client.removeMember(2))).message).to.equal(STALE.faultString);
      expect(indexes).to.deep.equal([1]);
    });

    it('does not add a member again after an attempt that may have added it', async () => {
      const faults = [new XmlRpcFault(4, 'steppedDown: lost'), STALE];
      a.onChange = () => {
        throw faults.shift() ?? new Error('a third attempt');
      };
      const { code, outcome } = await clientErrorOf(client.addMember(2, addressOf(b)));
      expect([code, outcome]).to.deep.equal(['refused', 'unknown']);
      expect(a.calls).to.deep.equal(['members', 'addMember', 'addMember']);
    });

    it("makes one attempt with the caller's own index", async () => {
      const indexes = refuseOnce({ index: 4 });
      await clientErrorOf(client.moveMember(0, addressOf(b), { index: 7 }));
      expect(indexes).to.deep.equal([7]);
    });

    it('refuses bad arguments without a call', async () => {
      for (const change of [() => client.addMember(1, 'nowhere'), () => client.removeMember(-1)])
        expect(await change().catch((error: unknown) => error)).to.be.instanceOf(TypeError);
      expect(a.calls).to.deep.equal([]);
    });
  });
});
