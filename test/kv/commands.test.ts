/** Expiry and sweeps in the state machine. The simulator's direct runs compare its answers with the model. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Answer, answerOfResult } from '../../sim/database/spec/answer.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import '../../src/kinds/index.ts';
import { encodeWrite } from '../../src/kv/operations/write_codec.ts';
import type { PointRead } from '../../src/kv/requests/request.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { StateMachine } from '../../src/kv/state_machine.ts';
import { runs } from '../long.ts';
import { Rig, TINY } from '../lsm/rig.ts';
import { log } from './arbitrary_writes.ts';

function plain(result: Result | 'due' | null): Answer {
  if (result === null || result === 'due') throw new Error(`no result: ${result}`);
  return answerOfResult(result);
}

describe('the state machine', () => {
  it('keeps no expired keys, dropped buckets or closed sessions once ticks have swept them', async () => {
    await fc.assert(
      fc.property(log, (entries) => {
        const rig = new Rig('swept');
        const store = rig.open(TINY);
        const machine = new StateMachine(store);
        let index = 0;
        for (const { timeMs, write } of entries) {
          machine.apply(++index, encodeWrite(write, timeMs), 'wanted');
          rig.steps(2);
        }
        for (const bucket of ['default', 'orders', 'p']) {
          machine.apply(++index, encodeWrite({ type: 'drop-bucket', bucket }, 0), 'wanted');
        }
        const later = machine.nowMs + 1e6;
        for (let ticks = 0; machine.isTickDue(later) && ticks < 50; ticks++) {
          machine.apply(++index, encodeWrite({ type: 'tick' }, later), 'wanted');
          rig.settle();
        }
        const left = store.iterator();
        const keys: string[] = [];
        while (left.next()) keys.push(fromUtf8(left.key().slice()));
        left.close();
        expect(keys.filter((key) => key !== '\0t')).toEqual([]);
      }),
      { numRuns: runs(60) },
    );
  });
});

describe('expiry', () => {
  const START = 1_700_000_000_000;
  const bucket = 'default';
  const k = utf8('k');
  const get: PointRead = { type: 'get', bucket, key: k };

  function machineWithKeyFor(ms: number): { machine: StateMachine; apply: (timeMs: number) => void } {
    const machine = new StateMachine(new Rig('time').open(TINY));
    let index = 1;
    machine.apply(
      index,
      encodeWrite(
        {
          type: 'set-if',
          bucket,
          key: k,
          value: utf8('v'),
          condition: { type: 'always' },
          expiry: { type: 'after', ms },
          answer: 'status',
        },
        START,
      ),
      'not-wanted',
    );
    return {
      machine,
      apply: (timeMs) => machine.apply(++index, encodeWrite({ type: 'tick' }, timeMs), 'not-wanted'),
    };
  }

  it('requests a tick only when a read finds a key that should have expired', () => {
    const { machine, apply } = machineWithKeyFor(100);
    expect(plain(machine.read(get, START + 99))).toBe('v');
    expect(machine.read(get, START + 100)).toBe('due');
    expect(machine.readLong({ type: 'count', bucket }, START + 100)).toBe('due');
    expect(plain(machine.read({ type: 'get', bucket, key: utf8('other') }, START + 100))).toBe(null);
    expect(plain(machine.read(get, 0))).toBe('v');
    apply(START + 100);
    expect(plain(machine.read(get, START + 100))).toBe(null);
  });

  it("never revives an expired key, whatever the next leader's clock says", () => {
    const { machine, apply } = machineWithKeyFor(100);
    apply(START + 100);
    apply(START - 5000);
    expect(machine.nowMs).toBe(START + 100);
    expect(plain(machine.read(get, START))).toBe(null);
  });

  it("computes a key's TTL from the later of the state machine's time and the reader's time", () => {
    const { machine } = machineWithKeyFor(10_000);
    const ttl = (unit: 's' | 'ms', wallMs: number): Answer =>
      plain(machine.read({ type: 'expiry', bucket, key: k, from: 'now', unit }, wallMs));
    expect(ttl('ms', 0)).toBe(10_000);
    expect(ttl('ms', START + 4000)).toBe(6000);
    expect(ttl('ms', START - 4000)).toBe(10_000);
    expect(ttl('s', START + 300)).toBe(10);
    expect(plain(machine.read({ type: 'expiry', bucket, key: k, from: 'epoch', unit: 'ms' }, 0))).toBe(
      START + 10_000,
    );
  });
});
