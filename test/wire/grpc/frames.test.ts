import { expect } from 'chai';
import { FrameReader } from '../../../src/wire/grpc/frames.js';
import { framed } from '../../../lab/cluster/rawGrpc.js';
import { createBudgets } from '../../../src/server/admission/budgets.js';

const { arriving } = createBudgets();

describe('the reader of gRPC frames', () => {
  it('returns the same messages however the bytes are split, and then holds no memory', () => {
    const messages = ['first', '', 'a longer third message', 'x'].map((text) => Buffer.from(text));
    const bytes = Buffer.concat(messages.map(framed));
    const before = arriving.used;
    for (let size = 1; size <= bytes.length; size += 1) {
      const reader = new FrameReader({ overflowed: () => expect.fail() }, arriving);
      const read: Buffer[] = [];
      for (let at = 0; at < bytes.length; at += size) {
        reader.add(bytes.subarray(at, at + size));
        for (let message; (message = reader.read(100)) !== undefined;) read.push(message);
        reader.retain();
      }
      expect(read).to.deep.equal(messages);
      expect(arriving.used).to.equal(before);
    }
  });

  it('drops a backlog of more than 8 MiB', () => {
    let overflows = 0;
    const reader = new FrameReader({ overflowed: () => void (overflows += 1) }, arriving);
    for (let count = 0; count < 9; count += 1) {
      reader.add(Buffer.alloc(2 ** 20));
      reader.retain();
    }
    expect([overflows, reader.length]).to.deep.equal([1, 0]);
  });
});
