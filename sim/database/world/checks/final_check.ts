/**
 * Checks that the clients' history is linearizable: incrementally during the run (`history_watch.ts`), and again at the end,
 * when the outcome of each unanswered write is known.
 *
 * All but long runs keep the whole history. If the incremental check fails or gives up, the whole history is checked too,
 * which yields the shortest failing prefix. The two checks must agree.
 */

import type { History, Operation } from '../../../check/history.ts';
import { checkLinearizability } from '../../../check/linearizability.ts';
import { stepBudget } from '../../../check/step_budget.ts';
import type { StreamVerdict } from '../../../check/stream.ts';
import { explainWrongAnswer, fewestOperations, formatEvidence } from '../../../report/evidence.ts';
import { findWrite, refusedButCommitted } from './acknowledgements.ts';
import { findOverdue } from './expiry.ts';
import { type HistoryWatch, SEARCH_STEPS_MAX } from './history_watch.ts';
import type { Invariants } from './invariants.ts';

/** The parts of a world that the check uses. */
interface CheckedWorld {
  readonly history: History;
  readonly historyWatch: HistoryWatch;
  readonly invariants: Invariants;
  readonly scheduler: { readonly nowUs: number };
  fail(check: string, message: string): void;
  onOffending(operations: readonly Operation[]): void;
}

type Refutation = Exclude<StreamVerdict, { type: 'linearizable' }>;

export class FinalCheck {
  readonly #world: CheckedWorld;
  /** How often the incremental check gave up and the whole history was checked instead. */
  wholeChecks = 0;
  /** Whether the check of the whole history gave up too. */
  isUndecided = false;

  constructor(world: CheckedWorld) {
    this.#world = world;
  }

  /** Call after each event. A run that discards its history must report a violation now; others report it at the end. */
  look(): void {
    const { history, historyWatch, scheduler } = this.#world;
    const refutation = historyWatch.look(scheduler.nowUs);
    if (refutation !== null && refutation.type !== 'linearizable' && !history.isKept)
      this.#refuse(refutation);
  }

  /** @param hasSettled All machines have restarted and the cluster serves, so an uncommitted write will never commit. */
  run(hasSettled: boolean): void {
    const { history, historyWatch, invariants, scheduler } = this.#world;
    const find = invariants.committedIndexOf.bind(invariants);
    const wronged = refusedButCommitted(historyWatch.refused, find) ?? historyWatch.findReturned();
    if (wronged !== null) this.#world.fail('wrong answer', wronged);
    const fateOf = hasSettled ? this.#fateOf : this.#fateInWaiting;
    // Order matters: `history.narrow` fills in unknown outcomes, and `finish` must see the operations unchanged.
    const verdict = historyWatch.finish(scheduler.nowUs, fateOf);
    history.narrow(fateOf);
    const overdue = historyWatch.overdue ?? findOverdue(history.operations());
    if (overdue !== null) {
      this.#world.onOffending(overdue);
      this.#world.fail('expiry', explainWrongAnswer('expiry', overdue, null));
    } else if (verdict.type !== 'linearizable') {
      if (history.isKept) this.#checkWhole(verdict);
      else this.#refuse(verdict);
    }
  }

  #checkWhole({ type, keys }: Refutation): void {
    // If a violation is known to exist, search without a step budget. If the first check only gave up, use a fixed budget.
    const limits = type === 'gave up' ? { isOver: stepBudget(SEARCH_STEPS_MAX) } : {};
    const verdict = checkLinearizability(this.#world.history.operations(), limits);
    if (verdict.ok === false) {
      const evidence = fewestOperations(verdict.operations);
      this.#world.onOffending(evidence);
      this.#world.fail('linearizability', explainWrongAnswer('linearizability', evidence, null));
    } else if (type === 'not linearizable') {
      const whole = verdict.ok === true ? 'linearizable' : 'too hard to check';
      this.#world.fail(
        'checkers',
        `in pieces ${keys.join(' ')} contradicts itself, as a whole it is ${whole}`,
      );
    } else if (verdict.ok === null) {
      this.isUndecided = true;
    } else this.wholeChecks++;
  }

  /** Fails a run that discards its history, showing the operations that are still in memory. */
  #refuse({ type, keys, calls, before }: Refutation): void {
    const held = new Map(this.#world.history.operations().map((operation) => [operation.id, operation]));
    const operations = calls
      .flatMap(({ id }) => held.get(id) ?? [])
      .sort((a, b) => a.invokedAt - b.invokedAt);
    const what = type === 'gave up' ? 'was too hard to check' : 'contradicts itself';
    this.#world.onOffending(operations);
    this.#world.fail(
      'linearizability',
      `what was seen of ${keys.join(' ')} ${what}; it may have held ${before} before\n${formatEvidence(operations)}`,
    );
  }

  /** The outcome of an unanswered write in a settled cluster. */
  readonly #fateOf = (operation: Operation): number | 'never' | null => {
    const { invariants } = this.#world;
    return findWrite(operation, (...write) => invariants.committedAtUs(...write) ?? 'never');
  };

  /** The outcome of an unanswered write in a stalled cluster, where an uncommitted entry may still commit. */
  readonly #fateInWaiting = (operation: Operation): number | 'never' | null => {
    const { invariants } = this.#world;
    return findWrite(operation, (...write) => {
      return invariants.committedAtUs(...write) ?? (invariants.mayYetCommit(...write) ? null : 'never');
    });
  };
}
