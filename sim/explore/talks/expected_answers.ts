/** For talks that send many commands about one key in a pipeline, each with its expected answer. */

import { type Expected, textOf } from '../../model/reply.ts';
import type { Words } from '../../model/syntax.ts';
import { type Talk, type TalkRow, talk } from './talk.ts';

export type Answered = readonly [words: Words, expected: Expected];

export function expectAnswers(t: Talk, table: readonly Answered[]): void {
  for (const [at, reply] of t.askAll(table.map(([words]) => words)).entries())
    t.compare(reply, table[at][1], table[at][0]);
}

/** A talk whose subject no fault concerns. It runs in the scratch database, and the key is deleted afterwards. */
export function talkAbout(key: string, syntax: string, check: TalkRow['check']): TalkRow {
  return talk(syntax, (first) => {
    if (first.state.isDisturbed || first.state.isArmed || !first.harness.isIdle) return;
    const t = first.aside();
    check(t);
    t.ask(['DEL', key]);
  });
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
