/**
 * Marks the words of a text that a query has found, or cuts the text down to fragments around them. The text is split into words
 * again, so an index stores nothing for this. The choice of fragments and their edges are those of Redis.
 */

import { type ByteText, writeText } from '../../../codec/byte_text.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Reading, Steps } from '../../../kv/records/reading.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import type { Language } from '../define/stemmers.ts';
import { WordReader } from '../define/text.ts';
import { Best, firstOf } from '../match/best.ts';
import type { Style, Summary, Tags } from '../parse/marking.ts';

/** What the query makes of the words of one field in one hit. */
export interface Finder {
  readonly language: Language;
  readonly stopWords: ReadonlySet<ByteText>;
  /** The name of the term that has found the word, or null. An empty text counts as the empty word. */
  termOf(word: ByteText): ByteText | null;
  /** What a term adds to the score of a fragment that has it. */
  weightOf(term: ByteText): number;
}

/** Matches that are near each other, from the start of the first to the end of the last. */
interface Fragment {
  readonly start: number;
  end: number;
  /** The other words between them, without stop words. */
  between: number;
  score: number;
}

/** A match begins a new fragment if so many other words precede it. */
const GAP_WORDS = 8;
/** Context is asked for in words, and measured in bytes. */
const BYTES_PER_WORD = 6;
const FRAGMENT_BYTES = 100;
/** In nanoseconds. */
const WORD_WORK = 250;
const BYTE_WORK = 4;
const COPIED_AT_ONCE = 64 * 1024;
const SPACE = 0x20;
/** Where context may begin and end. Unlike a word, it runs on through a line end. */
const IS_EDGE = Uint8Array.from({ length: 256 }, (_none, byte) =>
  Number(/[\t -/:-@[\]^`{-~]/.test(String.fromCharCode(byte))),
);

export class MarkedText {
  readonly #text: ByteText;
  readonly #finder: Finder;
  readonly #reading: Reading;
  #output = new Uint8Array(0);
  #length = 0;
  /** Whether a run of white space becomes one space. */
  #joinsSpaces = false;
  #isAfterSpace = false;

  constructor(text: ByteText, finder: Finder, reading: Reading) {
    this.#text = text;
    this.#finder = finder;
    this.#reading = reading;
  }

  /** Call it once. @throws Refused if the result is longer than an answer may be. */
  *inStyle({ tags, summary }: Style): Steps<Uint8Array> {
    const { length } = this.#text;
    const fragments = summary === undefined ? null : yield* this.#bestFragments(summary.fragments);
    if (summary !== undefined && fragments !== null) yield* this.#writeFragments(fragments, summary, tags);
    else if (summary === undefined || tags !== undefined) yield* this.#writeMarked(0, length, tags);
    else yield* this.#writeBeginning(summary);
    this.#reading.hold(-this.#output.length - FRAGMENT_BYTES * (fragments?.length ?? 0));
    return this.#output.slice(0, this.#length);
  }

  /** In the order of the text. Null if it has no match. */
  *#bestFragments(count: number): Steps<Fragment[] | null> {
    const [finder, reading] = [this.#finder, this.#reading];
    const best = new Best<Fragment>(
      count,
      (one, other) => other.score - one.score || one.start - other.start,
    );
    const keep = (fragment: Fragment | null): void => {
      if (fragment !== null && best.add(fragment) === undefined) reading.hold(FRAGMENT_BYTES);
    };
    const terms = new Set<ByteText>();
    const reader = new WordReader(this.#text, finder.language);
    const isEmptyMatch = this.#text === '' && finder.termOf('') !== null;
    let fragment: Fragment | null = isEmptyMatch ? { start: 0, end: 0, between: 0, score: 0 } : null;
    let gap = 0;
    for (let word = reader.next(); word !== null; word = reader.next()) {
      if (reading.spend(WORD_WORK + BYTE_WORK * (reader.end - reader.start))) yield;
      if (finder.stopWords.has(word)) continue;
      const term = finder.termOf(word);
      if (term === null) {
        gap++;
        continue;
      }
      if (fragment === null || gap >= GAP_WORDS) {
        keep(fragment);
        fragment = { start: reader.start, end: 0, between: 0, score: 0 };
        terms.clear();
      } else fragment.between += gap;
      if (terms.size < terms.add(term).size) fragment.score += finder.weightOf(term);
      fragment.end = reader.end;
      gap = 0;
    }
    if (fragment === null) return null;
    keep(fragment);
    const kept = yield* reading.run(best.sorted());
    return yield* reading.run(firstOf(kept, kept.length, (one, other) => one.start - other.start));
  }

  *#writeFragments(fragments: readonly Fragment[], summary: Summary, tags: Tags | undefined): Steps<void> {
    const text = this.#text;
    for (const [at, { start, end, between }] of fragments.entries()) {
      let [from, to] = [start, end];
      if (summary.contextWords > between) {
        const reach = BYTES_PER_WORD * Math.floor((summary.contextWords - between) / 2);
        from = this.#firstWordFrom(Math.max(start - reach, fragments[at - 1]?.end ?? 0), start);
        to = this.#lastWordEnd(end, Math.min(end + reach, fragments[at + 1]?.start ?? text.length - 1));
      }
      [this.#joinsSpaces, this.#isAfterSpace] = [true, false];
      yield* this.#copy(from, start);
      yield* this.#writeMarked(start, end, tags);
      yield* this.#copy(end, to);
      this.#joinsSpaces = false;
      this.#write(summary.separator);
    }
  }

  /** Passes the word that `from` may cut, and the punctuation after it. */
  #firstWordFrom(from: number, limit: number): number {
    let at = from;
    while (at < limit && !this.#isEdge(at)) at++;
    while (at < limit && this.#isEdge(at)) at++;
    return at;
  }

  /** The same backwards. The context keeps the one character after its fragment in any case. */
  #lastWordEnd(limit: number, from: number): number {
    let at = from;
    while (at > limit && !this.#isEdge(at)) at--;
    while (at > limit && this.#isEdge(at)) at--;
    while ((this.#text.charCodeAt(at + 1) & 0xc0) === 0x80 && at < limit + 3) at++;
    return at + 1;
  }

  #isEdge(at: number): boolean {
    return IS_EDGE[this.#text.charCodeAt(at)] === 1;
  }

  /** The summary of a text without a match: its beginning, without the last word, which may be cut. */
  *#writeBeginning({ contextWords, fragments }: Summary): Steps<void> {
    const text = this.#text;
    const most = Math.min(text.length, BYTES_PER_WORD * (contextWords * fragments + 1));
    let end = most;
    while (end > 0 && !this.#isEdge(end - 1)) end--;
    while (end > 0 && isSpace(text.charCodeAt(end - 1))) end--;
    // A text of one word, or in a script without spaces, is cut between two characters.
    if (end === 0) for (end = most; end > 0 && (text.charCodeAt(end) & 0xc0) === 0x80;) end--;
    this.#joinsSpaces = true;
    yield* this.#copy(0, end);
  }

  /** @param from Neither it nor `to` lies inside a word. */
  *#writeMarked(from: number, to: number, tags: Tags | undefined): Steps<void> {
    if (tags === undefined) return yield* this.#copy(from, to);
    const finder = this.#finder;
    if (this.#text === '' && finder.termOf('') !== null) this.#write(tags.join(''));
    const reader = new WordReader(this.#text.slice(from, to), finder.language);
    let [written, isOpen] = [from, false];
    for (let word = reader.next(); word !== null; word = reader.next()) {
      if (this.#reading.spend(WORD_WORK + BYTE_WORK * (reader.end - reader.start))) yield;
      if (finder.stopWords.has(word) || finder.termOf(word) === null) continue;
      // Chinese characters in a row share their tags.
      if (!isOpen || written < from + reader.start) {
        if (isOpen) this.#write(tags[1]);
        yield* this.#copy(written, from + reader.start);
        this.#write(tags[0]);
      }
      [written, isOpen] = [from + reader.end, true];
      yield* this.#copy(from + reader.start, written);
    }
    if (isOpen) this.#write(tags[1]);
    yield* this.#copy(written, to);
  }

  *#copy(from: number, to: number): Steps<void> {
    for (let at = from; at < to; at += COPIED_AT_ONCE) {
      this.#write(this.#text.slice(at, Math.min(to, at + COPIED_AT_ONCE)));
      if (this.#reading.spend(0)) yield;
    }
  }

  #write(text: ByteText): void {
    this.#makeRoom(text.length);
    this.#reading.spend(WORD_WORK + BYTE_WORK * text.length);
    if (!this.#joinsSpaces) {
      this.#length = writeText(this.#output, this.#length, text);
      return;
    }
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at);
      const wasAfterSpace = this.#isAfterSpace;
      this.#isAfterSpace = isSpace(code);
      if (!(wasAfterSpace && this.#isAfterSpace))
        this.#output[this.#length++] = this.#isAfterSpace ? SPACE : code;
    }
  }

  #makeRoom(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#output.length) return;
    if (needed > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    const length = Math.min(ANSWER_BYTES_MAX, Math.max(256, 2 * needed));
    this.#reading.hold(length - this.#output.length);
    const grown = new Uint8Array(length);
    grown.set(this.#output);
    this.#output = grown;
  }
}

function isSpace(code: number): boolean {
  return code === SPACE || (code >= 0x09 && code <= 0x0d);
}
