import { expect } from 'chai';
import type { Conversation } from '../../../lab/bench/load/conversation.js';
import { putKey, updateFile } from '../../../lab/bench/load/http.js';

/** A reply is complete with its last byte and not before, and what comes after it is left alone. */
function expectComplete(conversation: Conversation, reply: Buffer): void {
  for (let length = 0; length < reply.length; length += 1)
    expect(conversation.replyLength(reply.subarray(0, length)), `${length} bytes`).to.equal(undefined);
  expect(conversation.replyLength(Buffer.concat([reply, Buffer.from('more')]))).to.equal(reply.length);
}

describe('the protocols of the benchmark: HTTP', () => {
  it('takes head and body as one reply', () => {
    const conversation = updateFile('f');
    conversation.nextRequest();
    expectComplete(conversation, Buffer.from('HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nabcde'));
  });

  it('takes an answer without a body', () => {
    const conversation = putKey('k');
    conversation.nextRequest();
    const reply = Buffer.from('HTTP/1.1 204 No Content\r\nDate: today\r\n\r\n');
    expectComplete(conversation, reply);
    expect(conversation.takeReply(reply)).to.equal(true);
  });

  it('sends each version of a file once, and distinguishes true from false', () => {
    const conversation = updateFile('f');
    expect(conversation.nextRequest().toString()).to.include('<int>1</int>');
    expect(conversation.nextRequest().toString()).to.include('<int>2</int>');
    const replyOf = (body: string): Buffer => Buffer.from(`HTTP/1.1 200 OK\r\n\r\n${body}`);
    expect(conversation.takeReply(replyOf('<boolean>1</boolean>'))).to.equal(true);
    expect(conversation.takeReply(replyOf('<boolean>0</boolean>'))).to.equal(false);
  });
});
