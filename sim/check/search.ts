/**
 * Searches for an order of the operations that respects real time and explains every answer. This is the algorithm of Wing
 * and Gong ("Testing and verifying concurrent objects", 1993) with Lowe's memoization ("Testing for linearizability", 2017).
 * Calls and returns form a linked list. The search takes an operation whose call precedes the first return, applies it,
 * unlinks it, and backtracks at a dead end. It never enters the same configuration (the operations taken and the keys'
 * values) twice.
 *
 * We add three optimizations, none of which changes the verdict:
 *
 * - An observer is an operation that changes nothing when its answer is right. If one may come next and its answer is right,
 *   it is taken at once, without trying other orders.
 * - Operations of unknown outcome are not in the list. Consider a valid order with as few of them as possible, each as late
 *   as possible. In it, each directly precedes an operation that it affects; otherwise it could be dropped or delayed. So
 *   they are tried only in chains before an operation that they affect, and each link must affect the next. Identical ones
 *   are interchangeable, so the earliest is used first.
 * - A configuration from which some answer is unreachable is not entered (`needs.ts`).
 */
import { ConfigurationSet } from './configuration_set.ts';
import { IMPOSSIBLE } from './machine.ts';
import { NO_POINT } from './needs.ts';
import type { Problem, Step } from './problem.ts';

export interface Limits {
  /** Configurations to enter before giving up. */
  readonly statesMax: number;
  /** The search gives up when `Machine.cells` exceeds this. Polled every `STEPS_PER_POLL` steps. */
  readonly cellsMax: number;
  /** The search gives up when this returns true. Polled every `STEPS_PER_POLL` steps. */
  readonly isOver: () => boolean;
}

export type Outcome = 'found' | 'none' | 'gave up';

/** Where a search begins, or has ended. */
export interface Position {
  readonly state: number;
  /** For each class of identical operations of unknown outcome, how many have taken effect. */
  readonly used: readonly number[];
  /** Steps that had taken effect before the search began. */
  readonly taken: readonly number[];
}

/** One possible move: apply a chain of operations of unknown outcome, then a call. `state` is the result. */
interface ChainOption {
  readonly call: number;
  readonly chain: readonly number[];
  readonly state: number;
}

/** A configuration on the current search path, with the choice that led to it and the choices left to try. */
interface Frame {
  readonly state: number;
  /** The position of the call that led here, or 0 at the start. */
  readonly call: number;
  /** The operations of unknown outcome that were applied just before that call, each given by its class. */
  readonly chain: readonly number[] | null;
  /** The position of the next call to try, or FRESH before the first. EXHAUSTED means that only chains are left to try. */
  cursor: number;
  options: readonly ChainOption[] | null;
  optionAt: number;
}

const FRESH = -1;
const EXHAUSTED = -2;
export const STEPS_PER_POLL = 1024;
/** Limits how many operations of unknown outcome the search tries, as a multiple of `statesMax`. */
const LINKS_PER_STATE = 32;
/** Beyond so many states, `statesBefore` adds none that only operations of unknown outcome lead to. */
const WATCHED_MAX = 100;

export class Search {
  statesVisited = 0;
  readonly #problem: Problem;
  readonly #limits: Limits;
  /** A circular, doubly linked list of the calls and returns. They are numbered from 1, and 0 is the list's head. */
  readonly #next: Int32Array;
  readonly #previous: Int32Array;
  /** For each event: the step number if it is a call, -1 if it is a return. */
  readonly #stepOf: Int32Array;
  readonly #callOf: Int32Array;
  readonly #returnOf: Int32Array;
  readonly #timeOf: Float64Array;
  /** A bit set of the steps that have been linearized. */
  readonly #taken: Int32Array;
  #takenCount = 0;
  /** Every word of `#taken` before this index has all bits set. */
  #low = 0;
  readonly #used: number[];
  #usedCount = 0;
  readonly #seen = new ConfigurationSet();
  readonly #words: Int32Array;
  readonly #frames: Frame[] = [];
  /** For each key-value pair: how many remaining steps need it, and how many remaining operations can write it. */
  readonly #needed: Int32Array;
  readonly #reaching: Int32Array;
  readonly #linksMax: number;
  #links = 0;
  #gaveUp = false;
  /** The result of `statesBefore`: the states in which real time allowed its step to come next. */
  readonly #watchedStates = new Set<number>();
  #watched = -1;

  constructor(problem: Problem, limits: Limits) {
    this.#problem = problem;
    this.#limits = limits;
    this.#linksMax = (limits.statesMax + 1) * LINKS_PER_STATE;
    const { steps, classes } = problem;
    const count = steps.length * 2;
    this.#next = Int32Array.from({ length: count + 1 }, (_none, at) => (at < count ? at + 1 : 0));
    this.#previous = Int32Array.from({ length: count + 1 }, (_none, at) => (at > 0 ? at - 1 : count));
    this.#stepOf = new Int32Array(count + 1).fill(-1);
    this.#callOf = new Int32Array(steps.length);
    this.#returnOf = new Int32Array(steps.length);
    this.#timeOf = new Float64Array(count + 1);
    this.#taken = new Int32Array((steps.length >> 5) + 1);
    this.#used = classes.map(() => 0);
    this.#words = new Int32Array(this.#taken.length + classes.length + 3);
    this.#needed = new Int32Array(problem.needs.count);
    this.#reaching = new Int32Array(problem.needs.count);
    for (const { needed, reached } of steps) {
      addTo(this.#needed, needed, 1);
      addTo(this.#reaching, reached, 1);
    }
    for (const { reached, calls } of classes) addTo(this.#reaching, reached, calls.length);
    this.#layEvents(steps);
  }

  /** Stops at the first valid order. With `onEnd`, it continues and reports every possible end position. */
  run(starts: readonly Position[], onEnd: ((end: Position) => void) | null = null): Outcome {
    let outcome: Outcome = 'none';
    for (const start of starts) {
      this.#begin(start);
      while (this.#frames.length > 0 && !this.#gaveUp) {
        if (this.#takenCount === this.#problem.steps.length) {
          outcome = 'found';
          if (onEnd === null) return outcome;
          const { state } = this.#frames[this.#frames.length - 1];
          onEnd({ state, used: [...this.#used], taken: [] });
          this.#goBack();
        } else if (!this.#advance(this.#frames[this.#frames.length - 1])) {
          this.#goBack();
        }
      }
      if (this.#gaveUp) return 'gave up';
      this.#leave(start);
    }
    return outcome;
  }

  get hasGivenUp(): boolean {
    return this.#gaveUp;
  }

  /** Runs the search and returns the states in which real time allowed `step` to come next. */
  statesBefore(step: number, starts: readonly Position[]): ReadonlySet<number> {
    this.#watched = step;
    // Ignore the values that this step requires. Otherwise the search would prune the states that we want to report.
    addTo(this.#needed, this.#problem.steps[step].needed, -1);
    this.run(starts, ignoreEnd);
    return this.#watchedStates;
  }

  #layEvents(steps: readonly Step[]): void {
    const events = steps.flatMap((step, number) => [
      { time: step.call, step: number, isReturn: 0 },
      { time: step.return, step: number, isReturn: 1 },
    ]);
    // At equal times calls come first: such operations overlap.
    events.sort((a, b) => a.time - b.time || a.isReturn - b.isReturn || a.step - b.step);
    for (const [at, { time, step, isReturn }] of events.entries()) {
      this.#timeOf[at + 1] = time;
      if (isReturn === 0) {
        this.#stepOf[at + 1] = step;
        this.#callOf[step] = at + 1;
      } else {
        this.#returnOf[step] = at + 1;
      }
    }
  }

  #begin({ state, used, taken }: Position): void {
    for (const [at, count] of used.entries()) this.#setUsed(at, count);
    for (const step of taken) this.#take(step);
    if (this.#needsAreInReach(state) && this.#isNew(state)) this.#push(state, 0, null);
  }

  #leave({ used, taken }: Position): void {
    for (const step of [...taken].reverse()) this.#putBack(step);
    for (const at of used.keys()) this.#setUsed(at, 0);
  }

  #push(state: number, call: number, chain: readonly number[] | null): void {
    this.#frames.push({ state, call, chain, cursor: FRESH, options: null, optionAt: 0 });
    if (this.#watched >= 0) this.#watch(state);
  }

  #watch(state: number): void {
    if (this.#isTaken(this.#watched)) return;
    const { steps, classes, machine } = this.#problem;
    const bound = this.#firstReturn();
    if (steps[this.#watched].call > bound) return;
    this.#watchedStates.add(state);
    // The search skips operations of unknown outcome that do not help the step, but a reader expects their states too.
    for (const at of steps[this.#watched].heeds) {
      const { calls, action } = classes[at];
      if (this.#used[at] >= calls.length || calls[this.#used[at]] > bound) continue;
      const next = machine.step(state, action);
      if (this.#watchedStates.has(next) || this.#watchedStates.size >= WATCHED_MAX) continue;
      this.#used[at]++;
      this.#watch(next);
      this.#used[at]--;
    }
  }

  /** Backtracks from the current configuration, which has no choices left. */
  #goBack(): void {
    const frame = this.#frames.pop();
    if (frame === undefined || frame.call === 0) return;
    this.#undo(frame.call, frame.chain);
  }

  /** Enters a new configuration. Returns false if none is reachable from this frame. */
  #advance(frame: Frame): boolean {
    const { machine, steps } = this.#problem;
    if (frame.cursor === FRESH) {
      const free = this.#freeObserver(frame.state);
      if (free > 0) {
        frame.cursor = EXHAUSTED;
        frame.options = [];
        this.#do(free, null);
        this.#push(frame.state, free, null);
        return true;
      }
      frame.cursor = this.#next[0];
    }
    while (frame.cursor >= 0) {
      const call = frame.cursor;
      const step = this.#stepOf[call];
      // An operation called after the first return cannot come next.
      if (step < 0) {
        frame.cursor = EXHAUSTED;
        break;
      }
      frame.cursor = this.#next[call];
      if (!this.#isReady(steps[step])) continue;
      const state = machine.step(frame.state, steps[step].action);
      if (state !== IMPOSSIBLE && this.#enter(call, null, frame.state, state)) return true;
    }
    frame.options ??= this.#chainOptions(frame.state);
    while (frame.optionAt < frame.options.length) {
      const { call, chain, state } = frame.options[frame.optionAt++];
      if (this.#enter(call, chain, frame.state, state)) return true;
    }
    return false;
  }

  #enter(call: number, chain: readonly number[] | null, from: number, state: number): boolean {
    this.#do(call, chain);
    if (!this.#leavesNeeded(from, state) && this.#isNew(state)) {
      this.#push(state, call, chain);
      return true;
    }
    this.#undo(call, chain);
    return false;
  }

  /** Whether the transition overwrites a value that a remaining step needs and that nothing can write again. */
  #leavesNeeded(from: number, to: number): boolean {
    return this.#problem.machine.states.someChange(from, to, this.#isLastChance);
  }

  readonly #isLastChance = (slot: number, value: string | null): boolean => {
    const point = this.#problem.needs.at(slot, value);
    return point !== NO_POINT && this.#needed[point] > 0 && this.#reaching[point] === 0;
  };

  /** Whether every value that a remaining step needs is either present or can still be written. */
  #needsAreInReach(state: number): boolean {
    const { needs, machine } = this.#problem;
    const here = new Set(machine.valuesOf(state).map((value, slot) => needs.at(slot, value)));
    return this.#needed.every((count, point) => count === 0 || this.#reaching[point] > 0 || here.has(point));
  }

  /** Finds a call that changes nothing, may come next, and has the right answer in this state. Returns 0 if none. */
  #freeObserver(state: number): number {
    const { machine, steps } = this.#problem;
    for (let at = this.#next[0]; this.#stepOf[at] >= 0; at = this.#next[at]) {
      const step = steps[this.#stepOf[at]];
      if (!step.isObserver || !this.#isReady(step)) continue;
      if (machine.step(state, step.action) !== IMPOSSIBLE) return at;
    }
    return 0;
  }

  /** Whether the step's predecessor in program order, if it has one, has been taken. */
  #isReady({ after }: Step): boolean {
    return after < 0 || this.#isTaken(after);
  }

  #chainOptions(state: number): readonly ChainOption[] {
    const { steps } = this.#problem;
    const options: ChainOption[] = [];
    if (this.#usedCount === this.#problem.unknownCount) return options;
    const bound = this.#firstReturn();
    for (let at = this.#next[0]; this.#stepOf[at] >= 0; at = this.#next[at]) {
      const step = steps[this.#stepOf[at]];
      if (step.heeds.length > 0 && this.#isReady(step))
        this.#extend(state, at, step, bound, [], state, options);
    }
    return options;
  }

  /** The time of the first remaining return. Any operation called by then may take effect now. */
  #firstReturn(): number {
    let at = this.#next[0];
    while (this.#stepOf[at] >= 0) at = this.#next[at];
    return at === 0 ? Number.POSITIVE_INFINITY : this.#timeOf[at];
  }

  /**
   * Extends the chain with each unknown operation that has an effect, and collects the chains that let `step` follow.
   *
   * @param before The state before the chain's last link.
   */
  #extend(
    state: number,
    call: number,
    step: Step,
    bound: number,
    chain: number[],
    before: number,
    options: ChainOption[],
  ): void {
    const { machine, classes } = this.#problem;
    const direct = machine.step(state, step.action);
    for (const at of step.heeds) {
      const { calls, action } = classes[at];
      const used = this.#used[at];
      if (used >= calls.length || calls[used] > bound) continue;
      if (this.#links++ > this.#linksMax) this.#gaveUp = true;
      if (this.#links % STEPS_PER_POLL === 0 && this.#isOver()) this.#gaveUp = true;
      if (this.#gaveUp) return;
      const linked = machine.step(state, action);
      if (linked === state) continue;
      if (chain.length > 0 && !this.#isLink(before, chain[chain.length - 1], at, linked)) continue;
      const next = machine.step(linked, step.action);
      chain.push(at);
      if (next !== IMPOSSIBLE && next !== direct) {
        const swapped = direct === IMPOSSIBLE ? IMPOSSIBLE : machine.step(direct, action);
        if (swapped !== next) options.push({ call, chain: [...chain], state: next });
      }
      this.#used[at]++;
      this.#extend(linked, call, step, bound, chain, state, options);
      this.#used[at]--;
      chain.pop();
    }
  }

  /** Whether unknown operation `last` affects `next`. Of two that commute, only one order is tried. */
  #isLink(before: number, last: number, next: number, linked: number): boolean {
    const { machine, classes } = this.#problem;
    const without = machine.step(before, classes[next].action);
    if (without === linked) return false;
    return last <= next || machine.step(without, classes[last].action) !== linked;
  }

  #do(call: number, chain: readonly number[] | null): void {
    if (chain !== null) for (const at of chain) this.#setUsed(at, this.#used[at] + 1);
    this.#take(this.#stepOf[call]);
  }

  #undo(call: number, chain: readonly number[] | null): void {
    this.#putBack(this.#stepOf[call]);
    if (chain !== null) for (const at of chain) this.#setUsed(at, this.#used[at] - 1);
  }

  #setUsed(at: number, count: number): void {
    const more = count - this.#used[at];
    this.#usedCount += more;
    this.#used[at] = count;
    addTo(this.#reaching, this.#problem.classes[at].reached, -more);
  }

  #isTaken(step: number): boolean {
    return (this.#taken[step >> 5] & (1 << (step & 31))) !== 0;
  }

  #take(step: number): void {
    this.#taken[step >> 5] |= 1 << (step & 31);
    this.#takenCount++;
    addTo(this.#needed, this.#problem.steps[step].needed, -1);
    addTo(this.#reaching, this.#problem.steps[step].reached, -1);
    while (this.#taken[this.#low] === -1) this.#low++;
    this.#unlink(this.#callOf[step]);
    this.#unlink(this.#returnOf[step]);
  }

  #putBack(step: number): void {
    this.#relink(this.#returnOf[step]);
    this.#relink(this.#callOf[step]);
    this.#taken[step >> 5] &= ~(1 << (step & 31));
    this.#takenCount--;
    addTo(this.#needed, this.#problem.steps[step].needed, 1);
    addTo(this.#reaching, this.#problem.steps[step].reached, 1);
    if (step >> 5 < this.#low) this.#low = step >> 5;
  }

  #unlink(at: number): void {
    this.#next[this.#previous[at]] = this.#next[at];
    this.#previous[this.#next[at]] = this.#previous[at];
  }

  #relink(at: number): void {
    this.#next[this.#previous[at]] = at;
    this.#previous[this.#next[at]] = at;
  }

  /** Records the configuration. Returns false if it was entered before. */
  #isNew(state: number): boolean {
    const words = this.#words;
    words[0] = state;
    words[1] = this.#low;
    let length = 3;
    // Omit the trailing words of the bit set that are zero.
    for (let at = this.#low, left = this.#takenCount - this.#low * 32; left > 0; at++) {
      words[length++] = this.#taken[at];
      left -= bitCount(this.#taken[at]);
    }
    words[2] = length;
    if (this.#usedCount > 0) {
      for (let at = 0, left = this.#usedCount; left > 0; at++) {
        words[length++] = this.#used[at];
        left -= this.#used[at];
      }
    }
    if (!this.#seen.add(words, length)) return false;
    this.statesVisited++;
    if (this.statesVisited > this.#limits.statesMax) this.#gaveUp = true;
    if (this.statesVisited % STEPS_PER_POLL === 0 && this.#isOver()) this.#gaveUp = true;
    return true;
  }

  #isOver(): boolean {
    return this.#problem.machine.cells > this.#limits.cellsMax || this.#limits.isOver();
  }
}

function bitCount(word: number): number {
  const pairs = word - ((word >>> 1) & 0x55555555);
  const fours = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333);
  return Math.imul((fours + (fours >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
}

function addTo(counts: Int32Array, points: readonly number[], more: number): void {
  for (let at = 0; at < points.length; at++) counts[points[at]] += more;
}

function ignoreEnd(): void {}
