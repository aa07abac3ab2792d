import { describe, expect, it } from 'vitest';
import { describeDenial } from '../../src/access/rights.ts';
import { answerTooLong } from '../../src/kv/requests/answers.ts';
import {
  errorResult,
  FAILURES,
  type FixedReason,
  failure,
  type Result,
} from '../../src/kv/requests/result.ts';
import { decodeResult, encodeResult } from '../../src/kv/requests/result_codec.ts';
import { givenUp } from '../../src/kv/transactions/lanes.ts';
import { notOpen } from '../../src/kv/transactions/sessions.ts';

describe('the reason of a failure', () => {
  it.each(Object.keys(FAILURES) as FixedReason[])(
    '%s is recovered by decoding, although it is not encoded as a field',
    (reason) => {
      expect(encodeResult(failure(reason))).toEqual(['error', ...FAILURES[reason]]);
      const list: Result = { type: 'list', items: [failure(reason)] };
      expect(decodeResult(encodeResult(list))).toEqual(list);
    },
  );

  it.each([
    ['session-not-open', notOpen(7)],
    ['write-given-up', givenUp(1, 2)],
    ['answer-too-long', answerTooLong()],
  ])('%s is recovered from a message with figures', (reason, result) => {
    expect(decodeResult(encodeResult(result))).toEqual({ ...result, reason });
  });

  it('is not inferred when the error code differs', () => {
    const other = errorResult('internal', FAILURES['wrong-type'][1]);
    expect(decodeResult(encodeResult(other))).toEqual(other);
  });

  it.each(['command', 'key', 'bucket'] as const)('names the %s that a script was denied', (reason) => {
    const denial = { reason, object: "it's" };
    const encoded = ['script-error', `NOPERM ${describeDenial(denial)}`];
    expect(decodeResult(encoded)).toMatchObject({ denial });
    expect(encodeResult(decodeResult(encoded))).toEqual(encoded);
  });
});
