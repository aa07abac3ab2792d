/**
 * The **forms** of what clients ask. Correct code often treats two requests alike that a bug would tell apart, so its branches alone
 * would let the corpus drop one of them. Each form is one more case, in a table after the places of the sources.
 */
import { ErrorReply, type Reply } from '../../model/reply.ts';
import type { Argument, Words } from '../../model/syntax.ts';
import { parse } from '../../model/table.ts';
import { parseTalk } from '../talks/all.ts';

/** Each pair of a command's options and arguments, with the kind of its answer. */
export function formsOfCommand(words: Words, reply: Reply): string[] {
  if (reply instanceof ErrorReply) return [];
  const { row, args } = parse(words);
  const isEmpty = !reply || (Array.isArray(reply) && reply.length === 0);
  // An option and its value would give the same pairs.
  const parts = args.list.filter(({ slot }, at) => slot === null || args.list[at - 1]?.slot !== null);
  return (isEmpty ? parts.map(({ name }) => name) : pairsOf(parts)).map((form) => `${row.syntax}: ${form}`);
}

/** Each pair of a talk's options, and each word of its topic's slots. */
export function formsOfTalk(words: Words): string[] {
  const { row, args } = parseTalk(words);
  const drawn = args.list.filter(({ slot, word }) => slot !== null && row.topic.slots[slot]?.includes(word));
  return [
    ...pairsOf(args.list.filter(({ slot }) => slot === null)),
    ...drawn.map(({ name, word }) => `${name}=${word}`),
  ].map((form) => `${row.syntax}: ${form}`);
}

/** Each is also paired with itself. */
function pairsOf(parts: readonly Argument[]): string[] {
  const names = [...new Set(parts.map(({ name }) => name))];
  return names.flatMap((one, at) => names.slice(at).map((other) => `${one} ${other}`));
}
