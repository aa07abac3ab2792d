/**
 * The embedded store as programs use it: several lives with other options each, of writes, deletes, ranges and values that
 * expire, beside snapshots and cursors that are held over flushes and merges, and moved by hand. Each answer is compared with
 * a map in memory.
 *
 * After a quiet spell all that was written survives a power failure; without one what is lost is the end of it, and nothing
 * that was told to be durable. One trial in thirty is of thousands of keys, in tables of hundreds of blocks.
 */
import { utf8 } from '../../../src/codec/bytes.ts';
import { Bucket, type If } from '../../../src/embedded/bucket.ts';
import type { Cursor } from '../../../src/embedded/cursor.ts';
import { encodingOf } from '../../../src/embedded/encoding.ts';
import type { Engine, EngineOptions, Moment } from '../../../src/embedded/engine.ts';
import type { Range } from '../../../src/embedded/range.ts';
import type { Write } from '../../../src/kv/request.ts';
import type { Result } from '../../../src/kv/result.ts';
import type { SimRandom } from '../../env/random.ts';
import { StoreMachine, SYNC_US } from '../storage/store_machine.ts';
import { type Contents, EmbeddedModel, ModelCursor } from './embedded_model.ts';
import { openEngine } from './open_engine.ts';

const LIVES_MAX = 4;
const ROUNDS_MAX = 14;
const BUCKET = 'b';
const CLOSING_US = 60_000_000;
/** Some expire at once, some between lives. */
const TTLS_MS_MAX = [4, 40, 400];
/** A buffered write is durable when its time, a sync under way and its own have passed; a new segment has its name synced. */
const QUIET_US = 4 * SYNC_US.max;
/** All that expires is gone. */
const LONG_US = 400_000;
const LARGE_PERMILLE = 30;
const HELD_MAX = 4;
const ENDS_WHEN_TOLD_PERMILLE = 250;

/** What a trial is sized by. */
interface Scale {
  readonly keys: number;
  readonly batchMax: number;
  readonly valueBytesMax: number;
  /** Of memtables, blocks, tables and segments: powers of two. */
  readonly memtable: readonly [number, number];
  readonly block: readonly [number, number];
  readonly table: readonly [number, number];
  readonly segment: readonly [number, number];
}

const SMALL: Scale = {
  keys: 24,
  batchMax: 10,
  valueBytesMax: 60,
  memtable: [8, 11],
  block: [6, 9],
  table: [8, 11],
  segment: [9, 12],
};
const LARGE: Scale = {
  keys: 4000,
  batchMax: 900,
  valueBytesMax: 80,
  memtable: [14, 16],
  block: [7, 9],
  table: [15, 17],
  segment: [13, 15],
};

/** Runs a trial; what went wrong, or null. */
export function tryEmbedded(random: SimRandom): string | null {
  return new EmbeddedTrial(random).run();
}

interface Snapshot {
  readonly moment: Moment;
  readonly contents: Contents;
}

interface HeldCursor {
  readonly cursor: Cursor<string, string>;
  readonly model: ModelCursor;
}

interface Live {
  readonly engine: Engine;
  readonly bucket: Bucket<string, string>;
  readonly bufferedMs: number;
  readonly snapshots: Snapshot[];
  readonly cursors: HeldCursor[];
  isClosing: boolean;
}

class EmbeddedTrial {
  readonly #random: SimRandom;
  readonly #machine: StoreMachine;
  readonly #scale: Scale;
  readonly #model = new EmbeddedModel();
  #written = 0;
  /** Writes of this life, in the order in which they were called. */
  #called = 0;
  #carriedOut = 0;
  /** Of this life: syncs, flushes and merges that were asked for, and that nobody has been told of yet. */
  #untold = 0;
  /** It has just been told that something is durable, and the power fails. */
  #endsHere = false;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#machine = new StoreMachine(random);
    this.#scale = random.chance(LARGE_PERMILLE) ? LARGE : SMALL;
  }

  run(): string | null {
    const random = this.#random;
    const machine = this.#machine;
    for (let lives = random.between(2, LIVES_MAX); lives > 0 && machine.failure === null; lives--) {
      const live = this.#open();
      if (live === null) break;
      for (
        let rounds = random.between(1, ROUNDS_MAX);
        rounds > 0 && machine.failure === null && !this.#endsHere;
        rounds--
      ) {
        machine.guarded(() => this.#round(live));
        this.#pass(random.chance(100) ? LONG_US : random.below(4 * SYNC_US.max));
      }
      this.#end(live);
    }
    return machine.failure;
  }

  #pass(us: number): void {
    const { scheduler } = this.#machine;
    const end = scheduler.nowUs + us;
    while (!this.#endsHere && scheduler.stepUntil(end)) {
      // Until then.
    }
  }

  /** With options that the lives before may not have had. */
  #drawOptions(): Partial<EngineOptions> & { readonly bufferedMs: number } {
    const random = this.#random;
    const { memtable, block, table, segment } = this.#scale;
    return {
      bufferedMs: random.pick([0, 1, 20, 100]),
      segmentBytes: 1 << random.between(...segment),
      store: {
        memtableBytes: 1 << random.between(...memtable),
        immutableMemtablesMax: random.pick([1, 2, 4]),
        blockBytes: 1 << random.between(...block),
        compaction: random.pick(['levelled', 'levelled', 'size-tiered']),
        mergeAtTables: random.between(2, 4),
        tableBytes: 1 << random.between(...table),
        levelBytes: 1 << (random.between(...table) + 1),
        reclaimAfterMs: random.fork('reclaim').pick([1, 5, 5000]),
      },
    };
  }

  #open(): Live | null {
    const options = this.#drawOptions();
    this.#called = 0;
    this.#carriedOut = 0;
    this.#untold = 0;
    this.#endsHere = false;
    const engine = openEngine(this.#machine, options);
    if (engine === null) return null;
    const bucket = this.#bucketOf(engine, null);
    this.#machine.guarded(() => {
      const problem = this.#model.recover(contentsOf(bucket), engine.timeMs);
      if (problem !== null) this.#machine.fail(problem);
    });
    return this.#machine.failure === null
      ? { engine, bucket, bufferedMs: options.bufferedMs, snapshots: [], cursors: [], isClosing: false }
      : null;
  }

  #bucketOf(engine: Engine, moment: Moment | null): Bucket<string, string> {
    return new Bucket(engine, BUCKET, encodingOf('utf8'), encodingOf('utf8'), moment);
  }

  #round(live: Live): void {
    const random = this.#random;
    const { engine, snapshots, cursors } = live;
    for (let count = random.between(0, this.#scale.batchMax); count > 0; count--) this.#write(live);
    if (random.chance(150)) this.#markDurable(live);
    // While the sync of what was buffered is under way, which does not cover it.
    if (random.chance(500))
      this.#machine.clock.after(random.below(2 * SYNC_US.max) / 1000, () => {
        if (!live.isClosing) this.#write(live, 'then sync');
      });
    if (random.chance(100)) engine.flush(this.#awaitTold());
    if (random.chance(50)) engine.compact(this.#awaitTold());
    for (let reads = 5; reads > 0; reads--) this.#readOne(live);
    if (random.chance(200) && snapshots.length < HELD_MAX) {
      const moment = engine.moment();
      snapshots.push({ moment, contents: this.#model.contentsAt(moment.timeMs) });
    }
    if (random.chance(300) && cursors.length < HELD_MAX) cursors.push(this.#openCursor(live));
    for (const held of cursors) this.#moveCursor(held);
    if (random.chance(200)) cursors.shift()?.cursor.close();
    if (random.chance(200)) this.#checkSnapshot(live, snapshots.shift());
  }

  /** A callback that has to come before a quiet end. */
  #awaitTold(): () => void {
    this.#untold++;
    return () => {
      this.#untold--;
    };
  }

  /** Buffered: it is told at once when it is carried out, and the model follows then. */
  #write(live: Live, then: 'then sync' | 'and no more' = 'and no more'): void {
    const { engine, bucket } = live;
    const random = this.#random;
    const write = this.#drawWrite(bucket);
    const number = ++this.#called;
    engine.write(write.request, 'buffered', (outcome) => {
      if (!outcome.ok) {
        // The end of the process refuses what still waits.
        if (engine.failure !== null) this.#machine.fail(`a write fails: ${outcome.error.stack}`);
        return;
      }
      if (number !== ++this.#carriedOut)
        this.#machine.fail(`write ${number} is carried out as the ${this.#carriedOut}th`);
      const problem = write.onDone(outcome.value, engine.timeMs);
      if (problem !== null) this.#machine.fail(problem);
    });
    if (random.chance(50)) this.#readOne(live);
    if (then === 'then sync') this.#markDurable(live);
  }

  #drawWrite(bucket: Bucket<string, string>): {
    readonly request: Write;
    readonly onDone: (result: Result, nowMs: number) => string | null;
  } {
    const random = this.#random;
    const model = this.#model;
    const key = this.#drawKey();
    const at = { bucket: BUCKET, key: utf8(key) };
    const value = `${++this.#written}`.padEnd(random.below(this.#scale.valueBytesMax), '.');
    const draw = random.below(1000);
    if (draw < 200) {
      const request: Write = { type: 'delete', bucket: BUCKET, keys: [at.key] };
      return { request, onDone: (result, nowMs) => model.delete(key, nowMs, countOf(result)) };
    }
    if (draw < 220) {
      const [from, to] = [key, this.#drawKey()].sort();
      const request: Write = { type: 'delete-range', bucket: BUCKET, from: utf8(from), to: utf8(to) };
      return { request, onDone: () => model.deleteRange(from, to) };
    }
    if (draw < 450) {
      const ttlMs = random.between(1, random.pick(TTLS_MS_MAX));
      const condition: If<string> = random.pick([{ type: 'absent' }, { type: 'present' }]);
      const isFree = random.chance(500);
      const request: Write = {
        type: 'set-if',
        ...at,
        value: utf8(value),
        condition: isFree ? { type: 'always' } : (condition as { type: 'absent' }),
        expiry: { type: 'after', ms: ttlMs },
        answer: 'flag',
      };
      const wanted = isFree ? null : condition.type === 'present';
      return {
        request,
        // The key expires by the time at which it was carried out, which the store tells.
        onDone: (result, nowMs) => {
          const told = countOf(result) === 1 ? bucket.entry(key) : undefined;
          return model.putIf(key, value, {
            wanted,
            nowMs,
            ttlMs,
            count: countOf(result),
            expiresAtMs: told?.expiresAtMs ?? null,
          });
        },
      };
    }
    return { request: { type: 'set', ...at, value: utf8(value) }, onDone: () => model.put(key, value) };
  }

  #drawKey(): string {
    const random = this.#random;
    // Some keys begin with others.
    const key = `k${String(random.below(this.#scale.keys)).padStart(3, '0')}`;
    return random.chance(100) ? `${key}/x` : key;
  }

  /** All that was written before is durable when this one is. */
  #markDurable({ engine }: Live): void {
    const request: Write = { type: 'delete', bucket: 'none', keys: [utf8('none')] };
    this.#untold++;
    // Asked for when those before it have been carried out.
    engine.afterWrites((error) => {
      const { count } = this.#model;
      if (error !== null) this.#untold--;
      else
        engine.write(request, 'sync', (outcome) => {
          this.#untold--;
          if (!outcome.ok) return;
          this.#model.onDurable(count);
          this.#endsHere ||= this.#random.chance(ENDS_WHEN_TOLD_PERMILLE);
        });
    });
  }

  #readOne({ engine, bucket }: Pick<Live, 'engine' | 'bucket'>): void {
    const key = this.#drawKey();
    const found = bucket.get(key);
    const expected = this.#model.find(key, engine.timeMs);
    if (found !== expected) this.#machine.fail(`${key} has ${expected}; read: ${found}`);
  }

  #openCursor({ engine, bucket }: Live): HeldCursor {
    const random = this.#random;
    const range: Range<string> = {
      ...(random.chance(400) ? { [random.pick(['gt', 'gte'])]: this.#drawKey() } : {}),
      ...(random.chance(400) ? { [random.pick(['lt', 'lte'])]: this.#drawKey() } : {}),
      ...(random.chance(400) ? { limit: random.below(random.pick([4, this.#scale.keys])) } : {}),
      ...(random.chance(500) ? { reverse: true } : {}),
    };
    const contents = this.#model.contentsAt(engine.timeMs);
    return { cursor: bucket.cursor(range), model: new ModelCursor(contents, range) };
  }

  #moveCursor({ cursor, model }: HeldCursor): void {
    const random = this.#random;
    for (let steps = random.between(0, this.#scale.batchMax); steps > 0; steps--) {
      if (random.chance(150)) {
        const key = this.#drawKey();
        cursor.seek(key);
        model.seek(key);
      }
      const found = cursor.next() ? `${cursor.key}=${cursor.value}` : 'the end';
      const expected = model.next();
      if (found !== expected) {
        this.#machine.fail(`a cursor goes to ${found}, and not to ${expected}`);
        return;
      }
    }
  }

  #checkSnapshot({ engine }: Live, snapshot: Snapshot | undefined): void {
    if (snapshot === undefined) return;
    const { moment, contents } = snapshot;
    const found = contentsOf(this.#bucketOf(engine, moment));
    const problem = differenceOf(found, contents);
    if (problem !== null) this.#machine.fail(`a snapshot: ${problem}`);
    moment.view.release();
  }

  /** In order, or by a power failure: after a quiet spell, or in the middle of it all. */
  #end(live: Live): void {
    const random = this.#random;
    const { scheduler, process, disk } = this.#machine;
    if (this.#machine.failure !== null) return;
    this.#machine.guarded(() => {
      for (const { cursor } of live.cursors) cursor.close();
      while (live.snapshots.length > 0) this.#checkSnapshot(live, live.snapshots.shift());
    });
    const ending = this.#endsHere
      ? 'power'
      : random.pick(['closed', 'quiet', 'quiet', 'power', 'power', 'killed'] as const);
    if (ending === 'closed') {
      let isClosed = false;
      live.isClosing = true;
      this.#machine.guarded(() =>
        live.engine.close((error) => {
          isClosed = true;
          if (error !== null) this.#machine.fail(`the store does not close: ${error.stack}`);
        }),
      );
      const end = scheduler.nowUs + CLOSING_US;
      while (!isClosed && this.#machine.failure === null && scheduler.stepUntil(end)) {
        // Until it is closed.
      }
      if (!isClosed) this.#machine.fail('the store does not close in time');
    }
    if (ending === 'quiet') {
      // Writes that wait for room are not carried out yet.
      const isBusy = (): boolean => live.engine.statistics().waitingWrites > 0 || this.#untold > 0;
      for (const end = scheduler.nowUs + CLOSING_US; isBusy() && scheduler.stepUntil(end); ) {
        // Until all is told.
      }
      scheduler.runUntil(scheduler.nowUs + live.bufferedMs * 1000 + QUIET_US);
    }
    if (ending === 'closed' || ending === 'quiet') {
      this.#model.onDurable(this.#model.count);
      if (this.#untold > 0) this.#machine.fail(`of ${this.#untold} syncs, flushes or merges nobody was told`);
    }
    process.crash();
    if (ending !== 'killed') disk.crash();
    process.restart();
  }
}

function countOf(result: Result): number | null {
  return result.type === 'count' ? result.count : null;
}

function contentsOf(bucket: Bucket<string, string>): Contents {
  return new Map(bucket.entries());
}

function differenceOf(found: Contents, expected: Contents): string | null {
  for (const [key, value] of expected) {
    if (found.get(key) !== value) return `${key} has ${value}; found: ${found.get(key)}`;
  }
  if (found.size === expected.size) return null;
  for (const key of found.keys()) if (!expected.has(key)) return `${key} is there, and should not be`;
  return null;
}
