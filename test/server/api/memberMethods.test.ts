import { expect } from 'chai';
import { errorTable } from '../../../src/protocol/errors.js';
import { FAULT_CODES } from '../../../src/wire/xmlrpc/index.js';
import { Service } from './service.js';

describe('api: the membership methods', () => {
  it('list the servers of the cluster file while there is no configuration, also without a leader', async () => {
    const listing = (await new Service().call('members')) as Map<string, unknown>;
    const { members, ...rest } = Object.fromEntries(listing);
    expect(rest).to.deep.equal({
      index: 0,
      cluster: '',
      server: 0,
      leader: -1,
      isCommitted: true,
      hasAllBlocks: true,
    });
    expect((members as Map<string, unknown>[]).map((member) => Object.fromEntries(member))[2]).to.deep.equal({
      id: 2,
      state: 'voter',
      address: '[::1]:9002',
      directory: '',
      problem: '',
    });
  });

  it('need the leader for a change', async () => {
    const service = new Service();
    expect((await service.fault('addMember', 0, 3, 'host:1')).faultCode).to.equal(errorTable.notLeader.code);
    expect((await service.fault('removeMember', 0, 1, false)).faultCode).to.equal(errorTable.notLeader.code);
  });

  it('refuse in memory, without a leadership transfer', async () => {
    const service = await Service.leading();
    expect((await service.fault('removeMember', 0, 0, false)).faultString).to.match(
      /^notChanged: .*--data-dir/,
    );
    expect(service.node.isLeader).to.equal(true);
  });

  for (const [id, address, code, reason] of [
    [100, 'host:1', FAULT_CODES.INVALID_PARAMS, 'id must be the number of a server, from 0 to 99'],
    [3, 'host', FAULT_CODES.INVALID_PARAMS, 'address: expected host:port'],
    [3, 'host:0', FAULT_CODES.INVALID_PARAMS, 'the port must be a number from 1 to 65535'],
    [3, 'a/b:1', FAULT_CODES.INVALID_PARAMS, 'the host is not valid'],
    [3, `${'a'.repeat(300)}:1`, FAULT_CODES.INVALID_PARAMS, 'at most 260 characters'],
    [3, '127.0.0.1:9000', errorTable.notChanged.code, 'is the address of server 0'],
  ] as const)
    it(`refuse an id or an address: ${reason}`, async () => {
      const service = await Service.leading();
      for (const name of ['addMember', 'moveMember']) {
        const { faultCode, faultString } = await service.fault(name, 0, id, address);
        expect(faultCode).to.equal(code);
        expect(faultString).to.include(reason);
      }
    });
});
