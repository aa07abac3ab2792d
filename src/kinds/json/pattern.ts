/**
 * The regular expressions of `=~`. RE2 takes linear time, whereas JavaScript's own matcher could stall every replica. But compiling
 * cannot pause, and a short pattern may expand to millions of instructions. So its size is estimated first.
 */

import { RE2JS } from 're2js';

// These decide what a log entry writes, so they must never change.
/** Each bounds all patterns of a path together. */
export const PATTERN_CHARACTERS_MAX = 1024;
export const PATTERN_SIZE_MAX = 4096;
/** To ignore case, the compiler visits each character of a range. */
const FOLDED_RANGE_SIZE = 1000;
/** The cost of compiling, as `Work` yields it. */
export const COST_PER_PATTERN_SIZE = 8;

/** A quoted text, an escape, a class, a repetition with its counts, or any other character. */
const TOKEN =
  /\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\.|\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]])*\]?|\{(\d+)(?:,(\d*))?\}|./gs;
const WIDE_RANGE = /-(?:\\x\{|[\u0800-\uffff])/g;

/** About the number of the pattern's characters, if its repetitions were written out. */
export function sizeOfPattern(source: string): number {
  const ignoresCase = /\(\?[msU]*i/.test(source);
  /** The size before each open group. */
  const open: number[] = [];
  let [size, last] = [0, 0];
  for (const [token, least, most] of source.matchAll(TOKEN)) {
    if (least !== undefined) {
      const repeated = last * Math.max(1, Math.min(Number(most || least), PATTERN_SIZE_MAX));
      [size, last] = [size + repeated - last, repeated];
    } else if (token === '(') open.push(size++);
    else if (token === ')') last = size - (open.pop() ?? size);
    else {
      last = token.startsWith('\\Q') ? token.length : 1;
      size += last;
    }
    if (size > PATTERN_SIZE_MAX) return size;
  }
  return size + (ignoresCase ? FOLDED_RANGE_SIZE * (source.match(WIDE_RANGE)?.length ?? 0) : 0);
}

/** Null if the pattern is invalid. */
export function compilePattern(source: string): RE2JS | null {
  try {
    return RE2JS.compile(source);
  } catch {
    return null;
  }
}
