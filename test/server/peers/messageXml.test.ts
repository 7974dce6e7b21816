import { expect } from 'chai';
import fc from 'fast-check';
import type { AppendEntries, Entry, RequestMessage } from '../../../src/raft/types.js';
import { decodeBinaryRequest } from '../../../src/server/peers/binaryRequests.js';
import { decodeRequest } from '../../../src/server/peers/messageCodec.js';
import { messageXml } from '../../../src/server/peers/messageXml.js';
import { parseMethodCall, serializeValuePieces } from '../../../src/wire/xmlrpc/index.js';
import { methodCallBody } from '../../../src/wire/xmlrpc/writer.js';
import { anyCodePoint } from '../../support/anyCodePoint.js';

const LARGE = 64 * 1024;

function appendOf(to: number, entries: readonly Entry[]): AppendEntries {
  return {
    type: 'appendEntries',
    from: 0,
    to,
    term: 3,
    prevLogIndex: 6,
    prevLogTerm: 1,
    entries,
    leaderCommit: 6,
    hasQuorum: true,
    sequence: 9,
    readRound: 2,
  };
}

function entriesOf(commands: readonly string[]): Entry[] {
  return commands.map((command, k) => ({ term: 2, index: 7 + k, kind: 'command', command }));
}

async function received(message: RequestMessage): Promise<unknown> {
  const body = Buffer.concat(methodCallBody('m', [await messageXml(message)])).toString();
  const [text] = parseMethodCall(body).params as string[];
  return decodeRequest(text ?? '');
}

/** The pieces of the parameter that are bytes. */
async function shared(message: AppendEntries): Promise<Uint8Array[]> {
  return [...serializeValuePieces(await messageXml(message))].filter((piece) => typeof piece !== 'string');
}

describe('messages as parameters', () => {
  it('carry commands with escapes as bytes, but only ASCII', async () => {
    const escaped = JSON.stringify({ value: '"a"\n'.repeat(100) });
    const parameterOf = async (command: string) => {
      const xml = await messageXml(appendOf(1, entriesOf([command, 'é'])));
      return parseMethodCall(Buffer.concat(methodCallBody('m', [xml])).toString()).params[0];
    };
    const bytes = Buffer.from((await parameterOf(escaped)) as Uint8Array);
    expect(bytes.toString('latin1').endsWith(escaped)).to.equal(true);
    expect(decodeBinaryRequest(bytes)).to.deep.equal(appendOf(1, entriesOf([escaped, 'é'])));
    for (const other of ['é', '中']) expect(await parameterOf(escaped + other)).to.be.a('string');
  });

  it('arrive as they were sent, whatever is in their commands and however large these are', async () => {
    const command = fc
      .tuple(fc.string({ unit: anyCodePoint }), fc.boolean())
      .map(([text, isLarge]) => (isLarge ? text + '<"&\u{1f600}\ufffe'.repeat(LARGE / 5) : text));
    await fc.assert(
      fc.asyncProperty(fc.array(command, { maxLength: 4 }), async (commands) => {
        const message = appendOf(1, entriesOf(commands));
        expect(await received(message)).to.deep.equal(message);
      }),
      { numRuns: 50 },
    );
  });

  it('carry a long chunk of a snapshot', async () => {
    const message: RequestMessage = {
      type: 'installSnapshot',
      from: 0,
      to: 1,
      term: 3,
      last: { term: 2, index: 9 },
      chunk: 0,
      chunkCount: 1,
      data: '<"&\u{1f600}\ufffe'.repeat(LARGE),
      hasQuorum: true,
      sequence: 9,
      readRound: 2,
    };
    expect(await received(message)).to.deep.equal(message);
  });

  it('share the bytes of a large entry, however much is sent between, and of no small one', async () => {
    const entries = entriesOf(['small', 'x'.repeat(2 * LARGE), 'small too']);
    const toOne = await shared(appendOf(1, entries));
    const between = entriesOf(Array.from({ length: 20 }, () => 'y'.repeat(LARGE / 2)));
    expect(await shared(appendOf(1, between))).to.deep.equal([]);
    const toAnother = await shared(appendOf(2, entries));
    expect(Buffer.concat(toOne).toString()).to.equal(JSON.stringify(entries[1]));
    expect(toAnother).to.have.ordered.members(toOne);
  });
});
