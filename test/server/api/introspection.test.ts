import { expect } from 'chai';
import { method, FaultTranslator } from '../../../src/server/api/xmlrpc/method.js';
import { text } from '../../../src/server/api/xmlrpc/validate.js';
import { XmlRpcApi } from '../../../src/server/api/xmlrpc/xmlrpcApi.js';
import { parseMethodResponse, serializeMethodResponse } from '../../../src/wire/xmlrpc/index.js';
import { nobody, Service } from './service.js';

describe('api: introspection', () => {
  const service = new Service();
  const names = service.surface.methods.map(({ name }) => name);

  it('system.listMethods gives every canonical name once, sorted', async () => {
    const listed = await service.call('system.listMethods');
    expect(listed).to.deep.equal([...names].sort());
    expect(new Set(listed as string[]).size).to.equal(names.length);
  });

  it('system.listMethods gives names that can be called as they are', async () => {
    for (const name of (await service.call('system.listMethods')) as string[]) {
      expect(service.surface.find(name).name).to.equal(name);
    }
  });

  describe('system.methodSignature', () => {
    const updatefile = ['boolean', 'string', 'int', 'array'];
    /** A method has one more signature for each parameter that may be left out. */
    const signatures: Readonly<Record<string, readonly string[][]>> = {
      ...Object.fromEntries(
        service.operations.map(({ name }) => [`surfstore.${name}`, [['struct', 'struct']]]),
      ),
      'surfstore.ping': [['boolean']],
      'surfstore.getfileinfomap': [['struct']],
      'surfstore.forgetDeleted': [
        ['int', 'int', 'boolean'],
        ['int', 'int', 'boolean', 'boolean'],
      ],
      'surfstore.getforgotten': [['struct']],
      'surfstore.openSession': [['string']],
      'surfstore.tester_getversion': [['int', 'string']],
      'surfstore.logTail': [['string']],
      'surfstore.tokenReport': [['string']],
      'surfstore.hasTokens': [['boolean', 'string']],
      'surfstore.reached': [['string', 'boolean']],
      'surfstore.sample': [
        ['string'],
        ['string', 'boolean'],
        ['string', 'boolean', 'boolean'],
        ['string', 'boolean', 'boolean', 'int'],
      ],
      'surfstore.status': [['struct']],
      'surfstore.trace': [['array']],
      'surfstore.isLeader': [['boolean']],
      'surfstore.isCrashed': [['boolean']],
      'surfstore.transfer': [['int'], ['int', 'int']],
      'surfstore.crash': [['boolean']],
      'surfstore.restore': [['boolean']],
      'surfstore.putblock': [['boolean', 'base64']],
      'surfstore.getblock': [['base64', 'string']],
      'surfstore.hasblocks': [['array', 'array']],
      'surfstore.appendEntries': [['string', 'string']],
      'surfstore.installSnapshot': [['string', 'string']],
      'surfstore.makeUnreachableFrom': [['boolean', 'array']],
      'surfstore.propose': [
        ['string', 'string', 'int'],
        ['string', 'string', 'int', 'string'],
      ],
      'surfstore.proposeAll': [['array', 'array']],
      'surfstore.readIndex': [['int', 'int']],
      'surfstore.requestVote': [['string', 'string']],
      'surfstore.updatefiles': [['array', 'array']],
      'surfstore.members': [['struct'], ['struct', 'boolean']],
      'surfstore.addMember': [['boolean', 'int', 'int', 'string']],
      'surfstore.init': [['boolean']],
      'surfstore.moveMember': [['boolean', 'int', 'int', 'string']],
      'surfstore.removeMember': [['boolean', 'int', 'int', 'boolean']],
      'system.listMethods': [['array']],
      'system.methodSignature': [['array', 'string']],
      'system.methodHelp': [['string', 'string']],
      'system.getCapabilities': [['struct']],
      'system.multicall': [['array', 'array']],
      'surfstore.updatefile': [updatefile, [...updatefile, 'string'], [...updatefile, 'string', 'int']],
    };
    for (const name of names) {
      it(`of ${name} gives its signatures: the type returned, then those of the parameters`, async () => {
        expect(await service.call('system.methodSignature', name)).to.deep.equal(signatures[name]);
      });
    }

    it('knows every name that a call knows', async () => {
      expect(await service.call('system.methodSignature', 'UPDATEFILE')).to.deep.equal(
        signatures['surfstore.updatefile'],
      );
    });

    it('of a method that is none is the fault that a call would be', async () => {
      expect((await service.fault('system.methodSignature', 'gone')).faultCode).to.equal(-32601);
    });
  });

  describe('system.methodHelp', () => {
    for (const { name, parameters, returns } of service.surface.methods) {
      it(`of ${name} says how it is called, what it returns, and what it does in sentences`, async () => {
        const help = (await service.call('system.methodHelp', name)) as string;
        const [usage = '', ...rest] = help.split('\n');
        const list = parameters.map((parameter) => `${parameter.type} ${parameter.name}`).join(', ');
        expect(usage.replaceAll(/[[\]]/g, '')).to.equal(`${name}(${list}) -> ${returns}`);
        expect(usage.includes('[')).to.equal(parameters.some(({ isOptional }) => isOptional === true));
        expect(rest.join('\n')).to.match(/^[A-Z][^]{10,}\.$/);
      });
    }

    it('puts the parameters that may be left out in brackets', async () => {
      expect(await service.call('system.methodHelp', 'updatefile')).to.contain(
        '(string filename, int version, array hashlist[, string request[, int epoch]]) -> boolean\n',
      );
    });

    it('of a method that is none is the fault that a call would be', async () => {
      expect((await service.fault('system.methodHelp', '')).faultCode).to.equal(-32601);
    });
  });

  it('system.getCapabilities names the specifications with address and version, in types that can be written', async () => {
    const capabilities = await service.call('system.getCapabilities');
    const read = parseMethodResponse(serializeMethodResponse(capabilities));
    if (!('value' in read) || !(read.value instanceof Map)) throw new Error('it is not a struct');
    expect([...read.value.keys()]).to.include.members([
      'xmlrpc',
      'faults_interop',
      'introspection',
      'system.multicall',
    ]);
    for (const capability of read.value.values()) {
      if (!(capability instanceof Map)) throw new Error('a capability is a struct');
      expect(capability.get('specUrl')).to.match(/^http:\/\//);
      expect(capability.get('specVersion')).to.be.a('number');
    }
  });

  it('sees whatever methods an API has', async () => {
    const extra = method('surfstore.extra', 'read', [text('word')], 'string', 'Says it.', ([word]) => word);
    const surface = new XmlRpcApi([extra], new FaultTranslator({ addressOf: () => undefined }));
    expect(await surface.call('system.listMethods', [], nobody)).to.include('surfstore.extra');
    expect(await surface.call('system.methodHelp', ['extra'], nobody)).to.equal(
      'surfstore.extra(string word) -> string\nSays it.',
    );
    expect(await surface.call('EXTRA', ['hello'], nobody)).to.equal('hello');
  });

  it('answers on a crashed server too', async () => {
    const crashed = new Service();
    crashed.node.crash();
    for (const name of ['system.listMethods', 'system.getCapabilities']) await crashed.call(name);
    await crashed.call('system.methodHelp', 'ping');
  });
});
