/** What synonyms, HIGHLIGHT and SUMMARIZE make of the words of a search. */
import { describe, type Expected, groupsOf, Matcher, matches } from '../reply.ts';

/** By a group's name, its words. */
export type Synonyms = Readonly<Record<string, readonly string[]>>;

const WORD = /[\w\x80-\xff]+/g;
/** So many other words end a fragment. */
const GAP_WORDS = 8;

export function withSynonyms(synonyms: Synonyms = {}, group: string, words: readonly string[]): Synonyms {
  return { ...synonyms, [group]: [...new Set([...(synonyms[group] ?? []), ...words])] };
}

/** The words of the groups that have the word. */
export function synonymsOf(synonyms: Synonyms = {}, word: string): string[] {
  return [...new Set(Object.values(synonyms).flatMap((words) => (words.includes(word) ? words : [])))];
}

export function dumpOf(synonyms: Synonyms = {}): Expected {
  const groups = Object.keys(synonyms).sort();
  const words = [...new Set(Object.values(synonyms).flat())];
  const pairs = words.map((word) => [word, groups.filter((group) => synonyms[group].includes(word))]);
  return new Matcher(
    () => `${describe(pairs)} in any order`,
    (reply) =>
      Array.isArray(reply) &&
      reply.length === 2 * pairs.length &&
      pairs.every((pair) => groupsOf(reply, 2).some((given) => matches(pair, given))),
  );
}

export function highlighted(text: string, words: readonly string[]): string {
  return text.replaceAll(WORD, (word) => (words.includes(word.toLowerCase()) ? `<b>${word}</b>` : word));
}

/** All fragments, without context. */
export function summarized(text: string, words: readonly string[]): string {
  const fragments: { start: number; end: number; last: number }[] = [];
  for (const [at, { 0: word, index: start }] of [...text.matchAll(WORD)].entries()) {
    if (!words.includes(word.toLowerCase())) continue;
    const open = fragments.at(-1);
    const joined = open !== undefined && at - open.last <= GAP_WORDS ? fragments.pop() : undefined;
    fragments.push({ start: joined?.start ?? start, end: start + word.length, last: at });
  }
  return fragments
    .map(({ start, end }) => `${text.slice(start, end).replaceAll(/[\t-\r ]+/g, ' ')}... `)
    .join('');
}
