/**
 * An embedded store whose disk fails, fills up or is slow, and that is closed at any moment: each call that takes a callback
 * must be told its end, once, and with the code that is documented. What was told to be durable is there after a power
 * failure, what was refused is not, and what survives is a beginning of what was written.
 */
import { DiskError, EnvelopeError, type Outcome } from '../../../src/base/errors.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { Bucket } from '../../../src/embedded/bucket.ts';
import { encodingOf } from '../../../src/embedded/encoding.ts';
import { type Durability, Engine, type EngineOptions } from '../../../src/embedded/engine.ts';
import type { Write } from '../../../src/kv/request.ts';
import type { Result } from '../../../src/kv/result.ts';
import type { SimRandom } from '../../env/random.ts';
import { StoreMachine, SYNC_US } from '../storage/store_machine.ts';
import { openEngine } from './open_engine.ts';

/** What the last of them has left is looked at as well. */
const LIVES = 2;
const ROUNDS_MAX = 12;
const CALLS_MAX = 8;
const BUCKET = 'b';
/** The longest fill several turns of the event loop. */
const VALUE_BYTES = [1, 1, 100, 5000];
/** All is told by then, once the disk does its work again. */
const PATIENCE_US = 60_000_000;
/** One that is written, one that is ready, and one with records that are not needed any more. */
const SEGMENTS_MAX = 3;
const REMOVED_US = 1_000_000;
const HELD_MS_MAX = 20;
const FILLED_US = 3_000_000;

/** What went wrong, or null. */
export function tryEndings(random: SimRandom): string | null {
  return new EndingTrial(random).run();
}

type Options = Partial<EngineOptions> & { readonly bufferedMs: number; readonly segmentBytes: number };

interface Call {
  readonly what: string;
  isTold: boolean;
}

/** Of a key of its own. */
interface Written {
  readonly key: string;
  /** `durable`: it must survive; `refused`: it was not carried out; `failed`: it may have been. */
  state: 'open' | 'durable' | 'refused' | 'failed';
}

class EndingTrial {
  readonly #random: SimRandom;
  readonly #machine: StoreMachine;
  /** Of this life. */
  #calls: Call[] = [];
  /** In the order of the calls. */
  #writes: Written[] = [];
  #keys = 0;
  /** The disk had no space in this life. */
  #wasShort = false;
  /** Of the writes of a round. */
  #durabilities: readonly Durability[] = [];
  #isClosing = false;
  /** Of what is told to be durable, after how much of it the power fails at once. */
  #endsPermille = 0;
  #endsHere = false;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#machine = new StoreMachine(random);
  }

  run(): string | null {
    const random = this.#random;
    const machine = this.#machine;
    for (let lives = 0; machine.failure === null; lives++) {
      this.#calls = [];
      this.#isClosing = false;
      this.#wasShort = false;
      this.#endsPermille = random.pick([0, 200, 500]);
      this.#endsHere = false;
      const options = this.#drawOptions();
      if (random.chance(300)) this.#failToOpen(options);
      const engine = openEngine(machine, options);
      if (engine === null) break;
      machine.guarded(() => this.#checkContents(engine));
      if (lives === LIVES) break;
      // A store that has failed tells little of one that works.
      const isTroubled = random.chance(500);
      for (let rounds = random.between(1, ROUNDS_MAX); rounds > 0 && !this.#isOver; rounds--) {
        if (isTroubled && random.chance(250)) this.#disturb();
        this.#durabilities = random.pick([['sync', 'buffered'], ['buffered']]);
        machine.guarded(() => {
          for (let calls = random.between(1, CALLS_MAX); calls > 0; calls--) this.#call(engine);
          if (isTroubled && random.chance(60)) this.#close(engine);
        });
        // While the sync of what was buffered is under way, which does not cover it.
        const syncingMs = options.bufferedMs + random.below(SYNC_US.max) / 1000;
        machine.clock.after(syncingMs, () => this.#write(engine, 'sync'));
        this.#pass(random.below(3 * SYNC_US.max), () => false);
      }
      this.#end(engine, options.segmentBytes);
    }
    return machine.failure;
  }

  get #isOver(): boolean {
    return this.#endsHere || this.#machine.failure !== null;
  }

  #pass(us: number, isEnough: () => boolean): void {
    const { scheduler } = this.#machine;
    const end = scheduler.nowUs + us;
    while (!this.#isOver && !isEnough() && scheduler.stepUntil(end)) {
      // Until then.
    }
  }

  #drawOptions(): Options {
    const random = this.#random;
    return {
      bufferedMs: random.pick([1, 1, 20]),
      segmentBytes: 1 << random.between(13, 15),
      store: {
        memtableBytes: 1 << random.between(10, 14),
        immutableMemtablesMax: random.pick([1, 2]),
        mergeAtTables: 2,
      },
    };
  }

  #disturb(): void {
    const random = this.#random;
    const { disk, scheduler } = this.#machine;
    const after = random.between(1, 6);
    random.pick([
      () => disk.failSync({ seen: 'at-crash', after }),
      () => disk.failWrite({ after }),
      () => disk.failRead({ after }),
      () => disk.slow(20, FILLED_US),
      () => {
        this.#wasShort = true;
        disk.fill(random.below(20_000));
        scheduler.after(random.below(FILLED_US), () => disk.restoreSpace());
      },
      () => {
        this.#wasShort = true;
        disk.lack(random.pick(['space-at-sync', 'descriptors']));
        scheduler.after(random.below(FILLED_US), () => disk.restoreSpace());
      },
    ])();
  }

  #call(engine: Engine): void {
    const random = this.#random;
    const draw = random.below(1000);
    if (draw < 550) this.#write(engine, random.pick(this.#durabilities));
    else if (draw < 750) this.#decide(engine, random.pick(this.#durabilities));
    else if (draw < 800) engine.afterWrites(this.#awaitEnd('afterWrites', engine));
    else if (draw < 880) engine.flush(this.#awaitDurable('flush', engine));
    else if (draw < 950) this.#compact(engine);
    else if (!this.#isClosing) this.#look(engine);
  }

  /** A callback that has to come once. */
  #await<T extends readonly unknown[]>(what: string, then: (...told: T) => void): (...told: T) => void {
    const call: Call = { what, isTold: false };
    this.#calls.push(call);
    return (...told) => {
      if (call.isTold) this.#machine.fail(`${what} is told its end twice`);
      call.isTold = true;
      then(...told);
    };
  }

  #awaitEnd(what: string, engine: Engine): (error: Error | null) => void {
    return this.#await(what, (error: Error | null) => {
      if (error !== null) this.#checkRefusal(what, engine, error);
    });
  }

  /** As `#awaitEnd`, of a call that makes durable what was written before it. */
  #awaitDurable(what: string, engine: Engine): (error: Error | null) => void {
    const before = this.#writes.slice();
    const end = this.#awaitEnd(what, engine);
    return (error) => {
      if (error === null) this.#onDurable(before);
      end(error);
    };
  }

  #onDurable(before: readonly Written[]): void {
    for (const written of before) if (written.state === 'open') written.state = 'durable';
    this.#endsHere ||= this.#random.chance(this.#endsPermille);
  }

  /** Only what the disk or a `close` has brought about. */
  #checkRefusal(what: string, engine: Engine, error: Error): void {
    const code = error instanceof EnvelopeError ? error.code : error.name;
    if (error instanceof DiskError) {
      // The store has failed with it, or is about to tell.
      this.#machine.clock.later(() => {
        if (engine.failure === null)
          this.#machine.fail(`${what} ends with ${error.message}, and the store goes on`);
      });
      return;
    }
    const isRight = code === 'CLOSED' ? this.#isClosing : code === 'FAILED' && engine.failure !== null;
    if (!isRight) this.#machine.fail(`${what} is refused by ${code}: ${error.stack}`);
  }

  #drawWrite(): { readonly written: Written; readonly write: Write } {
    const written: Written = { key: `k${String(++this.#keys).padStart(5, '0')}`, state: 'open' };
    const value = utf8('v'.repeat(this.#random.pick(VALUE_BYTES)));
    this.#writes.push(written);
    return { written, write: { type: 'set', bucket: BUCKET, key: utf8(written.key), value } };
  }

  #onWritten(
    what: string,
    engine: Engine,
    written: Written,
    durability: Durability,
  ): (outcome: Outcome<Result>) => void {
    // By the time of the call.
    const mustRefuse = this.#isClosing || engine.failure !== null;
    return this.#await(what, (outcome: Outcome<Result>) => {
      if (outcome.ok) {
        if (mustRefuse) this.#machine.fail(`${what} is taken by a store that has failed or is closed`);
        if (durability !== 'sync') return;
        written.state = 'durable';
        this.#endsHere ||= this.#random.chance(this.#endsPermille);
        return;
      }
      this.#checkRefusal(what, engine, outcome.error);
      const { code } = outcome.error as EnvelopeError;
      if (mustRefuse && code !== 'FAILED' && code !== 'CLOSED')
        this.#machine.fail(`${what} on a store that has failed or is closed is refused by ${code}`);
      written.state = mustRefuse || code === 'CLOSED' ? 'refused' : 'failed';
    });
  }

  #write(engine: Engine, durability: Durability): void {
    const { written, write } = this.#drawWrite();
    engine.write(write, durability, this.#onWritten(`a ${durability} write`, engine, written, durability));
  }

  #decide(engine: Engine, durability: Durability): void {
    const random = this.#random;
    if (random.chance(500)) {
      const { written, write } = this.#drawWrite();
      const done = this.#onWritten(`a decided ${durability} write`, engine, written, durability);
      engine.writeDecided(() => write, durability, done);
      return;
    }
    const what = random.pick(['nothing', 'an error', 'a write within'] as const);
    const thrown = new Error('thrown by who decides');
    const decide = (): null => {
      if (what === 'an error') throw thrown;
      if (what === 'a write within') {
        const write: Write = { type: 'delete', bucket: BUCKET, keys: [utf8('none')] };
        engine.write(write, 'sync', this.#await('a write within a decision', expectInvalid));
      }
      return null;
    };
    const expectInvalid = (outcome: Outcome<Result>): void => {
      const code = outcome.ok ? 'none' : (outcome.error as EnvelopeError).code;
      if (code !== 'INVALID') this.#machine.fail(`a write within a decision is refused by ${code}`);
    };
    const before = this.#writes.slice();
    const done = this.#await(`a decision for ${what}`, (outcome: Outcome<Result>) => {
      if (outcome.ok) {
        if (what !== 'nothing') this.#machine.fail(`a decision that ends in ${what} is told to be done`);
        // It may have read them.
        if (durability === 'sync') this.#onDurable(before);
      } else if (what === 'a write within' && (outcome.error as EnvelopeError).code === 'INVALID') return;
      else if (outcome.error !== thrown) this.#checkRefusal(`a decision for ${what}`, engine, outcome.error);
    });
    engine.writeDecided(decide, durability, done);
  }

  #compact(engine: Engine): void {
    const random = this.#random;
    const abandoned = new Error('given up');
    let isOver = false;
    const before = this.#writes.slice();
    const done = this.#await('compact', (error: Error | null) => {
      isOver = true;
      if (error === null) this.#onDurable(before);
      if (error !== null && error !== abandoned) this.#checkRefusal('compact', engine, error);
    });
    const abandon = engine.compact(done);
    if (!random.chance(400)) return;
    this.#machine.clock.after(random.below(2 * SYNC_US.max) / 1000, () => {
      abandon(abandoned);
      if (!isOver) this.#machine.fail('a merge that is given up is not told so at once');
    });
  }

  #close(engine: Engine): void {
    let hasReturned = false;
    const done = this.#await('close', (error: Error | null) => {
      if (!hasReturned) this.#machine.fail('close is told its end before it returns');
      if (error !== null) this.#checkRefusal('close', engine, error);
    });
    this.#isClosing = true;
    engine.close(done);
    hasReturned = true;
    try {
      new Bucket(engine, BUCKET, encodingOf('utf8'), encodingOf('utf8'), null).get('k');
      this.#machine.fail('a closed store is read');
    } catch (error) {
      if ((error as EnvelopeError).code !== 'CLOSED' && engine.failure === null) throw error;
    }
  }

  /** What a copy holds is let go of again. */
  #look(engine: Engine): void {
    if (engine.failure !== null) return;
    const held = engine.hold();
    this.#machine.clock.after(this.#random.below(HELD_MS_MAX), () => held.release());
  }

  /** An error of the disk ends it, and leaves nothing behind. */
  #failToOpen(options: Options): void {
    const { disk, clock, process } = this.#machine;
    const aim = { after: this.#random.between(1, 8) };
    this.#random.pick([() => disk.failSync({ seen: 'at-crash', ...aim }), () => disk.failWrite(aim)])();
    let engine: Engine | null = null;
    const place = { disk: disk.attach(process), directory: '/db', clock, logger: { log: () => {} } };
    const done = this.#await('open', (outcome: Outcome<Engine>) => {
      if (outcome.ok) engine = outcome.value;
      else if (!(outcome.error instanceof DiskError)) throw outcome.error;
    });
    this.#machine.guarded(() => Engine.open({ ...place, ...options }, done));
    this.#passUntilTold();
    disk.heal();
    const opened = engine as Engine | null;
    if (opened !== null) {
      this.#machine.guarded(() => this.#close(opened));
      this.#passUntilTold();
      this.#isClosing = false;
    }
    this.#checkHoldings();
  }

  #passUntilTold(): void {
    this.#pass(PATIENCE_US, () => this.#calls.every(({ isTold }) => isTold));
    const untold = this.#calls.find(({ isTold }) => !isTold);
    if (untold !== undefined && !this.#isOver) this.#machine.fail(`${untold.what} never ends`);
  }

  /** By this trial itself. */
  #passUntilNothingIsHeld(): void {
    this.#pass(HELD_MS_MAX * 1000, () => false);
  }

  #checkHoldings(): void {
    this.#passUntilNothingIsHeld();
    if (this.#isOver) return;
    const { files, timers: all } = this.#machine.process.holdings;
    // What had no space may be about to look whether there is some.
    const timers = this.#wasShort ? 0 : all;
    if (files + timers > 0)
      this.#machine.fail(`a store that is closed keeps ${files} files and ${timers} timers`);
  }

  /** All that is under way ends. Then the power fails. */
  #end(engine: Engine, segmentBytes: number): void {
    const machine = this.#machine;
    const { disk, process } = machine;
    disk.heal();
    this.#passUntilTold();
    this.#passUntilNothingIsHeld();
    if (!this.#isClosing && engine.failure === null && !this.#isOver) {
      machine.guarded(() => engine.flush(this.#awaitDurable('flush', engine)));
      this.#passUntilTold();
      // Segments are removed one at a time.
      this.#pass(REMOVED_US, () => engine.statistics().logBytes <= SEGMENTS_MAX * segmentBytes);
      const { logBytes } = engine.statistics();
      // The last entry stays, and its segment may be longer by a whole batch; another may have been begun.
      const isLong =
        logBytes > SEGMENTS_MAX * segmentBytes &&
        disk.files().filter((path) => path.endsWith('.log')).length > 2;
      // What could not be removed for want of something goes when there is more to remove.
      if (!this.#isOver && !this.#wasShort && isLong)
        machine.fail(
          `tables hold everything, and the log has ${logBytes} bytes in segments of ${segmentBytes}`,
        );
    }
    if (!this.#isOver) {
      machine.guarded(() => this.#close(engine));
      this.#passUntilTold();
      // What was buffered as well.
      if (engine.failure === null && !this.#isOver) this.#onDurable(this.#writes);
      this.#checkHoldings();
    }
    process.crash();
    disk.crash();
    process.restart();
  }

  #checkContents(engine: Engine): void {
    const bucket = new Bucket(engine, BUCKET, encodingOf('utf8'), encodingOf('utf8'), null);
    const found = new Set(bucket.keys());
    let lost: string | null = null;
    for (const { key, state } of this.#writes) {
      const isThere = found.has(key);
      if (state === 'refused') {
        if (isThere) throw new Error(`${key} was refused, and is there`);
      } else if (!isThere) {
        lost ??= key;
        if (state === 'durable') throw new Error(`${key} was told to be durable, and is lost`);
      } else if (lost !== null) throw new Error(`${key} is there, and ${lost} before it is lost`);
    }
    this.#writes = this.#writes.filter(({ key }) => found.has(key));
    for (const written of this.#writes) written.state = 'durable';
  }
}
