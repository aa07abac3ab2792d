/**
 * READ, TXN and SESSION DO carry other commands. Their nesting is checked before the inner command is parsed; otherwise one
 * deeply nested line could overflow the stack and stop a node.
 */

import { type Invalid, invalid, isWord, printable } from './arguments.ts';
import type { ClientCommand, CommandContext } from './command.ts';
import { makeCommand } from './command_table.ts';

type Carrier = 'READ' | 'TXN' | 'SESSION DO';

const REFUSED = {
  READ: ['READ', 'TXN', 'SESSION'],
  TXN: ['READ', 'TXN', 'SESSION'],
  'SESSION DO': ['READ', 'SESSION'],
} as const;

/** Parses the command nested in a READ, TXN or SESSION DO. `words` begins with the nested command's name. */
export function parseNestedCommand(
  carrier: Carrier,
  words: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  return refuseNestedVerb(carrier, words[0]) ?? makeCommand(words[0], words.slice(1), context);
}

/** Returns an error if this command may not be nested in `carrier`, judging by its name alone. Otherwise null. */
export function refuseNestedVerb(carrier: Carrier, verb: Uint8Array): Invalid | null {
  if (!REFUSED[carrier].some((word) => isWord(verb, word))) return null;
  const name = printable(verb).toLowerCase();
  switch (carrier) {
    case 'READ':
      return invalid(`READ takes a read, not '${name}'`);
    case 'TXN':
      return invalid(`'${name}' is not allowed in a transaction`);
    case 'SESSION DO':
      return invalid(`SESSION DO takes a write, not '${name}'`);
  }
}
