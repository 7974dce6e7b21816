import { expect } from 'chai';
import { commandTable, type Command } from '../../../src/server/stateMachine/commandTable.js';
import { decodeCommand } from '../../../src/server/stateMachine/entry/forms.js';
import { commandOf, encodeCommand } from '../../../src/server/stateMachine/entry/encode.js';
import { entryLabel } from '../../../src/server/stateMachine/entry/label.js';
import { ServiceState } from '../../../src/server/stateMachine/serviceState.js';
import { isAsReference, Reference } from '../../../lab/sim/reference.js';

const DIGEST = 'a'.repeat(64);
const GRANT = '{"type":"grantLease","id":"7","ttlMs":1000}';

/** Each type as it appears in logs, and its label. Applied in this order, each takes effect. */
const examples: Readonly<Record<Command['type'], readonly [text: string, label: string]>> = {
  openSession: ['{"type":"openSession","salt":"0123456789"}', 'session'],
  raiseEpoch: ['{"type":"raiseEpoch","epoch":1}', 'epoch 1'],
  updateFile: ['{"type":"updateFile","name":"a","version":1,"hashList":["0"],"epoch":1}', 'a v1'],
  kvPut: ['{"type":"kvPut","key":"a","value":{"b":1}}', 'a={"b":1}'],
  kvAppend: [
    '{"type":"kvAppend","key":"l","items":[1],"request":{"clientId":"me","sequence":1,"opens":true}}',
    'l+=[1]',
  ],
  kvDelete: ['{"type":"kvDelete","key":"a"}', '-a'],
  raiseLevel: ['{"type":"raiseLevel","level":7,"historyBytes":4096}', 'level 7'],
  dateDeletions: ['{"type":"dateDeletions","atMs":5}', 'date'],
  forgetFiles: ['{"type":"forgetFiles","deletedByMs":5,"names":["a","b"]}', 'forget 2'],
  transact: ['{"type":"transact","steps":[{"key":"t","value":1,"ttl_ms":1000}],"epoch":1}', 'transact 1'],
  expireKeys: ['{"type":"expireKeys","keys":[["t",10]]}', 'expire 1'],
  beginTimeline: ['{"type":"beginTimeline","id":"x","atLeast":99}', 'timeline'],
  offerHistory: ['{"type":"offerHistory","bytes":3000}', 'history'],
  keepHistory: ['{"type":"keepHistory","files_bytes":1000,"keys_bytes":2000,"files_for_ms":5}', 'history'],
  kvDeletePrefix: ['{"type":"kvDeletePrefix","prefix":"l"}', '-l*'],
  holdHistory: ['{"type":"holdHistory","of":"keys","revision":100,"untilMs":9}', 'hold keys'],
  retainHistory: ['{"type":"retainHistory","files_for_ms":6,"keys_for_ms":7}', 'history'],
  compactForEtcd: ['{"type":"compactForEtcd","revision":6,"atMs":7}', 'compact keys'],
  dateChanges: ['{"type":"dateChanges","atMs":7,"seen":5,"seenAtMs":6}', 'time'],
  dateHistory: ['{"type":"dateHistory","atMs":7}', 'time'],
  compact: ['{"type":"compact","of":"keys","revision":102}', 'compact keys'],
  grantLease: [GRANT, 'lease'],
  renewLeases: ['{"type":"renewLeases","ids":["7"]}', 'renew 1'],
  expireLeases: ['{"type":"expireLeases","leases":[["7",110]]}', 'expire 1 leases'],
  revokeLease: ['{"type":"revokeLease","id":"7"}', 'revoke'],
  kvTxn: [
    '{"type":"kvTxn","compare":[{"key":"a","target":"created","is":"=","operand":"0"}],"success":[{"put":"a","value":"b"},{"read":{"revision":0}}],"failure":[{"delete":{"key":"a","end":"b"}}]}',
    'txn 2',
  ],
  trimHistory: ['{"type":"trimHistory","of":"keys","revision":113,"archiveBytes":500}', 'trim keys'],
  addTokens: [
    `{"type":"addTokens","tokens":[{"digest":"${DIGEST}","name":"ci","permissions":"read","expires_at":5}]}`,
    'tokens',
  ],
  revokeTokens: [`{"type":"revokeTokens","digests":["${DIGEST}"]}`, 'tokens'],
};

describe('the table of commands', () => {
  it('has an example here for each command', () => {
    expect([...commandTable.keys()]).to.have.members(Object.keys(examples));
  });

  for (const [type, [text, label]] of Object.entries(examples)) {
    it(`writes ${type} with its own members in their order, reads it, and labels it`, () => {
      const members = Object.entries(JSON.parse(text) as object);
      const disordered = decodeCommand(JSON.stringify({ more: 1, ...Object.fromEntries(members.reverse()) }));
      expect(disordered && encodeCommand(commandOf(disordered))).to.equal(text);
      expect(entryLabel({ kind: 'command', command: text })).to.equal(label);
    });
  }

  it('gives each command the effect that the second implementation gives it, and the growth that it announced', () => {
    const state = new ServiceState(100);
    const reference = new Reference(100);
    // The lease has expired by the time of its revocation, so it is granted again.
    const commands = Object.entries(examples).flatMap(([type, [text]]) =>
      type === 'revokeLease' ? [GRANT, text] : [text],
    );
    for (const [place, command] of commands.entries()) {
      const entry = { index: place + 1, term: 1, kind: 'command', command } as const;
      const bytes = state.bytes + state.growthBy(command);
      const result = state.apply(entry);
      expect(result, command)
        .to.match(/^applied|^opened:|^txn:\d+:1:1$/)
        .and.to.equal(reference.apply(entry).result);
      expect(state.bytes, command).to.equal(bytes);
      expect(isAsReference(state, reference), command).to.equal(true);
    }
  });
});
