/** Finds the values of `matched_terms()`: the words of a document that the query has found, as a highlight marks them. */

import { type ByteText, bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import { utf8 } from '../../../codec/bytes.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { type Field, has, languageOf } from '../define/schema.ts';
import { WordReader } from '../define/text.ts';
import { TERMS_MAX } from '../expressions/expression.ts';
import { QueryTerms } from '../highlight/query_terms.ts';
import type { IndexView } from '../match/index_view.ts';
import type { Selection } from '../parse/options.ts';
import { textIn, type Value } from '../values.ts';
import { itemsIn } from '../write/entries.ts';
import { Loader } from './loader.ts';

/** In nanoseconds. */
const WORD_WORK = 300;

export class MatchedTerms {
  readonly #view: IndexView;
  readonly #terms: QueryTerms;
  readonly #fields: readonly Field[];
  readonly #loader: Loader;

  private constructor(view: IndexView, terms: QueryTerms) {
    const { fields, definition } = view.schema;
    this.#view = view;
    this.#terms = terms;
    this.#fields = fields.filter((field) => field.type === 'TEXT' && !has(field, 'NOINDEX'));
    this.#loader = new Loader(
      view,
      1,
      [...this.#fields.map(({ name }) => name), definition.languageField ?? []].flat(),
    );
  }

  static *of(view: IndexView, selection: Selection): Steps<MatchedTerms> {
    return new MatchedTerms(view, yield* QueryTerms.of(view, selection, selection.inKeys));
  }

  /** Each word once, in the order of the document. Undefined if there is none. */
  *in(id: number): Steps<Value | undefined> {
    const { reading, schema } = this.#view;
    const { languageField } = schema.definition;
    const named = languageField === undefined ? '' : textIn(yield* this.#loader.stored(id, languageField));
    const language = languageOf(schema.definition, named);
    const words = new Set<ByteText>();
    for (const field of this.#fields) {
      const stems = has(field, 'NOSTEM') ? null : language;
      for (const found of yield* this.#loader.read(id, field.name))
        for (const item of typeof found === 'string' ? yield* reading.run(itemsIn(found)) : [found]) {
          const reader = new WordReader(
            item instanceof Uint8Array ? byteTextOf(item) : byteTextOf(utf8(`${item ?? ''}`)),
            language,
          );
          if (reading.spend(WORD_WORK)) yield;
          for (let word = reader.next(); word !== null && words.size < TERMS_MAX; word = reader.next()) {
            if (!schema.stopWords.has(word) && this.#terms.listOf(id, word, stems, field) !== null)
              words.add(word);
            if (reading.spend(WORD_WORK)) yield;
          }
        }
    }
    return words.size === 0 ? undefined : [...words].map((word) => bytesOfText(word));
  }
}
