/** Tells which keys a command of Redis' stream may have written, so that only those are compared again. It may name too many. */

import { COMMAND_TABLE } from '../../../server/features/command_table.ts';
import { fitsHere } from '../from_redis/read_keys.ts';
import { keysOfMove } from '../moves.ts';
import type { StreamCommand } from './read_commands.ts';
import { upper } from './translate.ts';

/** The databases that a command changes, where `selected` is the current one. */
export function writtenDatabases(verb: string, words: readonly Buffer[], selected: number): number[] {
  const numberAt = (at: number): number => Number(String(words[at]));
  if (verb === 'SWAPDB') return [numberAt(1), numberAt(2)];
  if (verb === 'MOVE') return [selected, numberAt(2)];
  const option = verb === 'COPY' ? words.findLastIndex((word, at) => at >= 3 && upper(word) === 'DB') : -1;
  return [option < 0 ? selected : numberAt(option + 1)];
}

/** Null if it may have written any key. */
export function writtenKeys({ words, isWhole }: StreamCommand): readonly Buffer[] | null {
  if (words.length < 2 || upper(words[0]) === 'SWAPDB') return null;
  const moved = keysOfMove(words);
  if (moved !== null) return moved;
  const command = COMMAND_TABLE.find(words[0]);
  const keys = (command?.subcommands?.find(words[1]) ?? command)?.keys;
  // These name their destination in an option.
  if (keys === 'first' && !/^(SORT|GEORADIUS)/.test(upper(words[0]))) return [words[1]];
  if (!isWhole) return null;
  if (keys === 'pairs' || keys === 'triples')
    return words.filter((_word, at) => at % (keys === 'pairs' ? 2 : 3) === 1);
  return keys === 'second' ? words.slice(2, 3) : words.slice(1).filter(fitsHere);
}
