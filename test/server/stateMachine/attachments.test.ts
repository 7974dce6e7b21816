import type { Command } from '../../../src/server/stateMachine/commandTable.js';
import { expect } from 'chai';
import fc from 'fast-check';
import * as inBrowser from '../../../lab/playground/byteStrings.js';
import { processHeap } from '../../../src/process/heap.js';
import { BACKUP_LEVEL } from '../../../src/server/stateMachine/features.js';
import { valueOfBytes } from '../../../src/protocol/valueInput.js';
import { base64OfParts } from '../../../src/server/peers/frames.js';
import { encodeAuthor, withAuthor } from '../../../src/server/stateMachine/entry/author.js';
import { attachValues, decodeCommand, packCommand } from '../../../src/server/stateMachine/entry/forms.js';
import { commandOf, encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { SnapshotError } from '../../../src/server/stateMachine/statePart.js';
import { hasAttachments } from '../../../src/util/bytes/attachments.js';
import * as native from '../../../src/util/bytes/byteStrings.js';
import { completed } from '../../../src/util/slices/sliced.js';
import { readBase64Call } from '../../../src/wire/xmlrpc/envelopes.js';
import { serializeMethodCall } from '../../../src/wire/xmlrpc/index.js';
import { readMethodCall } from '../../../src/wire/xmlrpc/parser.js';
import { anyBytes, anyText } from '../../support/anyValue.js';
import { SEED } from '../../support/seed.js';

const author = encodeAuthor({ author: { kind: 'token', name: 'é' }, note: 'build № 7' });
const request = { clientId: 'laptop', sequence: 1 };
const forms = {
  plain: encodeCommand,
  packed: (command: Command) => completed(packCommand(command)),
  attached: (command: Command) => attachValues(command) ?? encodeCommand(command),
};

const anyValue = fc.oneof(
  anyBytes.map(valueOfBytes),
  anyText.map((value) => ({ value })),
);
const anyCommand = fc.tuple(anyValue, anyValue).chain(([one, other]) =>
  fc.constantFrom(
    { type: 'kvPut', key: 'a', value: one.value },
    {
      type: 'transact',
      steps: [
        { key: 'a', ...one },
        { file: 'f', hashlist: ['h'] },
        { key: '€', ...other },
      ],
    },
    {
      type: 'kvTxn',
      compare: [{ key: 'a', target: 'value', is: '>', operand: 'YQ==' }],
      success: [{ put: 'a' }, { compare: [], success: [{ put: '\udc80', ...one }], failure: [] }],
      failure: [{ put: 'a', ...other }],
    },
  ),
);

const putOf = (bytes: Buffer) =>
  commandOf({ type: 'transact', steps: [{ key: 'a', ...valueOfBytes(bytes) }] }, request);
const chunksOf = (reader: Iterator<string>) => [...{ [Symbol.iterator]: () => reader }];
const holds = (property: fc.IProperty<never>, numRuns = 40) =>
  fc.assert<never>(property, { seed: SEED, numRuns });

function apply(state: ServiceState, command: string) {
  completed(state.decodeAhead(command));
  return state.apply({ index: state.lastApplied + 1, term: 1, kind: 'command', command });
}

function newState(historyBytes = 300_000) {
  const state = new ServiceState();
  apply(state, encodeCommand({ type: 'raiseLevel', level: 6, historyBytes }));
  return state;
}

function load(chunks: string[], lastApplied = 9) {
  const state = new ServiceState();
  const loader = state.load();
  for (const chunk of chunks) loader.add(chunk);
  loader.install(lastApplied);
  return state;
}

function* damage(text: string) {
  for (let at = 0; at < text.length; at += 1) {
    yield text.slice(0, at);
    yield text.slice(0, at) + String.fromCharCode(text.charCodeAt(at) ^ 1) + text.slice(at + 1);
  }
}

describe(`long values as attachments (seed ${SEED})`, () => {
  it('give the results, sizes and snapshots of the plain form', () => {
    holds(
      fc.property(fc.array(anyCommand, { minLength: 1, maxLength: 4 }), (commands) => {
        const [plain, attached] = [forms.plain, forms.attached].map((write) => {
          const state = newState();
          const texts = commands.map((command) => withAuthor(write(commandOf(command)), author));
          const results = texts.map((text) => [
            state.growthBy(text),
            apply(state, text),
            state.bytesWithHistory,
          ]);
          return {
            results,
            chunks: chunksOf(state.snapshot(4_000)),
            keys: JSON.stringify(state.keys.list()),
          };
        });
        expect(attached).to.deep.equal(plain);
        const loaded = load(attached.chunks, commands.length + 1);
        expect(JSON.stringify(loaded.keys.list())).to.equal(plain.keys);
        const reader = loaded.snapshot(4_000);
        for (const chunk of plain.chunks)
          expect([reader.next().value, reader.remake()()]).to.deep.equal([chunk, chunk]);
      }),
    );
  });

  for (const [first, second] of [
    ['plain', 'attached'],
    ['attached', 'plain'],
    ['packed', 'attached'],
    ['attached', 'packed'],
    ['attached', 'attached'],
  ] as const)
    it(`recognize a retry in the ${second} form after the ${first} form, also after a restore`, () => {
      for (const bytes of [Buffer.alloc(766, 0xff), Buffer.alloc(90_000, 0xff), Buffer.alloc(300_000, '€')]) {
        const state = newState();
        expect(attachValues(putOf(bytes))).to.satisfy(hasAttachments);
        expect(apply(state, forms[first](putOf(bytes)))).to.equal('applied:2');
        for (const each of [state, load(chunksOf(state.frozenView(4_000, BACKUP_LEVEL)))]) {
          expect(apply(each, forms[second](putOf(Buffer.from(bytes).fill('x', 0, 3))))).to.equal('reused');
          expect(apply(each, withAuthor(forms[second](putOf(bytes)), author))).to.equal('applied:2');
        }
      }
    });

  it('are refused if an entry or a chunk is cut or corrupt', () => {
    const text = attachValues(putOf(Buffer.alloc(800, 0xfe)));
    for (const damaged of damage(text)) expect(decodeCommand(damaged)).to.equal(undefined);
    const state = newState();
    apply(state, text);
    const chunk = chunksOf(state.snapshot(100)).find(hasAttachments);
    for (const damaged of damage(chunk)) expect(() => state.load().add(damaged)).to.throw(SnapshotError);
  });

  it('take the heap of their own bytes, and keep no other value of their entry alive', () => {
    const state = newState(0);
    const measure = () => {
      processHeap.collect();
      return processHeap.read().usedBytes;
    };
    const large = valueOfBytes(Buffer.alloc(2_000_000, 0xff));
    const before = measure();
    for (let at = 0; at < 20; at += 1) {
      const steps = [
        { key: `text${at}`, value: 'x'.repeat(2_000) },
        { key: `bytes${at}`, ...large },
        { key: 'same', ...large },
      ];
      apply(state, attachValues({ type: 'transact', steps }));
    }
    expect(measure() - before).to.be.within(30_000_000, 53_000_000);
    expect(state.keys.size).to.equal(41);
  });

  it('are read from XML by the fast path only as the parser reads them', () => {
    const anyDamage = fc.constantFrom('', '=', '==', '-', '_', ' ', '\n', '&', '<', 'é', 'A');
    holds(
      fc.property(anyBytes, fc.nat(130), anyDamage, (bytes, fromEnd, inserted) => {
        const xml = serializeMethodCall('surfstore.propose', [base64OfParts([bytes.toString('latin1')]), 1]);
        const at = xml.length - fromEnd;
        const changed = xml.slice(0, at) + inserted + xml.slice(at + inserted.length);
        const call = readBase64Call(Buffer.from(changed), 'text/xml');
        if (inserted === '') expect(bytes.equals(call.params[0])).to.equal(true);
        if (call !== null) expect(call).to.deep.equal(completed(readMethodCall(changed)));
      }),
      300,
    );
  });

  it('are converted in a browser as in Node.js', () => {
    holds(
      fc.property(anyBytes, (buffer) => {
        const [own, other] = [native, inBrowser].map((module) => {
          const bytes = module.encodeUtf8(buffer.toString());
          const base64 = module.encodeBase64(bytes);
          const decoded = [base64, `${base64}\n`, '/x=='].map(module.decodeBase64);
          const unit = module.borrowUtf16(`€${base64}`).getUint16(0, true);
          return [module.decodeUtf8(bytes), base64, decoded, module.computeChecksum(bytes, 7), unit];
        });
        expect(other).to.deep.equal(own);
      }),
    );
  });
});
