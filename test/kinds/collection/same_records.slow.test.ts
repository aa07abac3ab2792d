/**
 * One log must give the same records, replies and digests on every replica: whatever is resident, however its entries are
 * sliced, and whether it executes them or adopts their writes. Repairs splice in raw records, so those must also equal the
 * last release's.
 */

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { encode } from '@msgpack/msgpack';
import { beforeAll, describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { crc32 } from '../../../src/codec/crc32.ts';
import type { EntryToApply } from '../../../src/kv/adopt.ts';
import { Workspace } from '../../../src/kv/evaluation/workspace.ts';
import { decodeWrite } from '../../../src/kv/operations/write_codec.ts';
import type { Result } from '../../../src/kv/requests/result.ts';
import { encodeResult } from '../../../src/kv/requests/result_codec.ts';
import { finished, isWork } from '../../../src/kv/slices.ts';
import { StateDigest } from '../../../src/kv/state_digest.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import { DEFAULT_SCRIPT_LIMITS } from '../../../src/kv/transactions/script_limits.ts';
import { cancel } from '../../../src/kv/work.ts';
import { Store } from '../../../src/lsm/store.ts';
import { lastRelease } from '../../earlier.ts';
import { IS_LONG } from '../../long.ts';
import { checksumOf, Rig } from '../../lsm/rig.ts';
import { drawRead, mixedLog } from './mixed_log.ts';

const EARLIER = await lastRelease();

const LOG = mixedLog('all kinds', 8000);
/** Reading all records writes them back, so it must not happen after each entry. */
const CHECKED_EVERY = 100;
const FORECAST_ENTRIES = 5;
const BUDGETS = [0, 40_000, 32 * 1024 * 1024];
const THIS_VERSION = { Store, StateMachine, StateDigest, encodeResult };

class Replica {
  readonly rig: Rig;
  readonly store: Store;
  readonly machine: StateMachine;
  /** Checksums by index. */
  readonly records: Record<number, number> = {};
  readonly replies: Record<number, number> = {};
  readonly digests: Record<number, number | undefined> = {};
  readonly #version: typeof THIS_VERSION;

  constructor(options: { residentBytes?: number }, version = THIS_VERSION) {
    this.#version = version;
    this.rig = new Rig('same records', {}, version.Store);
    this.store = this.rig.open({ ...options, memtableBytes: 2 * 1024 * 1024, scrubBytesPerSecond: 0 });
    this.machine = new version.StateMachine(this.store, undefined, 'throw', new version.StateDigest(1));
  }

  applyAll(apply = (index: number) => this.machine.apply(index, LOG[index - 1], 'wanted')): this {
    for (let index = 1; index <= LOG.length; index++) {
      this.replies[index] = crc32(encode(this.#version.encodeResult(apply(index) as Result)));
      this.machine.digest?.settle();
      this.digests[index] = this.machine.digest?.windows.at(-1)?.digest;
      if (index % CHECKED_EVERY === 0) this.records[index] = checksumOf(this.store);
      if (this.store.flushedIndex < index) this.rig.steps(1);
    }
    expect(this.rig.failure).toBeNull();
    return this;
  }
}

/** Suspends the entry wherever it can, reads beside it, and sometimes rolls it back and begins again. */
function applyDisturbed(replica: Replica, index: number, random: SimRandom): Result | null {
  const { store, machine } = replica;
  const request = drawRead(random);
  const read = () => crc32(encode(encodeResult(machine.read(request as never, 0) as Result)));
  const before = read();
  const started = machine.begin(index, decodeWrite(LOG[index - 1]), 'wanted');
  for (let mayFail = random.chance(20); ;) {
    const next = isWork(started) ? started.next() : ({ done: true, value: started } as const);
    if (random.chance(300)) {
      machine.suspend();
      store.suspendEntry(() => {});
      expect(read(), `a read beside entry ${index}`).toBe(before);
      store.resumeEntry();
      machine.resume();
    }
    if (mayFail && random.chance(500)) break;
    if (next.done === true) return next.value;
  }
  if (isWork(started)) cancel(started);
  store.abandonEntry();
  machine.abandonEntry();
  return applyDisturbed(replica, index, random);
}

/** Applies an entry to the forecast. A transaction is evaluated first, as a script is, so that its writes can be adopted. */
function predict(forecast: StateMachine, index: number): EntryToApply {
  let entry: EntryToApply = decodeWrite(LOG[index - 1]);
  const { write, timeMs } = entry;
  if (write.type === 'transaction' && write.guards.length === 0) {
    const workspace = new Workspace(forecast, {
      index,
      timeMs,
      limits: DEFAULT_SCRIPT_LIMITS,
    });
    const succeeds = write.success.every((point) => finished(workspace.call(point)).type !== 'error');
    const executed = workspace.toAttempt();
    if (succeeds && executed !== undefined) entry = { ...entry, executed };
  }
  forecast.applyWrite(index, entry, 'not-wanted');
  return entry;
}

describe('a log over all kinds', () => {
  let expected: Replica;
  beforeAll(() => {
    expected = new Replica({}).applyAll();
  });

  function expectSame(replica: Replica, ...parts: readonly ('records' | 'replies' | 'digests')[]): void {
    for (const part of parts) {
      const indexes = Object.keys(expected[part]).map(Number);
      const first = indexes.find((index) => replica[part][index] !== expected[part][index]);
      expect(first, `the first index with other ${part}`).toBeUndefined();
    }
  }

  it('gives the records and replies that were noted from version 1.0.0', () => {
    expect([expected.records, expected.replies].map((sums) => crc32(encode(sums)))).toEqual([
      3127707673, 235913979,
    ]);
  });

  it.skipIf(!EARLIER.isBuilt)('gives the records and replies of the last release', async () => {
    const version = { ...THIS_VERSION };
    for (const path of [
      'kinds/index',
      'migrate/index',
      'lsm/store',
      'kv/state_machine',
      'kv/state_digest',
      'kv/requests/result_codec',
    ])
      Object.assign(
        version,
        await import(pathToFileURL(join(EARLIER.directory, `dist/src/${path}.js`)).href),
      );
    const earlier = new Replica({}, version).applyAll();
    expect(earlier.machine).not.toBeInstanceOf(StateMachine);
    expectSame(earlier, 'replies', 'records');
  });

  it.each(IS_LONG ? BUDGETS : BUDGETS.slice(1))(
    'gives the same with %i resident bytes, amid reads, flushes and rollbacks',
    (residentBytes) => {
      const random = new SimRandom(`disturbances ${residentBytes}`);
      const replica = new Replica({ residentBytes });
      const { store } = replica;
      let pinned: ReturnType<Store['pin']> | null = null;
      replica.applyAll((index) => {
        const result = applyDisturbed(replica, index, random);
        if (index % (5 * CHECKED_EVERY) === 0) pinned = store.pin();
        else if (pinned !== null && index % CHECKED_EVERY === 0) {
          expect(checksumOf(pinned)).toBe(expected.records[index - CHECKED_EVERY]);
          pinned.release();
          pinned = null;
        }
        if (random.chance(2)) store.flush(() => {});
        return result;
      });
      expectSame(replica, 'replies', 'records', 'digests');
    },
  );

  it.each(BUDGETS.slice(IS_LONG ? 1 : 2))(
    'gives the same on a leader with %i resident bytes that adopts writes',
    (residentBytes) => {
      const leader = new Replica({ residentBytes });
      const predicted: EntryToApply[] = [];
      let forecast = leader.machine;
      leader.applyAll((index) => {
        if (predicted.length < index) forecast = leader.machine.fork();
        // The store catches up with each forecast in the end.
        const last = Math.min(index + FORECAST_ENTRIES, 20 * Math.ceil(index / 20));
        while (predicted.length < last) predicted.push(predict(forecast, predicted.length + 1));
        return leader.machine.applyWrite(index, predicted[index - 1], 'wanted');
      });
      expect(predicted.filter(({ executed }) => executed).length).toBeGreaterThan(LOG.length / 10);
      expectSame(leader, 'records', 'digests');
    },
  );
});
