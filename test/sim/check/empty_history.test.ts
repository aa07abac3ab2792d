import { describe, expect, it } from 'vitest';
import { CHECK_DEFAULTS, checkCalls } from '../../../sim/check/check_calls.ts';
import { formatHistory } from '../../../sim/check/history_file.ts';
import type { Call } from '../../../sim/check/model.ts';
import { HistoryStream } from '../../../sim/check/stream.ts';
import { runCheck } from './run_check.ts';

const REFUSED: Call = {
  id: 0,
  process: 0,
  call: 1,
  return: 2,
  op: { type: 'write', key: 'k', value: '1' },
  result: { type: 'fail' },
};
const UNKNOWN: Call = { ...REFUSED, id: 1, return: null, result: { type: 'unknown' } };
const FAILED_CAS: Call = { ...REFUSED, id: 2, op: { type: 'cas', key: 'k', expected: '7', value: '8' } };

function streamed(calls: readonly Call[]): string {
  const stream = new HistoryStream({ ...CHECK_DEFAULTS, pieceMin: 1 });
  stream.advance(0, []);
  for (const call of calls) stream.add(call);
  stream.advance(3, []);
  return stream.finish().type;
}

describe('a history in which nothing succeeded', () => {
  it.each<[Call[], string]>([
    [[], 'the history holds no operation'],
    [[REFUSED, UNKNOWN], 'no operation succeeded (2 refused or of unknown outcome)'],
  ])('is an error (%#)', async (calls, message) => {
    expect(() => checkCalls(calls)).toThrow(message);
    expect(() => streamed(calls)).toThrow(message);
    expect(await runCheck(formatHistory(calls))).toEqual({
      code: 2,
      output: `f: ${message}: there is nothing to check\n`,
    });
  });

  it('is checked if a cas failed, because that says what the key held', async () => {
    expect(checkCalls([REFUSED, FAILED_CAS]).type).toBe('linearizable');
    expect(streamed([REFUSED, FAILED_CAS])).toBe('linearizable');
    expect((await runCheck(formatHistory([FAILED_CAS]).replace('"7"', 'null'))).code).toBe(1);
    expect(await runCheck(formatHistory([REFUSED, FAILED_CAS]))).toMatchObject({ code: 2 });
  });
});
