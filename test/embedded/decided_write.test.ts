import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Engine } from '../../src/embedded/engine.ts';
import type { Clock } from '../../src/io/clock.ts';
import { storeKey } from '../../src/kv/records/key_space.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { BatchWriter } from '../../src/kv/requests/write_batch.ts';
import { runs } from '../long.ts';
import { EngineRig } from './rig.ts';

const ACCOUNTS = ['a', 'b', 'c'];

function balance(engine: Engine, account: string): number {
  const found = engine.find(storeKey('b', utf8(account)), null);
  return found === null ? 0 : Number(fromUtf8(found.value));
}

/** A `Decide` that transfers `amount` between two accounts. */
function transfer(engine: Engine, from: string, to: string, amount: number): () => Write {
  return () => {
    const writer = new BatchWriter();
    writer.put('b', utf8(from), utf8(`${balance(engine, from) - amount}`), 0);
    writer.put('b', utf8(to), utf8(`${balance(engine, to) + amount}`), 0);
    return { type: 'batch', edits: writer.take() };
  };
}

describe('a write computed from the current state (writeDecided)', () => {
  it('is atomic across a crash, and durable once acknowledged', () => {
    let kept = 0;
    let lost = 0;
    for (let seed = 0; seed < runs(40); seed++) {
      const rig = new EngineRig(`transfers ${seed}`, { segmentBytes: 4096, store: { memtableBytes: 1024 } });
      const engine = rig.mustOpen();
      let told = 0;
      rig.process.run(() => {
        for (let n = 0; n < 30; n++) {
          // Each transfer takes 1 from the first account, so its balance counts the surviving transfers.
          const done = (): void => {
            told++;
          };
          engine.writeDecided(transfer(engine, 'a', n % 2 === 0 ? 'b' : 'c', 1), 'sync', done);
          if (n % 10 === 0) {
            engine.write(
              { type: 'set', bucket: 'x', key: utf8('x'), value: new Uint8Array(9000) },
              'sync',
              () => {},
            );
          }
        }
      });
      rig.pass(200 * seed);
      rig.crash();
      const again = rig.mustOpen();
      const balances = ACCOUNTS.map((account) => balance(again, account));
      expect(balances.reduce((sum, one) => sum + one)).toBe(0);
      const survived = -balances[0];
      expect(survived).toBeGreaterThanOrEqual(told);
      kept += survived;
      lost += 30 - survived;
    }
    expect(Math.min(kept, lost)).toBeGreaterThan(30);
  });

  it('waits until the data that it read is durable, even if it writes nothing', () => {
    const rig = new EngineRig('nothing');
    const engine = rig.mustOpen();
    const told: string[] = [];
    rig.process.run(() => {
      engine.write({ type: 'set', bucket: 'b', key: utf8('a'), value: utf8('1') }, 'buffered', () => {});
      engine.writeDecided(
        () => null,
        'buffered',
        () => told.push('buffered'),
      );
      engine.writeDecided(
        () => null,
        'sync',
        () => told.push('sync'),
      );
      expect(told).toEqual(['buffered']);
    });
    rig.pass(40_000);
    expect(told).toEqual(['buffered', 'sync']);
    rig.crash();
    expect(balance(rig.mustOpen(), 'a')).toBe(1);
  });

  it('sees a constant time while it runs', () => {
    let passedMs = 0;
    const clock: Clock = {
      monotonicMs: () => rig.clock.monotonicMs() + passedMs,
      wallMs: () => rig.clock.wallMs() + passedMs,
      after: (delayMs, task) => rig.clock.after(delayMs, task),
      later: (task) => rig.clock.later(task),
    };
    const rig: EngineRig = new EngineRig('time', { clock });
    const engine = rig.mustOpen();
    const { timeMs } = engine;
    rig.process.run(() => {
      const decide = (): null => {
        passedMs += 5000;
        expect(engine.timeMs).toBe(timeMs);
        return null;
      };
      engine.writeDecided(decide, 'buffered', () => {});
    });
    expect(engine.timeMs).toBe(timeMs + 5000);
  });

  it('yields to the event loop even if it writes nothing', () => {
    const rig = new EngineRig('turns');
    const engine = rig.mustOpen();
    let decisions = 0;
    const decide = (): null => {
      decisions++;
      return null;
    };
    rig.process.run(() => {
      for (let n = 0; n < 1000; n++) engine.writeDecided(decide, 'buffered', () => {});
    });
    expect(decisions).toBeLessThan(200);
    rig.pass(1_000_000);
    expect(decisions).toBe(1000);
  });
});
