/** The value of a stream's entry: its fields and their values in the client's order, each as a varint length and the bytes. */

import { CorruptionError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { copyRange } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { VarintReader, varintSize, writeVarint } from '../../codec/varint.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { AnswerList, listResult, valueResult } from '../collection/answer_list.ts';
import type { Tree } from '../collection/tree.ts';
import { type Id, idResult } from './stream_id.ts';

/** The cost of turning an id, and a field or its value, into a part of an answer. */
export const ID_COST = 1;
const WORD_COST = 0.25;
const STEP_WORDS = size('stream-step-words', 1024, 4);

/** Packs the words from `first` on. */
export function packFields(words: readonly Uint8Array[], first: number): Uint8Array {
  let length = 0;
  for (let at = first; at < words.length; at++) length += varintSize(words[at].length) + words[at].length;
  const packed = slabBytes(length);
  for (let at = first, end = 0; at < words.length; at++) {
    const word = words[at];
    end = copyRange(packed, writeVarint(packed, end, word.length), word, 0, word.length);
  }
  return packed;
}

/** Views of `packed`. */
export function unpackFields(packed: Uint8Array): Uint8Array[] {
  const words: Uint8Array[] = [];
  for (const reader = new VarintReader(packed); reader.offset < packed.length;)
    words.push(readWord(reader, packed));
  return words;
}

function readWord(reader: VarintReader, packed: Uint8Array): Uint8Array {
  const length = reader.read();
  const start = reader.offset;
  reader.offset += length;
  if (length < 0 || reader.offset > packed.length)
    throw new CorruptionError('an entry of a stream', start, 'a field passes its end');
  return packed.subarray(start, reader.offset);
}

/** An entry as clients get it. The result keeps views of `packed`. */
export function* entryResult(id: Id, packed: Uint8Array): Work<Result> {
  const words: Result[] = [];
  for (const reader = new VarintReader(packed); reader.offset < packed.length;) {
    words.push(valueResult(readWord(reader, packed)));
    if (words.length % STEP_WORDS.value === 0) yield STEP_WORDS.value * WORD_COST;
  }
  yield ID_COST + (words.length % STEP_WORDS.value) * WORD_COST;
  return listResult([idResult(id), listResult(words)]);
}

/** Up to `count` entries from that rank on. @throws Refused if the answer is too long. */
export function* entriesResult(
  entries: Tree,
  rank: number,
  count: number,
  direction: 1 | -1 = 1,
  answer = new AnswerList(),
): Work<Result> {
  for (const cursor = entries.cursor(rank, direction); answer.count < count && cursor.next();) {
    answer.add(yield* entryResult(cursor.key(), cursor.value()));
    yield entries.takeCost();
  }
  return answer.result();
}
