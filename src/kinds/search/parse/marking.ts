/** Parses HIGHLIGHT and SUMMARIZE of FT.SEARCH. */

import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { refuse, type Words } from '../words.ts';

/** What HIGHLIGHT puts around each word that has matched. */
export type Tags = readonly [open: ByteText, close: ByteText];

export interface Summary {
  readonly fragments: number;
  /** About how many words around the matches a fragment has. */
  readonly contextWords: number;
  /** It follows each fragment. */
  readonly separator: ByteText;
}

export interface Style {
  readonly tags?: Tags;
  readonly summary?: Summary;
}

const FIELDS_MAX = 4096;
const STRING_BYTES_MAX = 64 * 1024;
const NUMBER_MAX = 2 ** 32 - 1;

/** Each of the two options may come several times, for different fields. */
export class Marking {
  /** Whether some field is summarized. Its fragments are chosen by the statistics that scores use. */
  isSummarizing = false;
  /** By the names after FIELDS. */
  readonly named = new Map<string, Style>();
  #common: Style = {};

  /** Adds the option that begins with the keyword just read. @param marking Null before the first. */
  static with(marking: Marking | null, keyword: 'HIGHLIGHT' | 'SUMMARIZE', words: Words): Marking {
    return (marking ?? new Marking()).#take(keyword, words);
  }

  #take(keyword: 'HIGHLIGHT' | 'SUMMARIZE', words: Words): Marking {
    const names = words.take('FIELDS') ? words.counted(keyword).all((each) => each.text(keyword)) : [];
    const style = keyword === 'HIGHLIGHT' ? { tags: parseTags(words) } : { summary: parseSummary(words) };
    this.isSummarizing ||= keyword === 'SUMMARIZE';
    if (names.length === 0) this.#common = { ...this.#common, ...style };
    for (const name of names)
      if (this.named.set(name, { ...this.named.get(name), ...style }).size > FIELDS_MAX)
        refuse(`a command names at most ${FIELDS_MAX} fields`);
    return this;
  }

  /**
   * As in Redis, an option without FIELDS concerns only the fields that the command names elsewhere, if it names any.
   * @param names Those by which FIELDS may mean the field.
   */
  styleOf(names: readonly string[], origin: 'returned-by-name' | 'whole-document'): Style {
    const own = names.map((name) => this.named.get(name)).find((style) => style !== undefined);
    const isLeftAlone = own === undefined && origin === 'whole-document' && this.named.size > 0;
    return isLeftAlone ? {} : { ...this.#common, ...own };
  }
}

function parseTags(words: Words): Tags {
  let tags: Tags = ['<b>', '</b>'];
  while (words.take('TAGS')) tags = [stringIn(words, 'HIGHLIGHT'), stringIn(words, 'HIGHLIGHT')];
  return tags;
}

function parseSummary(words: Words): Summary {
  const summary = { fragments: 3, contextWords: 20, separator: '... ' };
  for (;;) {
    if (words.take('FRAGS')) summary.fragments = words.integer('SUMMARIZE', 0, NUMBER_MAX);
    else if (words.take('LEN')) summary.contextWords = words.integer('SUMMARIZE', 0, NUMBER_MAX);
    else if (words.take('SEPARATOR')) summary.separator = stringIn(words, 'SUMMARIZE');
    else return summary;
  }
}

function stringIn(words: Words, what: string): ByteText {
  const bytes = words.bytes(what);
  if (bytes.length > STRING_BYTES_MAX) refuse(`Bad arguments for ${what}: over ${STRING_BYTES_MAX} bytes`);
  return byteTextOf(bytes);
}
