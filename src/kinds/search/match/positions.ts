/**
 * Compares where the words of clauses are in one document. A document may have a million positions and a phrase thousands of words,
 * so this takes one clause's positions at a time, and may pause after each.
 */

import type { Reading, Steps } from '../../../kv/records/reading.ts';
import type { Nearness } from '../parse/query.ts';
import { WordMatcher } from './list_matchers.ts';
import type { Decision, Located, Matcher, Positions } from './matchers.ts';
import type { Scorer } from './scorer.ts';

/** The matching words of one clause. */
type Words = (WordMatcher | Positions)[];

const POSITION_WORK = 10;
const POSITION_BYTES = 12;
const WORD_WORK = 30;

/** A conjunction whose words must be near each other. */
export class Near implements Matcher {
  readonly size: number;
  readonly matched: readonly Matcher[];
  readonly inner: readonly Located[];
  readonly #reading: Reading;
  readonly #all: Matcher;
  readonly #slop: number;
  readonly #isInOrder: boolean;
  /** Null unless each part is one word, as in a phrase. */
  readonly #plainWords: readonly Words[] | null;
  /** The comparison that has paused. */
  #steps: Steps<boolean> | null = null;

  /** @param all Matches where all of the parts do. */
  constructor(reading: Reading, all: Matcher, parts: readonly Matcher[], { slop, isInOrder }: Nearness) {
    this.size = all.size;
    this.matched = parts;
    this.inner = parts;
    this.#reading = reading;
    this.#all = all;
    this.#plainWords = parts.every((part) => part instanceof WordMatcher)
      ? parts.map((part) => [part])
      : null;
    this.#slop = slop ?? Number.POSITIVE_INFINITY;
    this.#isInOrder = isInOrder === true;
  }

  candidate(from: number): number {
    return this.#all.candidate(from);
  }

  matches(id: number): Decision {
    if (this.#steps === null) {
      const hasAll = this.#all.matches(id);
      if (hasAll !== true) return hasAll;
      const clauses = this.#plainWords ?? wordsOfEach(this.#reading, this.matched);
      if (clauses.length < 2) return true;
      this.#steps = (this.#isInOrder ? areNearInOrder : areNear)(this.#reading, clauses, this.#slop);
    }
    const next = this.#steps.next();
    if (next.done !== true) return 'pause';
    this.#steps = null;
    return next.value;
  }

  score(scorer: Scorer): number {
    return this.#all.score(scorer);
  }
}

/** The older scorers divide by how far apart the query's words are. */
export function* spreadOf(reading: Reading, parts: readonly Matcher[]): Steps<number> {
  let squares = 0;
  let one: Positions = [];
  const clauses = wordsOfEach(reading, parts);
  for (const words of clauses.length < 2 ? [] : clauses) {
    const other = alone(words) ?? (yield* merged(reading, words, one.length));
    let least = one.length === 0 ? 0 : Number.POSITIVE_INFINITY;
    for (let [a, b] = [0, 0]; a < one.length && b < other.length; one[a] < other[b] ? a++ : b++)
      least = Math.min(least, Math.abs(one[a] - other[b]));
    squares += least * least;
    one = other;
    if (reading.spend(2 * POSITION_WORK * other.length)) yield* pause(reading, one.length);
  }
  return Math.max(1, Math.floor(Math.sqrt(squares)));
}

/** Whether each clause has a position after that of the one before, with at most `slop` others between them all. */
function* areNearInOrder(reading: Reading, clauses: readonly Words[], slop: number): Steps<boolean> {
  // Where the runs through the clauses so far begin and end.
  let starts: Positions = alone(clauses[0]) ?? (yield* merged(reading, clauses[0], 0));
  let ends = starts;
  for (let at = 1; at < clauses.length && starts.length > 0; at++) {
    if (reading.spend(POSITION_WORK * starts.length)) yield* pause(reading, 2 * starts.length);
    const positions = alone(clauses[at]) ?? (yield* merged(reading, clauses[at], 2 * starts.length));
    const keptStarts: number[] = [];
    const keptEnds: number[] = [];
    for (let run = 0, next = 0; run < starts.length; run++) {
      while (next < positions.length && positions[next] <= ends[run]) next++;
      if (next === positions.length) break;
      if (positions[next] - starts[run] - at > slop) continue;
      if (at === clauses.length - 1) return true;
      keptStarts.push(starts[run]);
      keptEnds.push(positions[next]);
    }
    starts = keptStarts;
    ends = keptEnds;
    reading.spend(POSITION_WORK * positions.length);
  }
  return false;
}

/** The same in any order: some window of a fixed width has a position of each clause. */
function* areNear(reading: Reading, clauses: readonly Words[], slop: number): Steps<boolean> {
  const width = slop + clauses.length - 1;
  // The ranges in which such a window may begin, each as its first and its last position.
  let ranges = [-width, Number.POSITIVE_INFINITY];
  for (const words of clauses) {
    const positions = alone(words) ?? (yield* merged(reading, words, ranges.length));
    const kept: number[] = [];
    for (let range = 0, at = 0; range < ranges.length && at < positions.length;) {
      const first = Math.max(ranges[range], positions[at] - width);
      const last = Math.min(ranges[range + 1], positions[at]);
      if (first <= last && kept.length > 0 && first <= kept[kept.length - 1]) kept[kept.length - 1] = last;
      else if (first <= last) kept.push(first, last);
      if (positions[at] < ranges[range + 1]) at++;
      else range += 2;
    }
    if (kept.length === 0) return false;
    if (reading.spend(POSITION_WORK * (ranges.length + positions.length))) yield* pause(reading, kept.length);
    ranges = kept;
  }
  return true;
}

/** Leaves out the clauses without words, such as tags. */
function wordsOfEach(reading: Reading, parts: readonly Matcher[]): Words[] {
  const clauses: Words[] = [];
  for (const part of parts) {
    const words: Words = [];
    reading.spend(WORD_WORK * addWords(part, words));
    if (words.length > 0) clauses.push(words);
  }
  return clauses;
}

/** Returns the number of matchers that it has passed. */
function addWords(located: Located, words: Words): number {
  let passed = 1;
  if (located instanceof WordMatcher || 'length' in located) words.push(located);
  else for (const one of located.inner ?? []) passed += addWords(one, words);
  return passed;
}

/** The positions of a clause with one word, which need no generator. Null for several. */
function alone(words: Words): Positions | null {
  if (words.length > 1) return null;
  return words[0] instanceof WordMatcher ? words[0].positions() : words[0];
}

/** Ascending, and each once. @param held So many positions of the caller stay in memory meanwhile. */
function* merged(reading: Reading, words: Words, held: number): Steps<Positions> {
  const [left, right] = [words.slice(0, words.length >> 1), words.slice(words.length >> 1)];
  const one = alone(left) ?? (yield* merged(reading, left, held));
  if (reading.spend(WORD_WORK * words.length)) yield* pause(reading, held + one.length);
  const other = alone(right) ?? (yield* merged(reading, right, held + one.length));
  const all: number[] = [];
  for (let [a, b] = [0, 0]; a < one.length || b < other.length;) {
    const least = b === other.length || (a < one.length && one[a] <= other[b]) ? one[a++] : other[b++];
    if (all.length === 0 || all[all.length - 1] < least) all.push(least);
  }
  if (reading.spend(POSITION_WORK * (one.length + other.length))) yield* pause(reading, held + all.length);
  return all;
}

/** The document may be hidden, and its size bounds the positions. */
function* pause(reading: Reading, heldPositions: number): Steps<void> {
  reading.memory.holdBounded(POSITION_BYTES * heldPositions);
  yield;
  reading.memory.holdBounded(-POSITION_BYTES * heldPositions);
}
