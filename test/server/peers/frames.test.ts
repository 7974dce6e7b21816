import { expect } from 'chai';
import fc from 'fast-check';
import { BODY_BYTES_LIMIT } from '../../../src/config/flags.js';
import { defaultRaftConfig } from '../../../src/raft/config.js';
import { entryBytes } from '../../../src/raft/log.js';
import type { AppendEntries, Entry, RequestMessage } from '../../../src/raft/types.js';
import { decodeFrame, encodeRequest } from '../../../src/server/peers/frames.js';
import { decodeRequest, MessageError } from '../../../src/server/peers/messageCodec.js';
import { readBase64Call } from '../../../src/wire/xmlrpc/envelopes.js';
import { parseMethodCall, serializeMethodCall } from '../../../src/wire/xmlrpc/index.js';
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

async function xmlOf(message: RequestMessage): Promise<string> {
  return serializeMethodCall('m', [await encodeRequest(message)]);
}

async function frameOf(message: RequestMessage): Promise<Buffer> {
  return Buffer.from(parseMethodCall(await xmlOf(message)).params[0] as Uint8Array);
}

async function received(message: RequestMessage): Promise<unknown> {
  const [sent] = parseMethodCall(await xmlOf(message)).params;
  return typeof sent === 'string' ? decodeRequest(sent) : decodeFrame(Buffer.from(sent as Uint8Array));
}

describe('frames', () => {
  it('carry commands of Latin-1 characters as they are, and others inside their JSON', async () => {
    const escaped = JSON.stringify({ value: '"é"\n'.repeat(100) });
    const frame = await frameOf(appendOf(1, entriesOf([escaped, '中', 'x'])));
    const end = frame.indexOf('\n');
    expect(frame.toString('latin1', end + 1)).to.equal(`${escaped}x`);
    expect(frame.toString('utf8', 0, end)).to.include('"command":"中"');
  });

  it('are not used for a message without entries, which stays readable', async () => {
    const [text] = parseMethodCall(await xmlOf(appendOf(1, []))).params;
    expect(decodeRequest(text as string)).to.deep.equal(appendOf(1, []));
  });

  it('are refused when they are cut off anywhere, or have bytes left over', async () => {
    const frame = await frameOf(appendOf(1, entriesOf(['a\nb', '中', 'ü'.repeat(20)])));
    for (let length = 0; length < frame.length; length += 1)
      expect(() => decodeFrame(frame.subarray(0, length)), `${length}`).to.throw(MessageError);
    expect(() => decodeFrame(Buffer.concat([frame, Buffer.of(0)]))).to.throw(MessageError);
  });

  it('give a request or a MessageError, however they are damaged', async () => {
    const frame = await frameOf(appendOf(1, entriesOf(['a\nb', '中', '', 'ü'.repeat(20)])));
    const inserted = fc.oneof(
      fc.string({ maxLength: 2 }),
      fc.constantFrom(
        '-',
        '.5',
        'e9',
        '999999999999',
        '\n',
        'null',
        '[]',
        ',"data":3',
        ',"entries":[7,null]',
      ),
    );
    fc.assert(
      fc.property(fc.nat(frame.length), fc.nat(3), inserted, (at, removed, text) => {
        const damaged = Buffer.concat([
          frame.subarray(0, at),
          Buffer.from(text),
          frame.subarray(at + removed),
        ]);
        try {
          expect(decodeFrame(damaged)).to.have.property('entries').that.is.an('array');
        } catch (error) {
          expect(error).to.be.instanceOf(MessageError);
        }
      }),
      { numRuns: 5_000 },
    );
  });

  it('are taken from their envelope only as the general parser would take them', async () => {
    const xml = await xmlOf(appendOf(1, entriesOf(['abc'])));
    expect(readBase64Call(Buffer.from(xml), 'text/xml')).to.not.equal(null);
    const inserted = fc.constantFrom('', '=', '-', '_', ' ', '\n', '&', '<', '>', 'é', 'A', 'AAAA');
    fc.assert(
      fc.property(fc.nat(xml.length), fc.nat(4), inserted, (at, removed, text) => {
        const damaged = xml.slice(0, at) + text + xml.slice(at + removed);
        const call = readBase64Call(Buffer.from(damaged), 'text/xml');
        if (call !== null) expect(call).to.deep.equal(parseMethodCall(damaged));
      }),
      { numRuns: 5_000 },
    );
  });

  it('arrive as they were sent, whatever is in their commands and however large these are', async () => {
    const command = fc
      .tuple(fc.string({ unit: anyCodePoint }), fc.constantFrom('', '<"&\u{1f600}\ufffe', '<"&\0\xff'))
      .map(([text, repeated]) => text + repeated.repeat(LARGE / 5));
    await fc.assert(
      fc.asyncProperty(fc.array(command, { minLength: 1, maxLength: 4 }), async (commands) => {
        const message = appendOf(1, entriesOf(commands));
        expect(await received(message)).to.deep.equal(message);
      }),
      { numRuns: 50 },
    );
  });

  it('are not used for a command whose Base64 would be more than a peer accepts', async () => {
    const command = 'a'.repeat((BODY_BYTES_LIMIT / 4) * 3);
    const parameter = await encodeRequest(appendOf(1, entriesOf([command])));
    expect(parameter)
      .to.have.property('bytes')
      .within(command.length, BODY_BYTES_LIMIT - 4096);
  });

  it('of a full append pass a proxy that limits bodies to 1 MiB', async () => {
    const { appendEntriesMax, appendBytesMax } = defaultRaftConfig;
    const overhead = entryBytes({ term: 1, index: 1, kind: 'command', command: '' });
    const command = 'x'.repeat(appendBytesMax / appendEntriesMax - overhead);
    const xml = await xmlOf(appendOf(1, entriesOf(Array<string>(appendEntriesMax).fill(command))));
    expect(xml.length).to.be.below(1024 * 1024);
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
});
