import { describe, expect, it } from 'vitest';
import { type Call, findSerialOrder, type SerialModel } from '../../../sim/check/serial_order.ts';

/** A queue of letters. `+a` pushes, `-a` pops and answers a, `-` finds it empty, and `-?` pops with an unknown answer. */
interface QueueCall extends Call {
  readonly text: string;
}

const QUEUE: SerialModel<QueueCall, string> = {
  initial: '',
  statesAfter(queue, { text: [sign, letter] }) {
    if (sign === '+') return [queue + letter];
    return letter === '?' || letter === queue[0] ? [queue.slice(1)] : [];
  },
  isObserver: ({ text }) => text === '-',
  fingerprint: (queue) => queue,
};

function call(text: string, startUs: number, endUs = Number.POSITIVE_INFINITY, after?: Call): QueueCall {
  return { text, startUs, endUs, after };
}

function verdictOf(...calls: QueueCall[]): string {
  return findSerialOrder(calls, QUEUE, 1000).type;
}

describe('the search for a serial order', () => {
  it('reorders calls only if they overlap', () => {
    expect(verdictOf(call('+a', 0, 3), call('+b', 2, 4), call('-b', 5, 6))).toBe('explained');
    expect(verdictOf(call('+a', 0, 1), call('+b', 2, 4), call('-b', 5, 6))).toBe('contradiction');
  });

  it('keeps the order of a pipeline', () => {
    const first = call('+a', 0, 3);
    expect(verdictOf(first, call('+b', 0, 3, first), call('-b', 5, 6))).toBe('contradiction');
  });

  it('names the call that pops an element again', () => {
    const calls = [call('+a', 0, 1), call('-a', 2, 3), call('-a', 4, 5)];
    expect(findSerialOrder(calls, QUEUE, 1000)).toEqual({
      type: 'contradiction',
      order: calls.slice(0, 2),
      state: '',
      stuck: calls[2],
    });
  });

  it('lets a call of unknown outcome take effect late or never, but not early or twice', () => {
    const pushes = [call('+a', 1, 2), call('+b', 3, 4)];
    expect(verdictOf(call('-?', 0), ...pushes, call('-a', 5, 6), call('-', 7, 8))).toBe('explained');
    expect(verdictOf(call('-?', 0), ...pushes, call('-a', 5, 6), call('-b', 7, 8))).toBe('explained');
    expect(verdictOf(call('-?', 0), ...pushes, call('-', 7, 8))).toBe('contradiction');
    expect(verdictOf(...pushes, call('-b', 5, 6), call('-?', 7))).toBe('contradiction');
  });

  it('gives no verdict beyond its limit', () => {
    const pushes = [...'abcdefgh'].map((letter) => call(`+${letter}`, 0));
    expect(verdictOf(...pushes, call('-z', 1, 2))).toBe('undecided');
  });
});
