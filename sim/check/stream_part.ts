/**
 * One partition of a growing history, checked and discarded piece by piece.
 *
 * At a moment with no operation in flight, the past matters only through its possible end states, called places: the keys'
 * values, and the unknown operations used to reach them. So the piece before that moment is searched for all its places and
 * then discarded. An operation of unknown outcome stays open until every place has used it or its outcome is known.
 */
import { IMPOSSIBLE, Machine } from './machine.ts';
import type { Call } from './model.ts';
import { buildProblem, type Order, type Problem } from './problem.ts';
import { type Limits, type Outcome, type Position, Search } from './search.ts';

/** One possible state that explains the history so far. */
interface Place {
  /** The keys' values. A key that is missing here does not exist. */
  readonly values: ReadonlyMap<string, string>;
  /** How many of each class of unknown operations have taken effect. */
  readonly used: ReadonlyMap<string, number>;
  /** The ids of operations that this state had already applied before their outcome became known. */
  readonly taken: ReadonlySet<number>;
}

export interface PartOptions extends Limits {
  readonly order: Order;
  /** The fewest completed operations that are checked at a time. */
  readonly pieceMin: number;
  /**
   * The search limit for one piece of the history. A piece that exceeds it is kept, and retried when it has grown. Without
   * this option the limit is `statesMax`, and exceeding it ends the whole check without a verdict.
   */
  readonly cutStatesMax?: number;
  /** Called when a piece of history cannot be discarded, because its end states are too many or too hard to find. */
  readonly onKept?: (why: 'too many ends' | 'too many states') => void;
  /** Called with the operations that are discarded. */
  readonly onDropped?: (calls: readonly Call[]) => void;
}

/** A piece of history with more possible end states than this is kept, and retried when it has grown. */
const PLACES_MAX = 256;
/** The most possible states that `retire` may create. Each is a starting point of the next search. */
const RETIRED_PLACES_MAX = 16;

/** Retries raise the search limit for a piece of history by at most this factor. */
const EFFORT_MAX = 16;

const NAMES = new WeakMap<Call['op'], string>();
const NOWHERE: Place = { values: new Map(), used: new Map(), taken: new Set() };

export class StreamPart {
  readonly keys = new Set<string>();
  /** The operations that have returned and are not checked yet. */
  held: Call[] = [];
  /** The operations of unknown outcome. */
  open: Call[] = [];
  #places: readonly Place[] = [NOWHERE];
  #pieceMin: number;
  /** Multiplies the limit of the next search. It grows when a search gives up. */
  #effort = 1;

  constructor(pieceMin: number) {
    this.#pieceMin = pieceMin;
  }

  add(call: Call): void {
    if (call.return === null) this.open.push(call);
    else this.held.push(call);
  }

  /** Merges another partition into this one. */
  absorb(other: StreamPart): void {
    for (const key of other.keys) this.keys.add(key);
    this.held.push(...other.held);
    this.open.push(...other.open);
    this.#places = this.#places.flatMap((one) => other.#places.map((two) => merge(one, two)));
  }

  /**
   * Checks and discards prefixes of the history ("pieces"), cutting at moments with no operation in flight.
   *
   * @param until Pieces must end before this time: the call time of the oldest operation in flight, or else now.
   * @param least The fewest operations in a piece. Defaults to the current minimum.
   */
  cut(options: PartOptions, until: number, least?: number): Outcome {
    if (this.held.length < (least ?? this.#pieceMin)) return 'found';
    for (;;) {
      const piece = this.#nextPiece(until, least ?? this.#pieceMin);
      if (piece === null) return 'found';
      const outcome = this.#cutPiece(piece, options);
      if (outcome === 'kept') return 'found';
      if (outcome !== 'found') return outcome;
    }
  }

  /** The shortest prefix of `held` that no later operation overlaps, or null. */
  #nextPiece(until: number, least: number): readonly Call[] | null {
    if (this.held.length < least || this.held.length === 0) return null;
    this.held.sort((one, other) => one.call - other.call || one.id - other.id);
    let end = Number.NEGATIVE_INFINITY;
    for (const [at, call] of this.held.entries()) {
      end = Math.max(end, call.return ?? Number.POSITIVE_INFINITY);
      if (end >= until) return null;
      const next = this.held[at + 1];
      if (at + 1 >= least && (next === undefined || next.call > end)) return this.held.slice(0, at + 1);
    }
    return null;
  }

  /** Checks and discards a piece of history. Returns `kept` if its end states are too many or too hard to find. */
  #cutPiece(piece: readonly Call[], options: PartOptions): Outcome | 'kept' {
    const problem = this.#problem(options, piece);
    const ends: Position[] = [];
    const { cutStatesMax, statesMax, onKept, onDropped } = options;
    const limit = Math.min(statesMax, (cutStatesMax ?? statesMax) * this.#effort);
    const search = new Search(problem, { ...options, statesMax: limit });
    const outcome = search.run(this.#starts(problem), (end) => ends.push(end));
    if (outcome === 'none' || (outcome === 'gave up' && cutStatesMax === undefined)) return outcome;
    const best = outcome === 'found' ? withoutDominated(ends) : [];
    if (outcome === 'gave up' || best.length > PLACES_MAX) {
      // A retry needs a larger piece or a higher limit, or it would end the same way.
      if (outcome === 'found' || this.#effort === EFFORT_MAX)
        this.#pieceMin = Math.max(this.#pieceMin, 2 * piece.length);
      else this.#effort *= 2;
      onKept?.(outcome === 'found' ? 'too many ends' : 'too many states');
      return 'kept';
    }
    this.#pieceMin = options.pieceMin;
    this.#effort = 1;
    onDropped?.(piece);
    this.held.splice(0, piece.length);
    this.#places = best.map((end) => placeOf(problem, end));
    const usedUp = this.#dropUsedUp(problem);
    onDropped?.(usedUp);
    return outcome;
  }

  /** Checks the remaining operations at the end of the history. */
  finish(options: PartOptions): Outcome {
    const problem = this.#problem(options, this.held);
    return new Search(problem, options).run(this.#starts(problem));
  }

  /** Records that an operation of unknown outcome took effect by `at`, which is after all discarded operations. */
  settle(call: Call, at: number): void {
    // Nothing is left to do if every possible state has already applied the operation.
    if (!this.#close(call)) return;
    const name = nameOf(call);
    const left = this.#openLike(name);
    this.add({ ...call, return: at });
    this.#places = this.#places.flatMap((place) => {
      const count = place.used.get(name) ?? 0;
      // A state that applied such an operation may have applied this one or an identical one. Keep both options.
      const asBefore = count <= left ? [place] : [];
      if (count === 0) return asBefore;
      const used = withCount(place.used, name, count - 1);
      return [...asBefore, { ...place, used, taken: new Set([...place.taken, call.id]) }];
    });
  }

  /** Records that an operation of unknown outcome did not take effect and never will. */
  discard(call: Call): void {
    const name = nameOf(call);
    const wasOpen = this.#close(call);
    const left = wasOpen ? this.#openLike(name) : -1;
    // Remove the possible states that needed this operation to take effect.
    this.#places = this.#places.filter(({ used }) => left >= (used.get(name) ?? 0));
  }

  /**
   * Records that an operation of unknown outcome can no longer take effect. It may already have done so unobserved, which
   * the search does not record, so each possible state gets a twin in which it did. Returns false if this must wait,
   * because some operations are unchecked or there would be too many states.
   */
  retire(call: Call): boolean {
    if (this.held.length > 0) return false;
    if (!this.open.some(({ id }) => id === call.id)) return true;
    const name = nameOf(call);
    const machine = new Machine([...this.keys], null);
    const action = machine.action(call.op, call.result);
    const byName = new Map<string, Place>();
    const alike = this.#openLike(name);
    for (const place of this.#places) {
      const count = place.used.get(name) ?? 0;
      // The state may have applied an identical operation instead. Counting that as this one never rejects a history.
      const used = withCount(place.used, name, count - 1);
      const before = machine.state(machine.keys.map((key) => place.values.get(key) ?? null));
      const after = count < alike ? machine.step(before, action) : IMPOSSIBLE;
      for (const state of after === IMPOSSIBLE ? [before] : [before, after]) {
        const twin = { ...place, values: valuesAt(machine, state), used };
        byName.set(JSON.stringify([state, [...used], [...place.taken]]), twin);
      }
    }
    if (byName.size > Math.max(this.#places.length, RETIRED_PLACES_MAX)) return false;
    this.#close(call);
    this.#places = [...byName.values()];
    return true;
  }

  /** Whether the key may hold this value. Always true while some operations are unchecked. */
  mayHold(key: string, value: string): boolean {
    return this.held.length > 0 || this.#places.some(({ values }) => values.get(key) === value);
  }

  /** Returns false if the call was already closed. */
  #close(call: Call): boolean {
    const before = this.open.length;
    this.open = this.open.filter(({ id }) => id !== call.id);
    return this.open.length < before;
  }

  #openLike(name: string): number {
    return this.open.filter((other) => nameOf(other) === name).length;
  }

  /** Describes the keys' possible values before the unchecked operations. */
  describePlaces(): string {
    const shown = this.#places.slice(0, 3).map(({ values }) => {
      const pairs = [...values].map(([key, value]) => `${key} = ${value.slice(0, 40)}`);
      return pairs.length === 0 ? 'nothing' : pairs.join(', ');
    });
    return shown.join(' or ');
  }

  #problem({ order }: PartOptions, piece: readonly Call[]): Problem {
    // Keep all values distinct, even unread ones: a later operation may still read any of them.
    return buildProblem([...piece, ...this.open], new Machine([...this.keys], null), order);
  }

  #starts({ machine, classes, steps }: Problem): Position[] {
    return this.#places.map(({ values, used, taken }) => ({
      state: machine.state(machine.keys.map((key) => values.get(key) ?? null)),
      used: classes.map(({ name }) => used.get(name) ?? 0),
      taken: steps.flatMap(({ id }, step) => (taken.has(id) ? [step] : [])),
    }));
  }

  /** Removes and returns the operations of unknown outcome that every possible state has applied. */
  #dropUsedUp({ classes }: Problem): Call[] {
    const dropped: Call[] = [];
    for (const { name, ids } of classes) {
      const least = Math.min(...this.#places.map(({ used }) => used.get(name) ?? 0));
      if (least === 0) continue;
      const gone = new Set(ids.slice(0, least));
      dropped.push(...this.open.filter(({ id }) => gone.has(id)));
      this.open = this.open.filter(({ id }) => !gone.has(id));
      this.#places = this.#places.map((place) => {
        const left = (place.used.get(name) ?? 0) - least;
        return { ...place, used: withCount(place.used, name, left) };
      });
    }
    return dropped;
  }
}

/** The name of the call's class, as in `problem.ts`. */
function nameOf({ op }: Call): string {
  const name = NAMES.get(op) ?? JSON.stringify(op);
  NAMES.set(op, name);
  return name;
}

function withCount(counts: ReadonlyMap<string, number>, name: string, count: number): Map<string, number> {
  const changed = new Map(counts);
  if (count > 0) changed.set(name, count);
  else changed.delete(name);
  return changed;
}

function valuesAt(machine: Machine, state: number): Map<string, string> {
  const values = new Map<string, string>();
  for (const [slot, value] of machine.valuesOf(state).entries()) {
    if (value !== null) values.set(machine.keys[slot], value);
  }
  return values;
}

function placeOf({ machine, classes }: Problem, { state, used }: Position): Place {
  const counts = used.flatMap((count, at): [string, number][] =>
    count > 0 ? [[classes[at].name, count]] : [],
  );
  return { values: valuesAt(machine, state), used: new Map(counts), taken: new Set() };
}

function merge(one: Place, two: Place): Place {
  return {
    values: new Map([...one.values, ...two.values]),
    used: new Map([...one.used, ...two.used]),
    taken: new Set([...one.taken, ...two.taken]),
  };
}

/** Keeps only the best end positions of each state: one that has used fewer unknown operations has more options left. */
function withoutDominated(ends: readonly Position[]): readonly Position[] {
  const byState = new Map<number, Position[]>();
  for (const end of ends) {
    const others = byState.get(end.state) ?? [];
    if (others.some((other) => usesNoMoreUnknownOps(other, end))) continue;
    byState.set(end.state, [...others.filter((other) => !usesNoMoreUnknownOps(end, other)), end]);
  }
  return [...byState.values()].flat();
}

function usesNoMoreUnknownOps(one: Position, other: Position): boolean {
  return one.used.every((count, at) => count <= other.used[at]);
}
