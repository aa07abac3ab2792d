/** Checking a history piece by piece gives the same verdict as checking it whole. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { CHECK_DEFAULTS, checkPiece } from '../../../sim/check/check_calls.ts';
import { type Call, keysOf, type Op, type Result } from '../../../sim/check/model.ts';
import { HistoryStream, type StreamVerdict } from '../../../sim/check/stream.ts';
import { runs } from '../../long.ts';
import { DOUBTFUL, smallHistories } from './random_calls.ts';

/** Adds the calls as they end and advances after each. `peak` is the most calls held in memory. */
function inPieces(
  calls: readonly Call[],
  order: 'real-time' | 'program',
  pieceMin: number,
  isDeclared = false,
): { verdict: StreamVerdict; peak: number } {
  const stream = new HistoryStream({ ...CHECK_DEFAULTS, order, pieceMin });
  // Declare only the operations that join keys; single keys appear later.
  for (const { op } of calls) if (isDeclared && new Set(keysOf(op)).size !== 1) stream.declare(op);
  const endOf = (call: Call): number => call.return ?? call.call;
  const ending = [...calls].sort((a, b) => endOf(a) - endOf(b) || a.id - b.id);
  let peak = 0;
  for (const [at, call] of ending.entries()) {
    stream.add(call);
    const next = ending[at + 1];
    if (next !== undefined && endOf(next) === endOf(call)) continue;
    const now = endOf(call) + 0.5;
    const pending = calls.filter((other) => other.call < now && endOf(other) > now);
    const verdict = stream.advance(now, pending);
    if (verdict.type !== 'linearizable') return { verdict, peak };
    peak = Math.max(peak, stream.size);
  }
  return { verdict: stream.finishPiece(), peak };
}

function at(id: number, process: number, call: number, end: number, op: Op, result: Result): Call {
  return { id, process, call, return: end, op, result };
}

function scanOf(prefix: string): Op {
  return { type: 'scan', prefix, from: null, to: null, limit: null };
}

describe('the incremental check', () => {
  for (const order of ['real-time', 'program'] as const) {
    it(`agrees with the check of the whole history, in ${order} order`, async () => {
      await fc.assert(
        fc.property(
          fc.oneof(smallHistories(12), smallHistories(10, DOUBTFUL)),
          fc.integer({ min: 1, max: 4 }),
          (history, pieceMin) => {
            const whole = checkPiece(history, { ...CHECK_DEFAULTS, order });
            const pieces = inPieces(history, order, pieceMin, order === 'program');
            expect(pieces.verdict.type).toBe(whole.type);
          },
        ),
        { numRuns: runs(2000) },
      );
    });
  }

  it('checks a scan against keys that appear later but precede it in program order', () => {
    const write = (key: string): Op => ({ type: 'write', key, value: '1' });
    // One process writes a, then b, in a pipeline, and a scan sees b alone.
    const history = (seen: Result): Call[] => [
      at(1, 0, 1, 40, write('a'), { type: 'ok' }),
      at(2, 0, 2, 5, write('b'), { type: 'ok' }),
      at(3, 1, 10, 11, scanOf(''), seen),
    ];
    const both = { type: 'ok', value: [['a', '1'] as const, ['b', '1'] as const] } as const;
    const one = { type: 'ok', value: [['b', '1'] as const] } as const;
    for (const pieceMin of [1, 10]) {
      expect(inPieces(history(both), 'program', pieceMin, true).verdict.type).toBe('linearizable');
      expect(inPieces(history(one), 'program', pieceMin, true).verdict.type).toBe('not linearizable');
      expect(inPieces(history(one), 'real-time', pieceMin).verdict.type).toBe('linearizable');
    }
  });

  it('keeps an empty range separate from a range that contains it', () => {
    const append = { type: 'append', key: 'a', value: '1' } as const;
    const mget = { type: 'mget', keys: ['a'] } as const;
    // Process 2 pipelines an mget and a scan. The scan returns first, before the write that the mget sees.
    const history = [
      at(1, 1, 0, 0, scanOf(''), { type: 'ok', value: [] }),
      at(2, 1, 1, 1, append, { type: 'ok' }),
      at(3, 2, 0, 1, mget, { type: 'ok', value: ['1'] }),
      at(4, 2, 0, 0, scanOf('z'), { type: 'ok', value: [] }),
    ];
    expect(checkPiece(history, { ...CHECK_DEFAULTS, order: 'program' }).type).toBe('linearizable');
    expect(inPieces(history, 'program', 1, true).verdict.type).toBe('linearizable');
  });

  it('uses no more memory for a history twenty times as long', () => {
    const rounds = (count: number): Call[] => {
      const calls: Call[] = [];
      for (let round = 0; round < count; round++) {
        const at = 10 * round;
        const value = String(round);
        const write = { type: 'write', key: 'k', value } as const;
        calls.push(
          { id: 2 * round, process: 0, call: at, return: at + 5, op: write, result: { type: 'ok' } },
          {
            id: 2 * round + 1,
            process: 1,
            call: at + 3,
            return: at + 8,
            op: { type: 'read', key: 'k' },
            result: { type: 'ok', value },
          },
        );
      }
      return calls;
    };
    const short = inPieces(rounds(100), 'real-time', 8);
    const long = inPieces(rounds(2000), 'real-time', 8);
    expect([short.verdict.type, long.verdict.type]).toEqual(['linearizable', 'linearizable']);
    expect(long.peak).toBe(short.peak);
    expect(long.peak).toBeLessThanOrEqual(8);
  });

  it('does not recheck a part of the history that was too hard each time it advances (seed 2300146)', () => {
    let kept = 0;
    const stream = new HistoryStream({
      ...CHECK_DEFAULTS,
      order: 'real-time',
      // A piece this large exceeds even the highest search limit.
      pieceMin: 40,
      cutStatesMax: 2,
      onKept: (why) => {
        expect(why).toBe('too many states');
        kept++;
      },
    });
    for (let id = 0; id < 1000; id++) {
      const op = { type: 'write', key: 'k', value: String(id) } as const;
      stream.add({ id, process: id, call: 10 * id, return: 10 * id + 5, op, result: { type: 'ok' } });
      expect(stream.advance(10 * id + 8, []).type).toBe('linearizable');
    }
    // Five tries with a rising limit, then one each time the piece doubles: 80, 160, 320, 640.
    expect(kept).toBe(9);
    expect(stream.finish().type).toBe('linearizable');
  });

  it('requires an unanswered write to be visible once it is known to have taken effect', () => {
    const settled = (then: string): StreamVerdict => {
      const stream = new HistoryStream({ ...CHECK_DEFAULTS, order: 'real-time', pieceMin: 1 });
      const lost: Call = {
        id: 1,
        process: 0,
        call: 1,
        return: null,
        op: { type: 'write', key: 'k', value: 'late' },
        result: { type: 'unknown' },
      };
      const read = (id: number, call: number, value: string | null): Call => ({
        id,
        process: 1,
        call,
        return: call + 1,
        op: { type: 'read', key: 'k' },
        result: { type: 'ok', value },
      });
      stream.add(lost);
      stream.add(read(2, 5, null));
      expect(stream.advance(10, []).type).toBe('linearizable');
      stream.settle(lost, 12);
      stream.add(read(3, 20, then === 'nothing' ? null : then));
      return stream.finish();
    };
    expect(settled('late').type).toBe('linearizable');
    // Without `settle`, this history would be linearizable.
    expect(settled('nothing').type).toBe('not linearizable');
  });
});

it('lets an unanswered operation take effect before it is retired from the check, but not afterwards', () => {
  const unknown = { type: 'unknown' } as const;
  const lost: Call = {
    id: 1,
    process: -2,
    call: 1,
    return: null,
    op: { type: 'write', key: 'k', value: 'v' },
    result: unknown,
  };
  const verdictOf = (...seen: (string | null)[]): string => {
    const stream = new HistoryStream({ ...CHECK_DEFAULTS, order: 'program', pieceMin: 1 });
    stream.add(lost);
    expect(stream.retire(lost)).toBe(true);
    for (const [at, value] of seen.entries()) {
      const call = 10 * (at + 1);
      stream.add({
        id: at + 2,
        process: 1,
        call,
        return: call + 1,
        op: { type: 'read', key: 'k' },
        result: { type: 'ok', value },
      });
    }
    return stream.finish().type;
  };
  expect([verdictOf('v'), verdictOf(null), verdictOf(null, 'v')]).toEqual([
    'linearizable',
    'linearizable',
    'not linearizable',
  ]);
});
