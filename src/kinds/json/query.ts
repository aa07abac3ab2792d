/** Finds the places that a path selects in an opened document, in the order of the document. */

import type { RE2JS } from 're2js';
import { Refused } from '../../kv/records/live_keys.ts';
import type { Work } from '../../kv/work.ts';
import {
  areEqual,
  type Container,
  compareScalars,
  decodeString,
  type Effort,
  isJsonString,
  itemOf,
  type Json,
  STEPS_PER_COST,
} from './json_tree.ts';
import {
  COST_PER_PATTERN_SIZE,
  compilePattern,
  PATTERN_CHARACTERS_MAX,
  PATTERN_SIZE_MAX,
  sizeOfPattern,
} from './pattern.ts';
import type { Path, Segment, Selector, Term, Test } from './query_parser.ts';

/** One match cannot pause, and takes time in proportion to both lengths. */
const MATCHED_PRODUCT_MAX = 2 ** 21;
const FILTERED_PLACE_STEPS = 12;
const PLACES_PER_YIELD = 256;
const ALL: Selector = { is: 'all' };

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

  get value(): Json {
    return itemOf(this.parent, this.step) ?? 'null';
  }

  set value(value: Json) {
    if (this.parent instanceof Map) this.parent.set(String(this.step), value);
    else this.parent[Number(this.step)] = value;
  }
}

/** The positions of the places, for each depth that has some, from the top. A sort could not pause. */
export function* positionsByDepth(places: readonly Place[]): Work<number[][]> {
  const levels: (number[] | undefined)[] = [];
  for (let at = 0; at < places.length; at++) {
    const level = levels[places[at].depth] ?? [];
    levels[places[at].depth] = level;
    level.push(at);
    if (at % PLACES_PER_YIELD === 0) yield PLACES_PER_YIELD / 32;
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
  readonly #effort: Effort;
  /** The last pattern that the document has given, as JSON text and compiled. */
  #stored: { readonly json: string; readonly pattern: RE2JS | null } | null = null;

  constructor(root: Place, effort: Effort) {
    this.#root = root;
    this.#effort = effort;
  }

  /** @param from The value that a filter tests. What a filter finds is dropped at once, so it counts as time only. @throws Refused */
  *select(segments: readonly Segment[], from: Place | null = null): Work<Place[]> {
    const effort = this.#effort;
    let places = [from ?? this.#root];
    for (const { isDeep, selectors } of segments) {
      const found: Place[] = [];
      for (const place of isDeep ? withDescendants(places) : places) {
        for (const selector of selectors) {
          // The descent has tested this scalar already, as an item of its parent.
          const isTested = isDeep && typeof place.value === 'string';
          for (const item of isTested ? [] : candidatesOf(place, selector)) {
            if (from === null) effort.hold(1);
            else effort.spend(FILTERED_PLACE_STEPS);
            if (selector.is !== 'filter' || (yield* this.#holds(selector.test, item))) found.push(item);
            if (effort.isDue) yield effort.take();
          }
          effort.spend(2);
          if (effort.isDue) yield effort.take();
        }
      }
      places = found;
      if (found.length === 0) break;
    }
    return places;
  }

  *#holds(test: Test, place: Place): Work<boolean> {
    this.#effort.spend(2);
    if (this.#effort.isDue) yield this.#effort.take();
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
      case '=~': {
        const values = yield* this.#valuesOf(test.left, place);
        if (values.length !== 1 || !isJsonString(values[0])) return false;
        const pattern = 'from' in test.pattern ? yield* this.#patternAt(test.pattern, place) : test.pattern;
        return pattern !== null && this.#matches(pattern, values[0]);
      }
      default: {
        const [left, right] = [
          yield* this.#valuesOf(test.left, place),
          yield* this.#valuesOf(test.right, place),
        ];
        if (left.length !== 1 || right.length !== 1) return test.is === '!=';
        if (test.is.endsWith('=') && (yield* areEqual(left[0], right[0], 'by-value', this.#effort)))
          return test.is !== '!=';
        const order = compareScalars(left[0], right[0], this.#effort);
        return test.is === '!=' || (test.is[0] === '<' && order < 0) || (test.is[0] === '>' && order > 0);
      }
    }
  }

  /** At most two, since a test only asks whether there are none, one or more. */
  *#valuesOf(term: Term, place: Place): Work<Json[]> {
    if (typeof term === 'string') return [term];
    const places = yield* this.select(term.segments, term.from === '@' ? place : this.#root);
    return places.slice(0, 2).map(({ value }) => value);
  }

  /** Null unless the path selects one string that is a valid pattern. @throws Refused if that is too large. */
  *#patternAt(path: Path, place: Place): Work<RE2JS | null> {
    const [json, other] = yield* this.#valuesOf(path, place);
    if (json === undefined || other !== undefined || !isJsonString(json)) return null;
    this.#effort.spendOnText(json);
    if (this.#stored?.json === json) return this.#stored.pattern;
    const source = decodeString(json);
    const size = source.length > PATTERN_CHARACTERS_MAX ? Number.POSITIVE_INFINITY : sizeOfPattern(source);
    if (size > PATTERN_SIZE_MAX)
      throw new Refused(
        `a regular expression has at most ${PATTERN_CHARACTERS_MAX} characters, and expands to at most ${PATTERN_SIZE_MAX}`,
      );
    this.#effort.spend((source.length + size) * COST_PER_PATTERN_SIZE * STEPS_PER_COST);
    this.#stored = { json, pattern: compilePattern(source) };
    return this.#stored.pattern;
  }

  #matches(pattern: RE2JS, json: string): boolean {
    const product = json.length * pattern.programSize();
    if (product > MATCHED_PRODUCT_MAX)
      throw new Refused(
        `the sizes of the regular expression and of a string have a product above ${MATCHED_PRODUCT_MAX}`,
      );
    this.#effort.spend(Math.ceil(product / 4));
    return pattern.test(decodeString(json));
  }
}

/** A filter on a scalar tests that scalar, as in RedisJSON. */
function* candidatesOf(place: Place, selector: Selector): Generator<Place, void, void> {
  const { value } = place;
  if (typeof value === 'string') {
    if (selector.is === 'filter') yield place;
  } else if (selector.is === 'step') {
    const { step } = selector;
    const own = typeof step === 'number' && step < 0 && Array.isArray(value) ? value.length + step : step;
    if (itemOf(value, own) !== undefined) yield new Place(value, own, place);
  } else if (selector.is !== 'slice') for (const step of value.keys()) yield new Place(value, step, place);
  else if (Array.isArray(value)) {
    const bound = (at: number): number =>
      at < 0 ? Math.max(0, value.length + at) : Math.min(at, value.length);
    for (let at = bound(selector.start); at < bound(selector.end); at += selector.stride)
      yield new Place(value, at, place);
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
