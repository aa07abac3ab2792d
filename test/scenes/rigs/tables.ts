/** Builds the lists and tables that scenes send and expect. */

import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { textOf } from '../../../sim/database/model/reply.ts';

export function numbered(prefix: string, count: number): string[] {
  return times(count, (at) => `${prefix}${at}`);
}

export function series(length: number, textAt: (at: number) => string | number, separator = ' '): string {
  return times(length, textAt).join(separator);
}

export function numbers(from: number, end: number): number[] {
  return times(end - from, (at) => from + at);
}

/** The bytes of the text, as a word or a reply holds them. */
export function inUtf8(text: string): string {
  return textOf(Buffer.from(text));
}

/** A row for each line. Two or more spaces separate its cells. */
export function cellsOf(table: string): string[][] {
  return table
    .trim()
    .split(/\n\s*/)
    .map((line) => inUtf8(line).split(/ {2,}/));
}
