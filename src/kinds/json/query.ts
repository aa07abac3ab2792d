/** Finds the places that a path selects in an opened document, in the order of the document. */

import type { RE2JS } from 're2js';
import { size } from '../../base/sizes.ts';
import { compareCodePoints } from '../../codec/compare_code_points.ts';
import { decodeString } from '../../codec/json_tokens.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import type { Work } from '../../kv/work.ts';
import {
  areEqual,
  type Container,
  compareScalars,
  isArray,
  isJsonString,
  isObject,
  itemOf,
  type Json,
  STEPS_PER_COST,
  type StepCounter,
} from './json_tree.ts';
import {
  COST_PER_PATTERN_SIZE,
  compilePattern,
  PATTERN_CHARACTERS_MAX,
  PATTERN_SIZE_MAX,
  sizeOfPattern,
} from './pattern.ts';
import type { Comparison, Path, Segment, Selector, Term, Test } from './query_parser.ts';

/** One match cannot pause, and takes time in proportion to both lengths. */
const MATCHED_PRODUCT_MAX = 2 ** 21;
const FILTERED_PLACE_STEPS = 12;
const PLACES_PER_YIELD = size('json-step-places', 256, 32);
const ALL: Selector = { is: 'all' };
const BOOLEANS: readonly Json[] = ['false', 'true'];

/** What one side of a comparison stands for. */
export type Values = readonly { readonly value: Json }[];

/** A member or an element. The document itself is the only element of an array. */
export class Place {
  readonly parent: Container;
  readonly step: string | number;
  /** The place of the parent. Null for the document. */
  readonly above: Place | null;
  /** How many containers of the document enclose it. */
  readonly depth: number;

  constructor(parent: Container, step: string | number, above: Place | null) {
    this.parent = parent;
    this.step = step;
    this.above = above;
    this.depth = above === null ? 0 : above.depth + 1;
  }

  /** The steps from the document to here. */
  get path(): (string | number)[] {
    const steps = [];
    for (let at: Place = this; at.above !== null; at = at.above) steps.push(at.step);
    return steps.reverse();
  }

  get value(): Json {
    return itemOf(this.parent, this.step) ?? 'null';
  }

  set value(value: Json) {
    const { parent, step } = this;
    if (isObject(parent)) parent.set(String(step), value);
    else if (Array.isArray(parent)) parent[Number(step)] = value;
    else parent.set(Number(step), value);
  }
}

/** The positions of the places, for each depth that has some, from the top. A sort could not pause. */
export function* positionsByDepth(places: readonly Place[]): Work<number[][]> {
  const levels: (number[] | undefined)[] = [];
  for (let at = 0; at < places.length; at++) {
    const level = levels[places[at].depth] ?? [];
    levels[places[at].depth] = level;
    level.push(at);
    if (at % PLACES_PER_YIELD.value === 0) yield PLACES_PER_YIELD.value / 32;
  }
  return levels.filter((level) => level !== undefined);
}

/** How many levels of a document must be open to follow the path. */
export function levelsOf(segments: readonly Segment[]): number {
  const needsAll = ({ isDeep, selectors }: Segment): boolean =>
    isDeep || selectors.some(({ is }) => is === 'filter');
  return segments.some(needsAll) ? Number.POSITIVE_INFINITY : segments.length;
}

export class Selection {
  readonly #root: Place;
  protected readonly counter: StepCounter;
  /** The last pattern that the document has given, as JSON text and compiled. */
  #stored: { readonly json: string; readonly pattern: RE2JS | null } | null = null;

  constructor(root: Place, counter: StepCounter) {
    this.#root = root;
    this.counter = counter;
  }

  /** @param from The value that a filter tests. What a filter finds is dropped at once, so it counts as time only. @throws Refused */
  *select(segments: readonly Segment[], from: Place | null = null): Work<Place[]> {
    const counter = this.counter;
    let places = [from ?? this.#root];
    for (const { isDeep, selectors } of segments) {
      const found: Place[] = [];
      for (const place of isDeep ? withDescendants(places) : places) {
        for (const selector of selectors) {
          for (const item of this.candidates(place, selector, isDeep)) {
            if (from === null) counter.hold(1);
            else counter.spend(FILTERED_PLACE_STEPS);
            if (selector.is !== 'filter' || (yield* this.#holds(selector.test, item))) found.push(item);
            if (counter.isDue) yield counter.take();
          }
          counter.spend(2);
          if (counter.isDue) yield counter.take();
        }
      }
      places = found;
      if (found.length === 0) break;
    }
    return places;
  }

  *#holds(test: Test, place: Place): Work<boolean> {
    this.counter.spend(2);
    if (this.counter.isDue) yield this.counter.take();
    switch (test.is) {
      case '||':
      case '&&':
        for (const one of test.tests)
          if ((yield* this.#holds(one, place)) === (test.is === '||')) return test.is === '||';
        return test.is === '&&';
      case '!':
        return !(yield* this.#holds(test.test, place));
      case 'exists':
        return (yield* this.#valuesOf(test.term, place)).length > 0;
      case '=~':
        return yield* this.#anyMatches(yield* this.operands(test.left, place), test.pattern, place);
      default: {
        const [left, right] = [
          yield* this.operands(test.left, place),
          yield* this.operands(test.right, place),
        ];
        return yield* this.compare(test.is, left, right);
      }
    }
  }

  *#valuesOf(term: Term, place: Place): Work<Values> {
    if (typeof term === 'string') return [{ value: term }];
    return yield* this.select(term.segments, term.from === '@' ? place : this.#root);
  }

  protected operands(term: Term, place: Place): Work<Values> {
    return this.#valuesOf(term, place);
  }

  protected *compare(is: Comparison, left: Values, right: Values): Work<boolean> {
    if (is === '!=') return !(yield* holdsForAny('==', left, right, this.counter));
    return yield* holdsForAny(is, left, right, this.counter);
  }

  protected candidates(place: Place, selector: Selector, _isDeep: boolean): Iterable<Place> {
    return candidatesOf(place, selector);
  }

  *#anyMatches(values: Values, source: RE2JS | Path, place: Place): Work<boolean> {
    for (const { value } of values) {
      if (!isJsonString(value)) continue;
      for (const one of 'from' in source ? yield* this.operands(source, place) : [source]) {
        const pattern = 'value' in one ? this.#patternOf(one.value) : one;
        if (pattern !== null && this.#matches(pattern, value)) return true;
        if (this.counter.isDue) yield this.counter.take();
      }
    }
    return false;
  }

  /** Null unless the value is a string that is a valid pattern. @throws Refused if that is too large. */
  #patternOf(json: Json): RE2JS | null {
    if (!isJsonString(json)) return null;
    this.counter.spendOnText(json);
    if (this.#stored?.json === json) return this.#stored.pattern;
    const source = decodeString(json);
    const size = source.length > PATTERN_CHARACTERS_MAX ? Number.POSITIVE_INFINITY : sizeOfPattern(source);
    if (size > PATTERN_SIZE_MAX)
      throw new Refused(
        `a regular expression has at most ${PATTERN_CHARACTERS_MAX} characters, and expands to at most ${PATTERN_SIZE_MAX}`,
      );
    this.counter.spend((source.length + size) * COST_PER_PATTERN_SIZE * STEPS_PER_COST);
    this.#stored = { json, pattern: compilePattern(source) };
    return this.#stored.pattern;
  }

  #matches(pattern: RE2JS, json: string): boolean {
    const product = json.length * pattern.programSize();
    if (product > MATCHED_PRODUCT_MAX)
      throw new Refused(
        `the sizes of the regular expression and of a string have a product above ${MATCHED_PRODUCT_MAX}`,
      );
    this.counter.spend(Math.ceil(product / 4));
    return pattern.test(decodeString(json));
  }
}

/** A comparison holds if it does for any pair of values. */
function* holdsForAny(
  is: Exclude<Comparison, '!='>,
  left: Values,
  right: Values,
  counter: StepCounter,
): Work<boolean> {
  for (const { value: one } of left) {
    for (const { value: other } of right) {
      if (
        is === '=='
          ? yield* areEqual(one, other, 'by-value', counter)
          : isInOrder(is, orderOf(one, other, counter))
      )
        return true;
      counter.spend(2);
      if (counter.isDue) yield counter.take();
    }
  }
  return false;
}

function isInOrder(is: Comparison, order: number): boolean {
  return order === 0 ? is.endsWith('=') : is[0] === '<' ? order < 0 : order > 0;
}

/** NaN unless both are scalars of one type. */
function orderOf(one: Json, other: Json, counter: StepCounter): number {
  const order = compareScalars(one, other, counter);
  if (one === 'null' && other === 'null') return 0;
  if (BOOLEANS.includes(one) && BOOLEANS.includes(other))
    return BOOLEANS.indexOf(one) - BOOLEANS.indexOf(other);
  return isJsonString(one) && isJsonString(other)
    ? compareCodePoints(decodeString(one), decodeString(other))
    : order;
}

function* candidatesOf(place: Place, selector: Selector): Generator<Place, void, void> {
  const { value } = place;
  if (typeof value === 'string') return;
  if (selector.is === 'step') {
    const { step } = selector;
    // In RedisJSON, an index before the start selects the first element.
    const own =
      typeof step === 'number' && step < 0 && isArray(value) ? Math.max(0, value.length + step) : step;
    if (itemOf(value, own) !== undefined) yield new Place(value, own, place);
  } else if (selector.is !== 'slice') for (const step of value.keys()) yield new Place(value, step, place);
  else if (isArray(value)) {
    const bound = (at: number): number =>
      at < 0 ? Math.max(0, value.length + at) : Math.min(at, value.length);
    for (let at = bound(selector.start); at < bound(selector.end); at += selector.stride) {
      // The lookup opens a lazy array here, where the command can pause.
      if (value.at(at) !== undefined) yield new Place(value, at, place);
    }
  }
}

/** Each place and all below it, parents first. */
function* withDescendants(places: readonly Place[]): Generator<Place, void, void> {
  const open: Iterator<Place>[] = [places.values()];
  while (open.length > 0) {
    const next = open[open.length - 1].next();
    if (next.done === true) open.pop();
    else {
      yield next.value;
      if (typeof next.value.value !== 'string') open.push(candidatesOf(next.value, ALL));
    }
  }
}
