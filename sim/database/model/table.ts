/** All commands of the model. */
import type { Command, Family } from './command.ts';
import { BITS } from './commands/bits.ts';
import { BLOOM } from './commands/bloom.ts';
import { COUNT_MIN } from './commands/count_min.ts';
import { CUCKOO } from './commands/cuckoo.ts';
import { DOCUMENTS } from './commands/documents.ts';
import { FIELD_EXPIRY } from './commands/field_expiry.ts';
import { GEO } from './commands/geo.ts';
import { HASHES } from './commands/hashes.ts';
import { JSON_VALUES } from './commands/json.ts';
import { JSON_PATHS } from './commands/json_paths.ts';
import { KEYS } from './commands/keys.ts';
import { LISTS } from './commands/lists.ts';
import { MESSAGES } from './commands/messages.ts';
import { NUMBERS } from './commands/numbers.ts';
import { SCANS } from './commands/scans.ts';
import { SEARCH } from './commands/search.ts';
import { SERIES } from './commands/series.ts';
import { SETS } from './commands/sets.ts';
import { SKETCHES } from './commands/sketches.ts';
import { SORT } from './commands/sort.ts';
import { SORTED_SETS } from './commands/sorted_sets.ts';
import { STREAMS } from './commands/streams.ts';
import { STRINGS } from './commands/strings.ts';
import { SUGGESTIONS } from './commands/suggestions.ts';
import { T_DIGEST } from './commands/t_digest.ts';
import { TOP_K } from './commands/top_k.ts';
import { VECTORS } from './commands/vectors.ts';
import type { Stored } from './database.ts';
import { type Arguments, KEY_SLOTS, Syntax, type Words } from './syntax.ts';

export const FAMILIES: readonly Family[] = [
  KEYS,
  SCANS,
  MESSAGES,
  STRINGS,
  NUMBERS,
  JSON_VALUES,
  BITS,
  SKETCHES,
  HASHES,
  LISTS,
  SETS,
  SORTED_SETS,
  SORT,
  STREAMS,
  VECTORS,
  DOCUMENTS,
  JSON_PATHS,
  FIELD_EXPIRY,
  GEO,
  SEARCH,
  SUGGESTIONS,
  BLOOM,
  CUCKOO,
  COUNT_MIN,
  TOP_K,
  T_DIGEST,
  SERIES,
];

export interface Row extends Command {
  readonly family: Family;
  readonly grammar: Syntax;
}

export const TABLE: readonly Row[] = FAMILIES.flatMap((family) =>
  family.commands.map((command) => ({ ...command, family, grammar: new Syntax(command.syntax) })),
);

export interface Parsed {
  readonly row: Row;
  readonly args: Arguments;
  readonly keys: readonly string[];
}

const parsed = new WeakMap<Words, Parsed>();
const ROWS_OF_VERB = new Map<string, Row[]>();
for (const row of TABLE)
  for (const word of row.grammar.verbs) ROWS_OF_VERB.set(word, [...(ROWS_OF_VERB.get(word) ?? []), row]);

/** @throws Error if the model has no such command. */
export function parse(words: Words): Parsed {
  const found = tryToParse(words);
  if (found === null) throw new Error(`the model has no command ${words.join(' ')}`);
  return found;
}

export function tryToParse(words: Words): Parsed | null {
  const known = parsed.get(words);
  if (known !== undefined) return known;
  for (const row of ROWS_OF_VERB.get(words[0]) ?? []) {
    const args = row.grammar.parse(words);
    if (args === null) continue;
    const keys: string[] = [];
    for (const { slot, word } of args.list) if (KEY_SLOTS.has(slot)) keys.push(word);
    const found = { row, args, keys };
    parsed.set(words, found);
    return found;
  }
  return null;
}

/** The reads that show a key whole. */
export function dumpOf(stored: Stored): readonly Words[] {
  return FAMILIES.find(({ type, dump }) => type === stored.type && dump)?.dump?.(stored) ?? [];
}
