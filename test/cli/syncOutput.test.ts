import { expect } from 'chai';
import { textReport } from '../../src/cli/data/syncOutput.js';
import type { SyncOperation } from '../../src/sync/plan/plan.js';

const upload = (name: string): SyncOperation => ({ kind: 'upload', name, version: 1, content: [] });

describe('the progress bar of a sync', () => {
  const { isTTY } = process.stderr;
  const write = process.stderr.write.bind(process.stderr);
  let shown: string;

  beforeEach(() => {
    shown = '';
    process.stderr.isTTY = true;
    process.stderr.write = (text: string | Uint8Array) => {
      shown += String(text);
      return true;
    };
  });

  afterEach(() => {
    process.stderr.isTTY = isTTY;
    process.stderr.write = write;
  });

  it('ends full, also when an operation was planned a second time', () => {
    const report = textReport(false, false);
    const a = upload('a');
    const b = upload('b');
    report.event({ kind: 'planned', operations: [a, b], bytes: 0 });
    report.event({ kind: 'done', operation: a });
    report.event({ kind: 'planned', operations: [b], bytes: 0 });
    report.event({ kind: 'done', operation: b });
    report.end();
    expect(shown.match(/\d+\/\d+(?= files)/g)?.at(-1)).to.equal('2/2');
  });
});
