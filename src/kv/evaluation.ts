/**
 * Runs a script, or a transaction with scripts or scans in it, on a fork of the leader's state machine. Only the effects enter
 * the log: a plain transaction of the writes that were made, guarded by the revisions of the keys that were named. So replicas
 * need no interpreter, and end in the same state whatever version they run.
 *
 * An evaluation that writes nothing, or fails, still has its entry: once that commits, the answer is known to be linearizable.
 */
import { assert } from '../base/assert.ts';
import type { Index } from '../log/entry.ts';
import { nameOf } from './draft.ts';
import {
  ANSWER_BYTES_MAX,
  bytesOfFields,
  COMMAND_OVERHEAD_BYTES,
  type Evaluated,
  errorResult,
  type Guard,
  isLongRead,
  isPointWrite,
  keysOf,
  type LongRead,
  type Point,
  type Result,
  type Script,
  type Step,
  TRANSACTION_VALUE_BYTES_MAX,
  type Transaction,
  VALUE_BYTES_MAX,
} from './request.ts';
import { answerBytes } from './run.ts';
import type { StateMachine } from './state_machine.ts';
import { aborted, TOO_MUCH } from './transaction.ts';

/** The store as a script reaches it. */
export interface ScriptStore {
  /** The time of the script's entry. */
  readonly nowMs: number;
  /** @throws what must end the script: it is to be passed on. */
  call(step: Exclude<Step, Script>): Result;
  /** Tells what the script has cost. */
  spend(steps: number): void;
}

/** `failed`: nothing that the script has written counts. */
export type Interpreter = (
  script: Script,
  store: ScriptStore,
) => { readonly end: 'returned' | 'failed'; readonly result: Result };

export interface Effects {
  readonly write: Transaction;
  /** The client's answer, if the guards of the write hold. */
  readonly result: Result;
}

/** For a script, or those of a transaction together. A step is an instruction, or about as much work in a library function. */
export const STEPS_MAX = 1_000_000;
const MIB = 1024 * 1024;
/** An evaluation runs in one turn, and its effects are one entry. */
const SCANNED_RECORDS_MAX = 200_000;
const EFFECT_BYTES_MAX = VALUE_BYTES_MAX + 2 * MIB;
const TOUCHED_BYTES_MAX = 8 * VALUE_BYTES_MAX;
const STEP_RECORDS = 32;
/** A scan merges the writes so far: so many cost as much as a record. */
const WRITES_PER_RECORD = 16;
/** A record counts once more for so many bytes of pattern. */
const PATTERN_BYTES = 64;
const NO_EFFECTS: Transaction = { type: 'transaction', guards: [], success: [], failure: [] };
const CONFLICT = errorResult(
  'unavailable',
  'a key changed while the script ran: nothing was written, try again',
);

/**
 * @param machine Holds all entries before `index`; it is not changed.
 * @throws CorruptionError, DiskError
 */
export function evaluate(
  machine: StateMachine,
  request: Evaluated,
  index: Index,
  timeMs: number,
  interpret: Interpreter,
): Effects {
  const evaluation = new Evaluation(machine.fork(), index, timeMs);
  try {
    return request.type === 'script'
      ? evaluation.runScript(request, interpret)
      : evaluation.runProgram(request, interpret);
  } catch (error) {
    if (!(error instanceof TooLarge)) throw error;
    return {
      write: NO_EFFECTS,
      result: errorResult(request.type === 'script' ? 'invalid' : 'aborted', error.message),
    };
  }
}

/** The client's answer, once the entry of the effects has its result. */
export function resultOfEffects(evaluated: Result, applied: Result): Result {
  if (applied.type !== 'transaction') return applied;
  return applied.branch === 'success' ? evaluated : CONFLICT;
}

class TooLarge extends Error {}

class Evaluation implements ScriptStore {
  readonly #machine: StateMachine;
  readonly #index: Index;
  readonly #timeMs: number;
  /** By bucket and key. */
  readonly #guards = new Map<string, Guard>();
  readonly #writes: Point[] = [];
  #effectBytes = 0;
  #touchedBytes = 0;
  #changedBytes = 0;
  #records = 0;
  #steps = 0;

  constructor(machine: StateMachine, index: Index, timeMs: number) {
    this.#machine = machine;
    this.#index = index;
    this.#timeMs = timeMs;
    // Moves the time on, as the entry will.
    this.#apply(NO_EFFECTS);
  }

  get nowMs(): number {
    return this.#machine.nowMs;
  }

  spend(steps: number): void {
    this.#steps += steps;
  }

  runScript(script: Script, interpret: Interpreter): Effects {
    const { end, result } = interpret(script, this);
    return this.#effects(end === 'returned' ? this.#writes : [], result);
  }

  runProgram({ guards, steps }: Extract<Evaluated, { type: 'program' }>, interpret: Interpreter): Effects {
    for (const { bucket, key } of guards) this.#guard(bucket, key);
    const compared = this.#apply({ ...NO_EFFECTS, guards });
    if (compared.type !== 'transaction' || compared.branch === 'failure') return this.#effects([], compared);
    const results: Result[] = [];
    let bytes = 0;
    for (const [at, step] of steps.entries()) {
      if (this.#steps > STEPS_MAX)
        throw new TooLarge(`the scripts take more than ${STEPS_MAX} steps (max script steps)`);
      const result = step.type === 'script' ? interpret(step, this).result : this.call(step);
      if (result.type === 'error' || result.type === 'script-error')
        return this.#effects([], aborted(at, result.message));
      bytes += answerBytes(result);
      if (bytes > ANSWER_BYTES_MAX)
        throw new TooLarge(`the answer is longer than ${ANSWER_BYTES_MAX} bytes (max answer bytes)`);
      results.push(result);
    }
    return this.#effects(this.#writes, { type: 'transaction', branch: 'success', results });
  }

  call(step: Exclude<Step, Script>): Result {
    if (step.type === 'drop-bucket') return this.#empty(step.bucket);
    if (isLongRead(step)) return this.#scan(step);
    for (const { bucket, key } of keysOf(step)) this.#guard(bucket, key);
    this.#changedBytes += this.#machine.bytesToChange(step);
    if (this.#changedBytes > TRANSACTION_VALUE_BYTES_MAX) throw new TooLarge(TOO_MUCH);
    const result = this.#apply(step);
    if (isPointWrite(step) && result.type !== 'error') this.#writes.push(this.#counted(step));
    return result;
  }

  #effects(success: readonly Point[], result: Result): Effects {
    return { write: { ...NO_EFFECTS, guards: [...this.#guards.values()], success }, result };
  }

  #apply(request: Point | Transaction): Result {
    const result = this.#machine.attempt(this.#index, this.#timeMs, request);
    this.#touchedBytes += this.#machine.touchedBytes;
    if (this.#touchedBytes <= TOUCHED_BYTES_MAX) return result;
    throw new TooLarge(
      `the values have more than ${TOUCHED_BYTES_MAX} bytes together (max script value bytes)`,
    );
  }

  /** Notes the revision of a key before its first use. */
  #guard(bucket: string, key: Uint8Array): void {
    const name = `${bucket}\0${nameOf(key)}`;
    if (this.#guards.has(name)) return;
    const found = this.#apply({ type: 'revisions', bucket, keys: [key] });
    assert(found.type === 'list' && found.items[0].type === 'count', 'a key has a revision');
    this.#guards.set(
      name,
      this.#counted<Guard>({ type: 'revision', bucket, key, is: '=', revision: found.items[0].count }),
    );
  }

  #counted<Part>(part: Part): Part {
    this.#effectBytes += COMMAND_OVERHEAD_BYTES + bytesOfFields(part);
    if (this.#effectBytes <= EFFECT_BYTES_MAX) return part;
    throw new TooLarge(
      `the keys and writes have more than ${EFFECT_BYTES_MAX} bytes (max script write bytes)`,
    );
  }

  #scan(read: Exclude<LongRead, { type: 'feed' }>): Result {
    const walk = this.#machine.walk(read);
    try {
      const weight = 1 + Math.floor((('match' in read && read.match?.length) || 0) / PATTERN_BYTES);
      for (this.#records += this.#guards.size / WRITES_PER_RECORD; this.#records < SCANNED_RECORDS_MAX; ) {
        this.#records += STEP_RECORDS * weight;
        const result = walk.step(STEP_RECORDS);
        if (result !== null) return result;
      }
    } finally {
      walk.cancel();
    }
    throw new TooLarge(
      `scans in a script or transaction pass more than ${SCANNED_RECORDS_MAX} records (max script scan)`,
    );
  }

  /** Key by key: a drop would also take the later writes of the same entry. */
  #empty(bucket: string): Result {
    const listed = this.#scan({ type: 'keys', bucket, prefix: new Uint8Array(0) });
    if (listed.type !== 'list') return listed;
    const keys = listed.items.flatMap((item) =>
      item.type === 'value' && item.value !== null ? [item.value] : [],
    );
    this.call({ type: 'delete', bucket, keys });
    return { type: 'ok' };
  }
}
