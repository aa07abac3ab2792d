/**
 * Answers a write such as GETDEL with an old value that is too long for a result. On every replica the entry yields only that value's
 * length. The replica that has proposed it also pins the state before the entry, and sends the value from there, as it does the long
 * answer of a read (`kv/reads/long_answer.ts`).
 *
 * A repeat in a lane, or a recall at another replica, gets the length without a source. Its client learns that the answer is lost.
 */

import { sometimes } from '../base/rare.ts';
import { isInPieces, LongAnswer } from '../kv/reads/long_answer.ts';
import { damageGuard } from '../kv/reads/stepped_reads.ts';
import type { Write } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import type { AnswerOwner, OpenAnswers } from './open_answers.ts';

export interface WriteAnswersOptions extends AnswerOwner {
  readonly stateMachine: StateMachine;
  readonly openAnswers: OpenAnswers | undefined;
}

export class WriteAnswers {
  readonly #options: WriteAnswersOptions;
  /** The answer of the entry that is being applied. */
  #pinned: LongAnswer | null = null;

  constructor(options: WriteAnswersOptions) {
    this.#options = options;
  }

  /** Call it right before this replica applies its own proposal. @throws CorruptionError, DiskError */
  pin(proposed: Write): void {
    if (proposed.type === 'set') return;
    const { stateMachine } = this.#options;
    const write = proposed.type === 'lane-write' ? proposed.write : proposed;
    if (!isInPieces(write) || !('key' in write) || !stateMachine.hasLongString(write)) return;
    // The first attempt has seen an earlier state.
    if (proposed.type === 'lane-write' && stateMachine.answerInLane(proposed) !== null) return;
    const guarded = damageGuard((error) => stateMachine.onDamage(error));
    this.#pinned = new LongAnswer(stateMachine.reading(), write, guarded);
  }

  /** Takes the result of each entry, and gives it its source if it needs one. */
  open(result: Result): Result {
    const answer = this.#pinned;
    if (answer === null) return result;
    const source =
      result.type === 'pieces' ? this.#options.openAnswers?.add(answer, this.#options, 'write') : null;
    if (result.type !== 'pieces' || !source) {
      this.release();
      return result;
    }
    sometimes('a write is answered in pieces');
    this.#pinned = null;
    return { ...result, sources: [source] };
  }

  /** Call it when an entry is rolled back. */
  release(): void {
    this.#pinned?.close();
    this.#pinned = null;
  }

  stop(): void {
    this.release();
    this.#options.openAnswers?.closeAllOf(this.#options);
  }
}
