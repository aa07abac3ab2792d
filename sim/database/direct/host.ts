/**
 * A state machine on a simulated disk, and a log that is an array. It executes requests as a leader does, but without Raft: entries in
 * slices, reads through the replica's own `ReadBatches`, and scripts on a draft.
 *
 * Whatever may pause is a `Task`, so that the run can put other steps between its slices.
 */
import { OLDEST_PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { slotOf } from '../../../src/codec/slots.ts';
import { VectorIndexes } from '../../../src/kinds/vector_set/indexes.ts';
import type { EntryToApply, ForkWrites } from '../../../src/kv/adopt.ts';
import {
  evaluate,
  type Interpreter,
  resultOfEffects,
  type ScriptEnding,
  type ScriptStore,
} from '../../../src/kv/evaluation/evaluation.ts';
import { keysOf } from '../../../src/kv/operations/operation.ts';
import { decodeToApply, encodeWrite, withTimeOf } from '../../../src/kv/operations/write_codec.ts';
import { OK } from '../../../src/kv/requests/answers.ts';
import { crossSlot, type Division, isCrossSlot } from '../../../src/kv/requests/division.ts';
import type { Evaluated, Point, Read, Write } from '../../../src/kv/requests/request.ts';
import { hasReason, type Result } from '../../../src/kv/requests/result.ts';
import { isWork, Slices } from '../../../src/kv/slices.ts';
import { StateDigest } from '../../../src/kv/state_digest.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import { DEFAULT_SCRIPT_LIMITS } from '../../../src/kv/transactions/script_limits.ts';
import { cancel, type Work } from '../../../src/kv/work.ts';
import { ResidentBudget } from '../../../src/lsm/resident_budget.ts';
import type { Store } from '../../../src/lsm/store.ts';
import { DEFAULT_LIMITS } from '../../../src/protocol/command.ts';
import { OpenAnswers } from '../../../src/replica/open_answers.ts';
import { ReadBatches } from '../../../src/replica/read_batches.ts';
import type { Done } from '../../../src/replica/replica_options.ts';
import { decideGuards, hasMissingGuards } from '../../../src/replica/watch_guards.ts';
import { WriteAnswers } from '../../../src/replica/write_answers.ts';
import { luaInterpreter } from '../../../src/script/interpreter.ts';
import { withoutStaging } from '../../../src/server/cluster/transactions/locked_shards.ts';
import { divide } from '../../../src/server/cluster/transactions/transaction_plan.ts';
import { COMMAND_TABLE } from '../../../src/server/features/command_table.ts';
import { CursorTable } from '../../../src/server/features/cursors/cursor_table.ts';
import { HeldRows } from '../../../src/server/features/cursors/held_rows.ts';
import { SimRandom } from '../../env/random.ts';
import type { StoreMachine } from '../trials/storage/store_machine.ts';
import { FailingReads, InjectedFailure } from './failing_reads.ts';
import { entryOf } from './old_requests.ts';
import type { Manner, Setup } from './steps.ts';

/** It yields after a `slice` of work, to let another write end first, or until the machine's events have made a condition true. */
export type Task<T = void> = Generator<'slice' | 'after the open write' | (() => boolean), T, void>;

/** What outlasts a restart. */
export interface Group {
  /** Entry `i` is at position `i - 1`. */
  readonly log: Uint8Array[];
  /** The leader's clock. */
  readonly wallMs: number;
  /** The one that all members have. */
  readonly peerRevision: number;
  /** Called when a new entry is applied. */
  onEntry(): void;
}

const DIRECTORY = '/store';
const EMPTY = new Uint8Array(0);
const RESIDENT_BYTES = 1 << 20;
/** A tick indexes at least one key. */
const INDEXING_TICKS_MAX = 1000;

/** One life of the process. */
export class Host {
  readonly store: Store;
  readonly reads: FailingReads;
  readonly machine: StateMachine;
  readonly digest: StateDigest;
  readonly answers: OpenAnswers;
  readonly cursors: CursorTable;
  /** For parsers. */
  readonly limits = {
    ...DEFAULT_LIMITS,
    commonRevision: () => Math.max(OLDEST_PEER_REVISION, this.peerRevision),
  };
  /** An entry or a script has begun, and not ended. */
  isWriting = false;
  readonly #group: Group;
  readonly #computer: StoreMachine;
  readonly #residents: ResidentBudget;
  readonly #vectors: VectorIndexes;
  readonly #batches: ReadBatches;
  readonly #writeAnswers: WriteAnswers;
  readonly #interpret: Interpreter;
  readonly #awaitingTick: Done[] = [];
  #isReplayed = false;

  constructor(computer: StoreMachine, setup: Setup, group: Group) {
    const { clock } = computer;
    const random = new SimRandom(setup.seed);
    const fail = (error: Error): void => computer.fail(error.stack ?? error.message);
    const refusal = (): null => null;
    this.#group = group;
    this.#computer = computer;
    this.#residents = new ResidentBudget(setup.store.residentBytes ?? RESIDENT_BYTES);
    const store = computer.openSoundStore(DIRECTORY, { ...setup.store, residents: this.#residents });
    if (store === null) throw new Error(`${computer.failure}`);
    this.store = store;
    this.reads = new FailingReads(store);
    this.digest = new StateDigest(setup.digestWindowEntries);
    const stateMachine = new StateMachine(this.reads, setup.journal, 'throw', this.digest);
    this.machine = stateMachine;
    this.#vectors = new VectorIndexes({
      ...computer.seams,
      ...setup.vectors,
      store,
      directory: DIRECTORY,
      // Indexes swallow their errors, failed assertions too.
      logger: {
        log: (_level, event, fields) => {
          if (event === 'vector-index-failed') computer.fail(`${event} ${JSON.stringify(fields)}`);
        },
      },
      isReady: () => this.#isReplayed,
      onDamage: fail,
    });
    stateMachine.useIndexes(this.#vectors);
    const openAnswers = new OpenAnswers({ id: 1, clock, random, pinnedBytesMax: 2 ** 30, onFailure: fail });
    this.answers = openAnswers;
    this.#writeAnswers = new WriteAnswers({ stateMachine, openAnswers, refusal });
    const time = { tick: (done: Done) => void this.#awaitingTick.push(done), nowMs: () => group.wallMs };
    this.#batches = new ReadBatches({ stateMachine, openAnswers, clock, time, refusal });
    this.cursors = new CursorTable(
      random,
      new HeldRows(clock, { count: () => {}, bytesMax: 2 ** 30, isTight: false }, { revision: 0 }),
    );
    this.#interpret = luaInterpreter({
      commands: COMMAND_TABLE,
      limits: this.limits,
      cursors: () => this.cursors,
      drawSeed: () => 0,
    });
  }

  get peerRevision(): number {
    return this.#group.peerRevision;
  }

  /** Applies the entries that the tables do not cover. */
  *replay(): Task {
    for (let index = this.store.flushedIndex + 1; index <= this.#group.log.length; index++)
      yield* this.#apply(index, null, {});
    this.#isReplayed = true;
    this.#vectors.review();
  }

  *write(write: Write, manner: Manner = {}): Task<Result> {
    if (this.isWriting) yield 'after the open write';
    this.isWriting = true;
    const result = yield* this.#append(this.#decided(write), manner);
    this.isWriting = false;
    return result;
  }

  *read(read: Read): Task<Result> {
    const groupMs = read.readLevel?.consistency === 'stale' ? 0 : this.#group.wallMs;
    for (let ticks = 0; ; ticks++) {
      let result = null as Result | null;
      this.#batches.run([read], groupMs, ({ results, refusal }) => {
        result = results.at(0) ?? refusal;
      });
      while (result === null) {
        yield () => result !== null || this.#awaitingTick.length > 0;
        if (this.#awaitingTick.length > 0) yield* this.write({ type: 'tick' });
        for (const done of this.#awaitingTick.splice(0)) done(OK);
      }
      if (!hasReason(result, 'index-behind') || ticks === INDEXING_TICKS_MAX) return result;
      yield* this.write({ type: 'tick' });
    }
  }

  *evaluate(request: Evaluated, manner: Manner, interpret = this.#interpret): Task<Result> {
    if (this.isWriting) yield 'after the open write';
    this.isWriting = true;
    let result: Result | null = null;
    while (result === null) {
      try {
        result = yield* this.#evaluate(this.#decided(request), manner, interpret);
      } catch (error) {
        if (!(error instanceof InjectedFailure)) throw error;
      }
    }
    this.isWriting = false;
    return result;
  }

  /** Executes the parts of a command like those of a script. Returns null if its keys share a slot, or it cannot be divided so. */
  *divide(point: Point, manner: Manner): Task<Result | null> {
    const slots = new Set(keysOf(point).map(({ key }) => slotOf(key)));
    if (slots.size < 2 || point.type === 'watch') return null;
    const script = {
      type: 'script',
      bucket: point.bucket,
      keys: [],
      source: EMPTY,
      args: [],
      mode: 'write',
    } as const;
    const result = yield* this.evaluate(script, manner, (_script, store) =>
      callParts(divide(point, slotOf), store),
    );
    const isRefused =
      hasReason(result, 'leaves-shard') || ('message' in result && isCrossSlot(result.message));
    return isRefused ? null : result;
  }

  /** Empties the resident set, by records that take all of its room. */
  evict(): void {
    const budget = this.#residents;
    while (budget.usedBytes > 0) {
      let isHeld = true;
      const evict = (): void => {
        isHeld = false;
        budget.remove(filler);
      };
      const filler = { place: 0, isUsed: true, heldBytes: 0, evict };
      budget.add(filler);
      budget.resize(filler, budget.bytesMax);
      if (isHeld) evict();
    }
  }

  *#evaluate(request: Evaluated, manner: Manner, interpret: Interpreter): Task<Result> {
    const { log, wallMs: timeMs } = this.#group;
    const needsTime = this.machine.mayMeetDue(timeMs);
    const started = evaluate(this.machine, request, {
      index: log.length + 1,
      timeMs,
      interpret,
      clock: this.#computer.clock,
      limits: DEFAULT_SCRIPT_LIMITS,
    });
    const { write, result, attempt } = isWork(started) ? yield* this.#inSlices(started) : started;
    if (write !== null) return resultOfEffects(result, yield* this.#append(write, manner, attempt));
    if (needsTime) yield* this.#append({ type: 'tick' }, {});
    return result;
  }

  *#inSlices<T>(work: Work<T>): Task<T> {
    for (const slices = new Slices(work); ; yield 'slice') {
      const value = slices.next();
      if (value !== 'unfinished') return value;
    }
  }

  #decided<Asked extends Write | Evaluated>(request: Asked): Asked {
    if (!hasMissingGuards(request)) return request;
    const decided = decideGuards(request, this.machine, []);
    if (decided.refusal !== null) throw new Error(JSON.stringify(decided.refusal));
    return decided.request;
  }

  *#append(write: Write, manner: Manner, executed?: ForkWrites): Task<Result> {
    const payload = encodeWrite(write, this.#group.wallMs);
    const logged = entryOf(this.peerRevision, payload);
    const index = this.#group.log.push(logged.slice());
    const own = { ...withTimeOf(payload, write), ...(executed && { executed }) };
    const result = yield* this.#apply(
      index,
      own,
      logged === payload ? manner : { ...manner, isDecoded: true },
    );
    if (result === null) throw new Error(`entry ${index} has no result`);
    this.#group.onEntry();
    return this.#writeAnswers.open(result);
  }

  /** Follows `src/replica/applier.ts`. @param own Null in a replay. */
  *#apply(index: number, own: EntryToApply | null, manner: Manner): Task<Result | null> {
    const { store, machine } = this;
    if (!store.writable) yield () => store.writable;
    let pausesLeft = manner.abandonsAfter ?? -1;
    for (;;) {
      try {
        if (own !== null) this.#writeAnswers.pin(own.write);
        const entry = own && !manner.isDecoded ? own : decodeToApply(this.#group.log[index - 1].slice());
        const started = machine.begin(index, entry, own === null ? 'not-wanted' : 'wanted');
        if (!isWork(started)) return started;
        const slices = new Slices(started);
        do {
          const result = slices.next();
          if (result !== 'unfinished') return result;
          machine.suspend();
          store.suspendEntry(() => this.#computer.fail('the store gives up an entry without a repair'));
          yield 'slice';
          store.resumeEntry();
          machine.resume();
        } while (pausesLeft-- !== 0);
        cancel(started);
      } catch (error) {
        if (!(error instanceof InjectedFailure)) throw error;
      }
      if (store.begunIndex < index) continue;
      this.#writeAnswers.release();
      store.abandonEntry();
      machine.abandonEntry();
    }
  }
}

/** Follows `src/server/cluster/transactions/locked_shards.ts`. */
function* callParts(first: Division, store: ScriptStore): Work<ScriptEnding> {
  for (let division = first; ;) {
    const results: Result[] = [];
    for (const part of division.parts) {
      // It would delete its copies of the other keys, which here are those keys themselves.
      if (part.type === 'write-with-copies') return { end: 'failed', result: crossSlot('copies') };
      const started = store.call(part);
      const result = isWork(started) ? yield* started : started;
      if ('message' in result) return { end: 'failed', result };
      results.push(result);
    }
    if ('next' in division) division = withoutStaging(division.next(results));
    else {
      const result = division.join(results);
      return { end: 'message' in result ? 'failed' : 'returned', result };
    }
  }
}
