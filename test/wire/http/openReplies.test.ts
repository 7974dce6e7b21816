import { expect } from 'chai';
import { within } from '../../../lab/cluster/waiting.js';
import { OpenReplies, UnfinishedReply } from '../../../src/wire/http/limits.js';

const bytes = (length: number): Uint8Array => new Uint8Array(length);

describe('http: what all open replies hold', () => {
  it('is limited, and free again when a reply is over, which it may say twice', () => {
    const replies = new OpenReplies(100);
    const close = replies.open([bytes(60)]);
    expect(replies.open([bytes(50)])).to.equal(null);
    expect(replies.open([bytes(40)])).not.to.equal(null);
    expect(replies.bytes).to.equal(100);
    close?.();
    close?.();
    expect(replies.bytes).to.equal(40);
    expect(replies.open([bytes(60)])).not.to.equal(null);
  });

  it('counts bytes that replies share once, until the last of them is over', () => {
    const replies = new OpenReplies(100);
    const shared = bytes(80);
    const closes = Array.from({ length: 50 }, () => replies.open([shared]));
    expect(replies.bytes).to.equal(80);
    for (const close of closes.slice(1)) close?.();
    expect(replies.bytes).to.equal(80);
    expect(replies.open([shared, bytes(21)])).to.equal(null);
    closes[0]?.();
    expect(replies.bytes).to.equal(0);
  });

  it('lets a reply that is alone be as long as it is', () => {
    const replies = new OpenReplies(100);
    expect(replies.open([bytes(1_000)])).not.to.equal(null);
    expect(replies.open([bytes(1)])).to.equal(null);
  });

  it('includes replies that are still being made', () => {
    const replies = new OpenReplies(100);
    const one = new UnfinishedReply(replies);
    const other = new UnfinishedReply(replies);
    expect(one.add(bytes(60))).to.equal(true);
    expect(other.add(bytes(40))).to.equal(true);
    expect(other.add(bytes(1))).to.equal(false);
    other.release();
    expect(replies.bytes).to.equal(60);
    // It is alone now.
    expect(one.add(bytes(200))).to.equal(true);
    one.release();
    expect(replies.bytes).to.equal(0);
  });

  it('admits waiting replies in their order, and they hold nothing meanwhile', async () => {
    const replies = new OpenReplies(100);
    const [first, gone, second, third] = [0, 1, 2, 3].map(() => new UnfinishedReply(replies));
    for (const reply of [first, second, third]) expect(reply?.reserve(30)).to.equal(true);
    const waits = [gone, second, third].map(async (reply) => reply?.waitFor(80));
    expect(replies.bytes).to.equal(30);
    gone?.release();
    first?.release();
    expect([await waits[0], await waits[1], third?.bytes]).to.deep.equal([false, true, 0]);
    second?.release();
    expect([await waits[2], replies.bytes]).to.deep.equal([true, 80]);
  });

  it('refuses the waiting replies that do not fit when no memory comes free', async () => {
    const replies = new OpenReplies(100, 1);
    replies.open([bytes(60)]);
    const waits = [50, 10].map((length) => new UnfinishedReply(replies).waitFor(length));
    expect(await within(Promise.all(waits), 10_000, 'the refusal')).to.deep.equal([false, true]);
  });
});
