/**
 * The synonyms of an index. A **group** has a name and words, and a word may be in many groups. Queries are expanded by them, so no
 * document is indexed again when they change. They are records of the index's collection:
 *
 * | name                   | value                                                      |
 * | `y`                    | the number of pairs of a word and a group, and their bytes |
 * | `yg` length group word | empty                                                      |
 * | `yw` length word group | empty                                                      |
 */

import type { ByteText } from '../../../codec/byte_text.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { keysIn, pack } from '../../../kv/records/collections.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { type Records, sizedText } from '../records.ts';
import { refuse } from '../words.ts';

export const SynonymPart = { Totals: 'y', ByGroup: 'yg', ByWord: 'yw' } as const;

/** What one FT.SYNUPDATE adds. It enters the log as JSON. */
export type SynonymUpdate = readonly [group: ByteText, ...words: ByteText[]];
export type SynonymPair = readonly [word: ByteText, group: ByteText];

/** These decide what an entry writes, so they must never change. With them, FT.SYNDUMP is an answer of bearable size. */
const PAIRS_MAX = 131_072;
const BYTES_MAX = 8 * 1024 * 1024;
/** A query reads all groups of each of its words. */
const GROUPS_PER_WORD_MAX = 4096;
/** So many words fit into one update, however long they are. */
const UPDATE_WORDS = 32;
const EMPTY = new Uint8Array(0);

/** @throws Refused before it has written anything. */
export function* addSynonyms(records: Records, [group, ...words]: SynonymUpdate): Work<void> {
  const totals = records.get(SynonymPart.Totals);
  const reader = totals && new VarintReader(totals);
  let [pairs, bytes] = [reader?.read() ?? 0, reader?.read() ?? 0];
  const added = new Set<ByteText>();
  for (const word of words) {
    if (added.has(word)) continue;
    if (records.get(SynonymPart.ByWord + sizedText(word) + group) === null) {
      if (pairs >= GROUPS_PER_WORD_MAX) yield* checkGroupsOf(records, word);
      added.add(word);
      pairs++;
      bytes += word.length + group.length;
    }
    yield recordCost(word.length, 0);
  }
  if (pairs > PAIRS_MAX || bytes > BYTES_MAX)
    refuse(`Maximum synonym terms limit reached: an index has at most ${PAIRS_MAX}, of ${BYTES_MAX} bytes`);
  for (const word of added) {
    putPair(records, [word, group]);
    yield 2 * recordCost(word.length + group.length, 0);
  }
  if (added.size > 0) records.put(SynonymPart.Totals, pack([pairs, bytes]));
}

/** @throws Refused if the word cannot join another group. */
function* checkGroupsOf(records: Records, word: ByteText): Work<void> {
  const range = records.range(SynonymPart.ByWord + sizedText(word));
  const { length } = keysIn(records.cells, range, GROUPS_PER_WORD_MAX);
  if (length === GROUPS_PER_WORD_MAX)
    refuse(`Maximum group IDs per term limit reached: a word is in at most ${GROUPS_PER_WORD_MAX} groups`);
  yield (1 + length) * recordCost(word.length, 0);
}

function putPair(records: Records, [word, group]: SynonymPair): void {
  records.put(SynonymPart.ByWord + sizedText(word) + group, EMPTY);
  records.put(SynonymPart.ByGroup + sizedText(group) + word, EMPTY);
}

/** Splits the name of a pair's record, after its part. */
export function splitName(name: ByteText): [sized: ByteText, rest: ByteText] {
  const first = name.charCodeAt(0);
  // No word or group is so long that its length takes three bytes.
  const [start, length] = first < 0x80 ? [1, first] : [2, first - 0x80 + 0x80 * name.charCodeAt(1)];
  return [name.slice(start, start + length), name.slice(start + length)];
}

/** For a repair: every pair of which at least one record is left. */
export function survivingSynonyms(records: Records): SynonymUpdate[] {
  const namesIn = (part: ByteText): [ByteText, ByteText][] =>
    keysIn(records.cells, records.range(part)).map((key) => splitName(records.nameAfter(part, key)));
  return updatesOf([
    ...namesIn(SynonymPart.ByWord),
    ...namesIn(SynonymPart.ByGroup).map(([group, word]): SynonymPair => [word, group]),
  ]);
}

/** For a repair: gives synonyms to an index that has none. */
export function restoreSynonyms(records: Records, updates: readonly SynonymUpdate[]): void {
  const pairs = pairsOf(updates);
  for (const pair of pairs) putPair(records, pair);
  const bytes = pairs.reduce((sum, [word, group]) => sum + word.length + group.length, 0);
  if (pairs.length > 0) records.put(SynonymPart.Totals, pack([pairs.length, bytes]));
}

export function pairsOf(updates: readonly SynonymUpdate[]): SynonymPair[] {
  return updates.flatMap(([group, ...words]) => words.map((word): SynonymPair => [word, group]));
}

/** The updates that add these pairs. Equal sets of pairs give equal lists. */
export function updatesOf(pairs: readonly SynonymPair[]): SynonymUpdate[] {
  const groups = new Map<ByteText, Set<ByteText>>();
  for (const [word, group] of pairs) groups.set(group, (groups.get(group) ?? new Set()).add(word));
  return [...groups.keys()].sort().flatMap((group) => {
    const words = [...(groups.get(group) ?? [])].sort();
    return Array.from(
      { length: Math.ceil(words.length / UPDATE_WORDS) },
      (_none, at): SynonymUpdate => [group, ...words.slice(at * UPDATE_WORDS, (at + 1) * UPDATE_WORDS)],
    );
  });
}
