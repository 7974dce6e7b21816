import { expect } from 'chai';
import fc from 'fast-check';
import { TooLargeError } from '../../../src/protocol/inputError.js';
import { PACKED_GROWTH_MAX, Proposals } from '../../../src/server/service/proposals.js';
import type { HashList } from '../../../src/protocol/command.js';
import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { encodeMessage } from '../../../src/server/peers/messageCodec.js';
import { bytesOnTheWire } from '../../../src/wire/xml/text.js';
import {
  carriedByXml,
  escapeText,
  serializeMethodCall,
  XmlRpcClient,
} from '../../../src/wire/xmlrpc/index.js';
import { closeServers, startServer } from '../../support/xmlrpcServer.js';
import { Service } from './service.js';

const bodyBytesMax = 20_000;
const peerBytesMax = PACKED_GROWTH_MAX * bodyBytesMax;
const largest = Number.MAX_SAFE_INTEGER;

/** A leader's message to a follower with this one command, and the largest possible numbers. */
function peerMessage(command: string): string {
  return encodeMessage({
    type: 'appendEntries',
    from: largest,
    to: largest,
    term: largest,
    prevLogIndex: largest - 1,
    prevLogTerm: largest,
    entries: [{ term: largest, index: largest, kind: 'command', command }],
    leaderCommit: largest,
    hasQuorum: true,
    sequence: largest,
    readRound: largest,
  });
}

/** @param text the form of the command in the log, by default the plain one */
function peerBytes(command: Command, text = encodeCommand(command)): number {
  return Buffer.byteLength(serializeMethodCall('surfstore.appendEntries', [peerMessage(text)]));
}

async function loggedText(command: Command): Promise<string> {
  return new Proposals(new ServiceState(), bodyBytesMax).textOf(command);
}

/** The text of the refusal, or undefined when the command is accepted. */
async function refusal(command: Command): Promise<string | undefined> {
  try {
    await loggedText(command);
    return undefined;
  } catch (error) {
    if (error instanceof TooLargeError) return error.message;
    throw error;
  }
}

/** Characters that grow the most on one of the ways: quoted twice as JSON, escaped as XML, encoded as UTF-8. */
const growing = [
  '"',
  '\\',
  '<',
  '>',
  '&',
  '\r',
  '\n',
  '\t',
  'é',
  '€',
  '\u{1f600}',
  '\u2028',
  '\u007f',
  '\ufffe',
  '\uffff',
  'a',
];
/** Commands from far below the limit to far above it, each mostly of a few characters repeated. */
const commands = fc
  .tuple(
    fc.array(fc.constantFrom(...growing), { minLength: 1, maxLength: 4 }),
    fc.integer({ min: 100, max: bodyBytesMax }),
    fc.boolean(),
  )
  .map(([characters, length, inName]) => {
    const text = characters.join('').repeat(Math.ceil(length / characters.length));
    return inName ? updateCommand(text, 1, ['h']) : updateCommand('f', 1, [text, text.slice(0, 7)]);
  });

function updateCommand(name: string, version: number, hashList: HashList): Command {
  return { type: 'updateFile', name, version, hashList };
}

describe('api: the size of an update', () => {
  it('that is accepted fits into one request body of a peer, whatever characters it is made of', async () => {
    let accepted = 0;
    await fc.assert(
      fc.asyncProperty(commands, async (command) => {
        if ((await refusal(command)) !== undefined) return;
        accepted += 1;
        expect(peerBytes(command, await loggedText(command))).to.be.at.most(peerBytesMax);
      }),
      { numRuns: 800 },
    );
    expect(accepted).to.be.greaterThan(80);
  });

  it('that is refused leaves no room for the head of a message', async () => {
    let refused = 0;
    await fc.assert(
      fc.asyncProperty(commands, async (command) => {
        const text = await refusal(command);
        if (text === undefined) return;
        refused += 1;
        expect(peerBytes(command)).to.be.greaterThan(bodyBytesMax - 4096);
      }),
      { numRuns: 800 },
    );
    expect(refused).to.be.greaterThan(80);
  });

  it('is refused no earlier than with 4 KiB of room left, for every kind of character', async () => {
    for (const character of growing) {
      const lengths = { fits: 0, not: bodyBytesMax };
      while (lengths.not - lengths.fits > 1) {
        const middle = Math.floor((lengths.fits + lengths.not) / 2);
        const command = updateCommand('f', 1, [character.repeat(middle)]);
        if ((await refusal(command)) === undefined) lengths.fits = middle;
        else lengths.not = middle;
      }
      const longest = updateCommand('f', 1, [character.repeat(lengths.fits)]);
      expect(peerBytes(longest), JSON.stringify(character)).to.be.at.least(bodyBytesMax - 4096);
    }
  });

  it('is named in the refusal, with what is allowed', async () => {
    expect(await refusal(updateCommand('f', 1, ['a'.repeat(30_000)]))).to.equal(
      'the command takes 30076 bytes in the log; at most 15904 are allowed',
    );
  });

  it('is counted as the bytes that would be made', () => {
    const made = (text: string): number => Buffer.byteLength(escapeText(carriedByXml(JSON.stringify(text))));
    for (let code = 0; code <= 0xffff; code += 1) {
      const character = String.fromCharCode(code);
      if (bytesOnTheWire(character) !== made(character)) expect.fail(`U+${code.toString(16)} is miscounted`);
    }
  });

  it('that is accepted is taken by the HTTP server of a peer with the same limit', async () => {
    const { port } = await startServer(() => true, { bodyBytesMax: () => peerBytesMax });
    const client = new XmlRpcClient({ host: '127.0.0.1', port });
    try {
      for (const character of growing) {
        let command = updateCommand('f', 1, []);
        for (let length = 2500; ; length += 100) {
          const longer = updateCommand('f', 1, [character.repeat(length)]);
          if ((await refusal(longer)) !== undefined) break;
          command = longer;
        }
        expect(peerBytes(command)).to.be.greaterThan(15_000);
        expect(
          await client.call('surfstore.appendEntries', [peerMessage(await loggedText(command))]),
        ).to.equal(true);
      }
    } finally {
      client.close();
      await closeServers();
    }
  });

  it('is looked at before the update gets into the log', async () => {
    const service = await Service.leading({ bodyBytesMax });
    const { lastIndex } = service.node.status.core;
    const fault = await service.fault('updatefile', 'f', 1, ['a'.repeat(16_000)]);
    expect(fault.faultCode).to.equal(-32602);
    expect(fault.faultString).to.match(/^the command takes \d+ bytes in the log; at most 15904 are allowed$/);
    expect(service.node.status.core.lastIndex).to.equal(lastIndex);
    expect(await service.call('updatefile', 'f', 1, ['&'.repeat(4000)])).to.equal(true);
  });
});
