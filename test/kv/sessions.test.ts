import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import '../../src/kinds/index.ts';
import { encodeWrite } from '../../src/kv/operations/write_codec.ts';
import type { OnceWrite, Write } from '../../src/kv/requests/request.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { StateMachine } from '../../src/kv/state_machine.ts';
import { WINDOW } from '../../src/kv/transactions/sessions.ts';
import type { Store } from '../../src/lsm/store.ts';
import { Rig, TINY } from '../lsm/rig.ts';

const START_MS = 1_700_000_000_000;

class Bench {
  readonly store: Store;
  readonly #machine: StateMachine;
  #index = 0;
  nowMs = START_MS;

  constructor() {
    this.store = new Rig('sessions').open(TINY);
    this.#machine = new StateMachine(this.store);
  }

  write(write: Write): Result {
    const result = this.#machine.apply(++this.#index, encodeWrite(write, this.nowMs), 'wanted');
    if (result === null) throw new Error('no result');
    return result;
  }

  open(idleMs: number): number {
    const result = this.write({ type: 'session-open', idleMs });
    return result.type === 'count' ? result.count : -1;
  }

  once(session: number, number: number, write: OnceWrite): Result {
    return this.write({ type: 'session-write', session, number, write });
  }

  /** Returns the state machine's internal keys, except the one that stores the time. */
  ownKeys(): string[] {
    const names: string[] = [];
    const iterator = this.store.iterator({ lt: new Uint8Array([1]) });
    while (iterator.next()) names.push(fromUtf8(iterator.key().slice()));
    iterator.close();
    return names.filter((key) => key !== '\0t');
  }
}

const increment: OnceWrite = { type: 'add', bucket: 'default', key: utf8('n'), by: 1n };
const one: Result = { type: 'integer', value: 1n };
const two: Result = { type: 'integer', value: 2n };

describe('a session', () => {
  it('executes a numbered write once and answers a retry with the first reply', () => {
    const bench = new Bench();
    const session = bench.open(60_000);
    expect(bench.once(session, 1, increment)).toEqual(one);
    expect(bench.once(session, 2, increment)).toEqual(two);
    expect(bench.once(session, 1, increment)).toEqual(one);
    expect(bench.once(session, 2, { type: 'get-delete', bucket: 'default', key: utf8('n') })).toEqual(two);
    expect(bench.once(bench.open(60_000), 1, increment)).toEqual({ type: 'integer', value: 3n });
  });

  it('also replays errors and transaction results', () => {
    const bench = new Bench();
    const session = bench.open(60_000);
    bench.write({ type: 'set', bucket: 'default', key: utf8('n'), value: utf8('x') });
    const error = bench.once(session, 1, increment);
    expect(error).toMatchObject({ type: 'error', code: 'invalid' });
    bench.write({ type: 'set', bucket: 'default', key: utf8('n'), value: utf8('1') });
    expect(bench.once(session, 1, increment)).toEqual(error);
    const both: OnceWrite = {
      type: 'transaction',
      guards: [],
      success: [
        increment as Extract<OnceWrite, { type: 'add' }>,
        { type: 'get', bucket: 'default', key: utf8('n') },
      ],
      failure: [],
    };
    const first = bench.once(session, 2, both);
    expect(first).toEqual({
      type: 'transaction',
      branch: 'success',
      results: [two, { type: 'value', value: utf8('2') }],
    });
    expect(bench.once(session, 2, both)).toEqual(first);
  });

  it('executes a delayed write as long as its number is within the window', () => {
    const bench = new Bench();
    const session = bench.open(60_000);
    bench.once(session, WINDOW + 1, increment);
    expect(bench.once(session, 2, increment)).toEqual(two);
    expect(bench.once(session, 1, increment)).toMatchObject({
      type: 'error',
      message: `number 1 of session ${session} is too old: answers are kept of the last ${WINDOW} (max session window)`,
    });
  });

  it('keeps a bounded number of replies', () => {
    const bench = new Bench();
    const session = bench.open(60_000);
    for (let number = 1; number <= 3 * WINDOW; number++) bench.once(session, number, increment);
    expect(bench.ownKeys().filter((key) => key.startsWith('\0a'))).toHaveLength(WINDOW);
  });

  it('expires after its idle timeout, and not before', () => {
    const bench = new Bench();
    const session = bench.open(100);
    bench.nowMs += 99;
    expect(bench.once(session, 1, increment)).toEqual(one);
    bench.nowMs += 50;
    bench.write({ type: 'tick' });
    bench.nowMs += 49;
    expect(bench.once(session, 1, increment)).toEqual(one);
    bench.nowMs += 100;
    const gone = { type: 'error', message: `session ${session} is not open: it was closed, or has expired` };
    expect(bench.once(session, 2, increment)).toMatchObject(gone);
    expect(bench.once(session, 1, increment)).toMatchObject(gone);
  });

  it('leaves no records once it is closed or expired', () => {
    const bench = new Bench();
    const closed = bench.open(100);
    const expired = bench.open(100);
    for (const session of [closed, expired]) bench.once(session, 1, increment);
    bench.write({ type: 'session-close', session: closed });
    bench.nowMs += 99;
    bench.once(expired, 2, increment);
    // The sweep visits the session at its original expiry, and reschedules it for its current one.
    bench.nowMs += 50;
    bench.write({ type: 'tick' });
    expect(bench.once(expired, 3, increment)).toMatchObject({ type: 'integer' });
    bench.nowMs += 1000;
    bench.write({ type: 'tick' });
    expect(bench.ownKeys()).toEqual([]);
  });
});
