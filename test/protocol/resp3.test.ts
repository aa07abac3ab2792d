import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { answerOfReply } from '../../sim/database/spec/answer.ts';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { errorReply, NO_LIST, OK, type Reply, replyOf } from '../../src/protocol/reply.ts';
import { writeReply } from '../../src/protocol/reply_writer.ts';
import { runs } from '../long.ts';

const text = fc.string({ unit: fc.constantFrom(...'a\r\né_%') });
const { reply } = fc.letrec<{ reply: Reply }>((tie) => ({
  reply: fc.oneof(
    fc.constantFrom(OK, NO_LIST, replyOf(null)),
    fc.oneof(text, fc.integer()).map(replyOf),
    text.map(errorReply),
    fc.record({ type: fc.constant('verbatim'), text }),
    fc.record({ type: fc.constant('double'), value: fc.double({ min: 0, max: 1e6, noNaN: true }) }),
    fc.record({
      type: fc.constantFrom('array', 'set', 'map'),
      items: fc.array(fc.tuple(tie('reply'), tie('reply')), { maxLength: 3 }).map((pairs) => pairs.flat()),
    }),
  ),
}));

function read(bytes: Uint8Array, step: number) {
  const reader = new ReplyReader();
  const answers = [];
  for (let at = 0; at < bytes.length; at += step) {
    reader.push(bytes.subarray(at, at + step));
    for (let next = reader.next(); next !== null; next = reader.next()) answers.push(answerOfReply(next));
  }
  return answers;
}

it('RESP3 carries the same replies as RESP2, however its bytes are split', async () => {
  const property = fc.property(reply, fc.integer({ min: 1, max: 9 }), (said, step) => {
    const [answer] = read(writeReply(said, 2), 1e6);
    expect(read(writeReply(said, 3), step)).toEqual([answer]);
    expect(fromUtf8(writeReply(said, 3))).not.toMatch(/[$*]-1/);
  });
  await fc.assert(property, { seed: 24, numRuns: runs(500) });
});
