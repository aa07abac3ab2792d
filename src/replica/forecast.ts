/**
 * Predicts the leader's state after its whole log is applied, by applying the pending entries to a fork of the state
 * machine. Scripts and the reads of mixed batches use that fork. An entry can commit only after the same predecessors, so a script's writes meet
 * the state that it saw. Scripts on one key therefore neither wait for each other nor run twice. The fork takes over the writes of a script's
 * evaluation (`executed_entries.ts`).
 *
 * The fork reads through to the store, which keeps applying entries while an evaluation pauses. That is invisible as long as
 * the store applies only entries that the fork has. Otherwise `mixed_batches.ts` aborts the evaluation.
 */

import type { Stage } from '../base/defects.ts';
import { CorruptionError, DiskError } from '../base/errors.ts';
import { maybe, sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { EntryToApply } from '../kv/adopt.ts';
import { type Effects, evaluate } from '../kv/evaluation/evaluation.ts';
import { LEAVES_SHARD } from '../kv/operations/footprint.ts';
import { decodeWrite } from '../kv/operations/write_codec.ts';
import { OK } from '../kv/requests/answers.ts';
import { defectResult } from '../kv/requests/defect.ts';
import { type Evaluated, isEvaluated, type PointRead, type Write } from '../kv/requests/request.ts';
import { errorResult, hasReason, type Result } from '../kv/requests/result.ts';
import { isWork, SLICE_COST, Slices } from '../kv/slices.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import { DEFAULT_SCRIPT_LIMITS } from '../kv/transactions/script_limits.ts';
import { cancel, type Work } from '../kv/work.ts';
import { type Entry, EntryKind, type Index, type Term } from '../log/entry.ts';
import { type Executed, ExecutedEntries } from './executed_entries.ts';
import { LEADER_REFETCHING } from './refusal.ts';
import type { ReplicaOptions } from './replica_options.ts';

/** Roughly how many bytes a fork of the state machine may hold. Beyond that, scripts wait for the store to catch up. */
const FORK_BYTES = size('forecast-fork-bytes', 32 * 1024 * 1024, 1024);
/** A new fork must apply the pending entries again. So a busy leader keeps one for this many entries, or an eighth of its bytes. */
const KEPT_ENTRIES = size('forecast-kept-entries', 256, 1);
/**
 * The largest entry that is applied to the fork. If an entry is larger, or too slow to apply without pausing, scripts wait
 * until the store has applied it.
 */
const ENTRY_BYTES_MAX = size('forecast-entry-bytes', 256 * 1024, 300);
/** Limits of one log read. */
const READ_ENTRIES = size('forecast-read-entries', 128, 2);
const READ_BYTES = size('forecast-read-bytes', 256 * 1024, 64);
/** The estimated cost of applying one entry, in the units that `Work` yields. */
const ENTRY_STEPS = 10;
const BYTES_PER_STEP = 512;
const CATCHING_UP = errorResult('unavailable', 'the leader is catching up with its log');

type ForecastOptions = Pick<
  ReplicaOptions,
  | 'log'
  | 'store'
  | 'stateMachine'
  | 'interpret'
  | 'clock'
  | 'onCrossSlot'
  | 'scriptLimits'
  | 'answerTimeoutMs'
>;

/** What a read or a script will answer if the log commits as it is. */
export interface Prediction {
  readonly result: Result;
  /** The effects of a script, or null if there are none. */
  readonly write: Effects['write'];
  /** A key may have expired since the last entry. An entry must commit that time before a client sees the result. */
  readonly needsTime: boolean;
}

/** A write is only **rehearsed**: its prediction tells nothing but that its shard would not send it to a round. */
export type Foreseen = Evaluated | Write;

export type Evaluating = Prediction | Result | Work<Prediction | Result>;

/** The entry that the effects of an evaluation would be. */
type EntryPlace = Pick<Executed, 'index' | 'term' | 'timeMs'> & Pick<Prediction, 'needsTime'>;

interface Fork {
  readonly machine: StateMachine;
  readonly term: Term;
  /** The first entry that was proposed after the fork was made. */
  readonly firstNewIndex: Index;
  index: Index;
  bytes: number;
}

export class Forecast {
  readonly executed = new ExecutedEntries();
  readonly #options: ForecastOptions;
  #fork: Fork | null = null;
  /** The latest evaluation, until its entry is appended. */
  #latest: Executed | null = null;
  #steps = 0;
  /** The last entry that was too large or slow for a fork. */
  #leftToStore: Index = 0;
  /** When long work last made progress. Waiting for that work does not count as waiting for the store. */
  #busyAtMs = Number.NEGATIVE_INFINITY;
  /** When the running evaluation first paused. Null if none runs, or it still waits for the store. */
  startedAtMs: number | null = null;

  constructor(options: ForecastOptions) {
    this.#options = options;
  }

  /**
   * Evaluates a request as if it were the next log entry. Returns its effects, or an error. The log must not change
   * meanwhile. Work that it returns has begun, so the caller must take its first step at once.
   * @param arrivedAtMs The wait for the store counts from here.
   */
  evaluate(request: Foreseen, term: Term, timeMs: number, arrivedAtMs: number): Evaluating {
    const fork = this.isReady(term) ? this.#fork : null;
    return fork === null
      ? this.#evaluateLater(request, term, timeMs, arrivedAtMs)
      : this.#evaluateOn(fork, request, timeMs);
  }

  *#evaluateLater(
    request: Foreseen,
    term: Term,
    timeMs: number,
    arrivedAtMs: number,
  ): Work<Prediction | Result> {
    let fork: Fork | Result;
    try {
      fork = yield* this.#catchUp(term, arrivedAtMs);
    } catch (error) {
      return this.#failureOf(error);
    }
    const started = 'type' in fork ? fork : this.#evaluateOn(fork, request, timeMs);
    return isWork(started) ? yield* started : started;
  }

  #evaluateOn(fork: Fork, request: Foreseen, timeMs: number): Evaluating {
    const { interpret, clock, scriptLimits: limits = DEFAULT_SCRIPT_LIMITS } = this.#options;
    const { machine, term } = fork;
    const index = fork.index + 1;
    const place: EntryPlace = { index, term, timeMs, needsTime: machine.mayMeetDue(timeMs) };
    if (!isEvaluated(request)) return this.#rehearse(machine, request, place);
    try {
      const started = evaluate(machine, request, { index, timeMs, interpret, clock, limits });
      if (isWork(started)) return this.#finish(started, place);
      this.onBusy();
      return this.#predictionOf(started, place);
    } catch (error) {
      return this.#failureOf(error);
    }
  }

  *#rehearse(machine: StateMachine, write: Write, { index, timeMs }: EntryPlace): Work<Prediction | Result> {
    try {
      const started = machine.fork().begin(index, { timeMs, write }, 'wanted');
      const result = isWork(started) ? yield* started : started;
      return hasReason(result, 'leaves-shard') ? LEAVES_SHARD : { result: OK, write: null, needsTime: false };
    } catch (error) {
      return this.#failureOf(error);
    }
  }

  *#finish(work: Work<Effects>, place: EntryPlace): Work<Prediction | Result> {
    this.startedAtMs = this.#options.clock.monotonicMs();
    try {
      return this.#predictionOf(yield* work, place);
    } catch (error) {
      return this.#failureOf(error);
    } finally {
      this.onBusy();
      this.startedAtMs = null;
    }
  }

  #predictionOf(effects: Effects, { index, term, timeMs, needsTime }: EntryPlace): Prediction | Result {
    const { write, result, crossesSlots, attempt, cost = 0 } = effects;
    this.#steps += cost;
    this.#latest =
      attempt === undefined || write === null ? null : { index, term, timeMs, write, executed: attempt };
    if (crossesSlots === true) this.#options.onCrossSlot?.();
    if (hasReason(result, 'wrong-shard') || hasReason(result, 'locked')) return result;
    // An error ends the batch, so no later command overtakes the script while it runs across shards.
    if (hasReason(result, 'leaves-shard')) return result;
    return { result, write, needsTime };
  }

  /** A script has run, or a slice of a long entry was applied. */
  onBusy(): void {
    this.#busyAtMs = this.#options.clock.monotonicMs();
  }

  /** Call it when the effects of an evaluation have entered the log. Other writes are ignored. */
  onAppended(write: Write, index: Index): void {
    const latest = this.#latest;
    this.#latest = null;
    if (latest?.write === write && latest.index === index) this.executed.add(latest);
  }

  /** Evaluates a read after the whole log, without a pause. Returns null if that would take long, or meets damage. */
  read(request: PointRead, term: Term, timeMs: number): Prediction | null {
    const machine = this.isReady(term) ? this.#fork?.machine : undefined;
    if (machine === undefined) return null;
    let result: Result | null;
    try {
      result = machine.readAt(request, timeMs);
    } catch (error) {
      result = this.#failureOf(error, 'read');
    }
    this.#steps += result === null ? SLICE_COST : machine.touchedBytes / BYTES_PER_STEP;
    return result === null ? null : { result, write: null, needsTime: machine.mayMeetDue(timeMs) };
  }

  /** Applies the whole log to the fork. Returns false if that needs a pause, or the store, or meets damage. */
  isReady(term: Term): boolean {
    const { log, store } = this.#options;
    if (store.appliedIndex < this.#leftToStore) return false;
    try {
      const fork = this.#currentFork(term);
      while (fork.index < log.lastIndex) {
        const steps = this.#steps > SLICE_COST ? null : this.#advance(fork);
        if (typeof steps !== 'number') return false;
        this.#steps += steps;
      }
      return true;
    } catch (error) {
      this.#failureOf(error);
      return false;
    }
  }

  /** The cost that no work has yielded, since the last call of this method. */
  takeSteps(): number {
    const steps = this.#steps;
    this.#steps = 0;
    return steps;
  }

  /** Drops the fork, which the error may have left half changed. @throws the error, if it is a defect that cannot be contained. */
  #failureOf(error: unknown, stage: Stage = 'script'): Result {
    this.#fork = null;
    if (error instanceof DiskError) return errorResult('internal', error.message);
    if (!(error instanceof CorruptionError)) return defectResult(error, stage);
    this.#options.store.noteDamage(error);
    return errorResult('corruption', error.message);
  }

  /** Drops the fork if the term has changed, the store has caught up with it, or it has grown large. */
  dropIfStale(term: Term): void {
    const fork = this.#fork;
    if (fork === null) return;
    const { appliedIndex } = this.#options.store;
    if (fork.term !== term || appliedIndex > fork.index) this.#fork = null;
    if (appliedIndex < fork.firstNewIndex) return;
    const isLarge =
      fork.index - fork.firstNewIndex >= KEPT_ENTRIES.value || fork.bytes > FORK_BYTES.value / 8;
    if (isLarge || appliedIndex === fork.index) this.#fork = null;
  }

  /** Returns a fork with the whole log applied. */
  *#catchUp(term: Term, arrivedAtMs: number): Work<Fork | Result> {
    const { log, store, clock, answerTimeoutMs } = this.#options;
    for (;;) {
      const fork = this.#currentFork(term);
      if (fork.index === log.lastIndex) return fork;
      const steps = this.#advance(fork);
      if (steps === 'damaged') return LEADER_REFETCHING;
      if (steps !== 'left-to-store') yield steps;
      else {
        while (store.appliedIndex <= fork.index) {
          const deadlineMs = Math.max(arrivedAtMs, this.#busyAtMs) + answerTimeoutMs / 2;
          if (clock.monotonicMs() > deadlineMs) return CATCHING_UP;
          yield 'wait';
        }
      }
    }
  }

  /** Applies the next entries of the log to the fork, and returns the cost. */
  #advance(fork: Fork): number | 'damaged' | 'left-to-store' {
    const { log } = this.#options;
    // A leader's log keeps the entries of its own term, so those that it has executed need not be read.
    const known = this.executed.find({ index: fork.index + 1, term: fork.term });
    let steps: number | 'left-to-store';
    if (known?.write.type === 'transaction') {
      sometimes('a script runs ahead of the applied entries');
      steps = applyToFork(fork, known.index, known, 0);
    } else {
      const until = Math.min(log.lastIndex, fork.index + READ_ENTRIES.value);
      const entries = log.entries(fork.index + 1, until + 1, READ_BYTES.value);
      if (entries.length === 0) return 'damaged';
      steps = applyEntries(fork, entries, this.executed);
    }
    if (steps !== 'left-to-store') return steps;
    // The fork may hold a partly applied entry.
    this.#fork = null;
    this.#leftToStore = fork.index + 1;
    return steps;
  }

  #currentFork(term: Term): Fork {
    const { log, store, stateMachine } = this.#options;
    this.dropIfStale(term);
    this.#fork ??= {
      machine: stateMachine.fork(),
      term,
      firstNewIndex: log.lastIndex + 1,
      index: store.appliedIndex,
      bytes: 0,
    };
    return this.#fork;
  }
}

/** Applies entries to the fork and returns the cost, or `left-to-store` if one is too large or slow for a fork. */
function applyEntries(
  fork: Fork,
  entries: readonly Entry[],
  executed: ExecutedEntries,
): number | 'left-to-store' {
  let steps = 0;
  for (const entry of entries) {
    const { kind, index, payload } = entry;
    if (payload.length > ENTRY_BYTES_MAX.value) return 'left-to-store';
    const known = executed.find(entry);
    const timed = kind === EntryKind.Command ? (known ?? decodeWrite(payload)) : null;
    const cost = applyToFork(fork, index, timed, payload.length);
    if (cost === 'left-to-store') return cost;
    steps += cost;
    if (steps > SLICE_COST || maybe('slow-script')) break;
  }
  return steps;
}

/** @param timed Null for an entry without a command. */
function applyToFork(
  fork: Fork,
  index: Index,
  timed: EntryToApply | null,
  payloadBytes: number,
): number | 'left-to-store' {
  if (fork.bytes > FORK_BYTES.value) return 'left-to-store';
  const started = timed === null ? null : fork.machine.begin(index, timed, 'not-wanted');
  let steps = ENTRY_STEPS;
  if (isWork(started)) {
    const slices = new Slices(started);
    if (slices.next() === 'unfinished') {
      cancel(started);
      return 'left-to-store';
    }
    steps += slices.cost;
  }
  const bytes = timed?.executed?.bytes ?? payloadBytes + fork.machine.touchedBytes;
  fork.index = index;
  fork.bytes += bytes;
  return steps + bytes / BYTES_PER_STEP;
}
