/** Parses FT.SYNUPDATE, and answers FT.SYNDUMP. */

import { type ByteText, bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { bulkReply, type Reply } from '../../../protocol/reply.ts';
import { SynonymPart, type SynonymUpdate, splitName } from '../define/synonyms.ts';
import { normalWord } from '../define/text.ts';
import type { IndexView } from '../match/index_view.ts';
import { bytesIn, listIn, type Value } from '../values.ts';
import { refuse, type Words } from '../words.ts';

const WORDS_MAX = 8192;
const NAME_BYTES_MAX = 1024;
/** The memory of a pair in an answer, besides its bytes. */
const PAIR_BYTES = 300;

/** Takes what follows the name of the index. */
export function parseSynonyms(words: Words): SynonymUpdate {
  const group = nameIn(words, 'the group');
  // Nothing is scanned in any case.
  words.take('SKIPINITIALSCAN');
  const synonyms: ByteText[] = [];
  while (words.hasMore)
    if (synonyms.push(normalWord(nameIn(words, 'a synonym'))) > WORDS_MAX)
      refuse(`FT.SYNUPDATE takes at most ${WORDS_MAX} words`);
  return [group, ...synonyms];
}

function nameIn(words: Words, what: string): ByteText {
  const bytes = words.bytes(what);
  return bytes.length > NAME_BYTES_MAX
    ? refuse(`${what} has at most ${NAME_BYTES_MAX} bytes`)
    : byteTextOf(bytes);
}

/** Each word, and then the list of its groups. All shards have the same. */
export function* dumpSynonyms(view: IndexView): Steps<Value> {
  const { records, reading } = view;
  const dump: Value[] = [];
  let last: ByteText | null = null;
  let groups: Value[] = [];
  yield* view.each(records.range(SynonymPart.ByWord), (at) => {
    const [word, group] = splitName(records.nameAfter(SynonymPart.ByWord, at.key()));
    if (word !== last) {
      [last, groups] = [word, []];
      dump.push(bytesOfText(word), groups);
    }
    groups.push(bytesOfText(group));
    reading.hold(PAIR_BYTES + word.length + group.length);
    return 'more';
  });
  return dump;
}

export function synonymsReply(dump: Value): Reply {
  const bulk = (name: Value): Reply => bulkReply(bytesIn(name));
  return {
    type: 'map',
    items: listIn(dump).map((item, at) =>
      at % 2 === 0 ? bulk(item) : { type: 'array', items: listIn(item).map(bulk) },
    ),
  };
}
