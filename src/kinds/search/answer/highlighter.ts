/** Applies HIGHLIGHT and SUMMARIZE to the fields of a search's hits. Only `TEXT` fields change. */

import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { fromUtf8 } from '../../../codec/bytes.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import { exponentOf } from '../../json/floats.ts';
import { type Field, has, languageOf } from '../define/schema.ts';
import type { Language } from '../define/stemmers.ts';
import { type Finder, MarkedText } from '../highlight/marked_text.ts';
import { QueryTerms } from '../highlight/query_terms.ts';
import { type IndexView, LOOKUP_WORK } from '../match/index_view.ts';
import type { Statistics } from '../match/scorer.ts';
import type { Marking, Style } from '../parse/marking.ts';
import type { SearchOptions } from '../parse/options.ts';
import { distanceNames } from '../parse/query.ts';
import { bytesIn, textIn, type Value } from '../values.ts';
import { refuse } from '../words.ts';
import { Loader } from './loader.ts';

interface Styled {
  readonly field: Field;
  readonly style: Style;
}

/** The memory of a hit's key, besides its bytes. */
const KEY_BYTES = 100;
/** In nanoseconds. */
const FIELD_WORK = 200;

export class Highlighter {
  readonly #view: IndexView;
  /** By their names in the answer. */
  readonly #styled: ReadonlyMap<string, Styled>;
  readonly #terms: QueryTerms;
  readonly #statistics: Statistics | null;
  readonly #loader: Loader;

  private constructor(
    view: IndexView,
    styled: ReadonlyMap<string, Styled>,
    terms: QueryTerms,
    statistics: Statistics | null,
  ) {
    const { languageField } = view.schema.definition;
    this.#view = view;
    this.#styled = styled;
    this.#terms = terms;
    this.#statistics = statistics;
    this.#loader = new Loader(view, 1, languageField === undefined ? [] : [languageField]);
  }

  /** @param ids Those of the hits. @throws Refused */
  static *of(
    view: IndexView,
    options: SearchOptions,
    marking: Marking,
    ids: readonly number[],
    statistics: Statistics | null,
  ): Steps<Highlighter> {
    const styled = styledFields(view, options, marking);
    const keys: Uint8Array[] = [];
    for (const id of ids) {
      const { key } = view.row(id);
      keys.push(key);
      view.reading.hold(KEY_BYTES + key.length);
      if (view.reading.spend(0)) yield;
    }
    return new Highlighter(view, styled, yield* QueryTerms.of(view, options.selection, keys), statistics);
  }

  /** @param stored Names and values, alternating. @throws Refused */
  *mark(id: number, stored: readonly Value[]): Steps<Value[]> {
    const fields = [...stored];
    const { reading, schema } = this.#view;
    const language = yield* this.#languageOf(id);
    let bytes = 0;
    for (let at = 0; at < fields.length; at += 2) {
      if (reading.spend(FIELD_WORK)) yield;
      const [styled, value] = [this.#styled.get(fromUtf8(bytesIn(fields[at]))), fields[at + 1]];
      if (styled === undefined || !(value instanceof Uint8Array)) continue;
      const { field, style } = styled;
      const stems = has(field, 'NOSTEM') ? null : language;
      const isIndexed = !has(field, 'NOINDEX') && (value.length > 0 || has(field, 'INDEXEMPTY'));
      const finder: Finder = {
        language,
        stopWords: schema.stopWords,
        termOf: (word) => (isIndexed ? this.#terms.listOf(id, word, stems, field) : null),
        weightOf: (list) => this.#rarityOf(list),
      };
      reading.hold(value.length);
      const marked = yield* new MarkedText(byteTextOf(value), finder, reading).inStyle(style);
      reading.hold(-value.length);
      fields[at + 1] = marked;
      bytes += marked.length;
      if (bytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    }
    return fields;
  }

  *#languageOf(id: number): Steps<Language> {
    const { language, languageField } = this.#view.schema.definition;
    if (languageField === undefined) return language;
    this.#view.reading.spend(LOOKUP_WORK);
    return languageOf(this.#view.schema.definition, textIn(yield* this.#loader.stored(id, languageField)));
  }

  /** The inverse document frequency of the scorer TFIDF. */
  #rarityOf(list: ByteText): number {
    if (this.#statistics === null) return 1;
    const { documents, sizes } = this.#statistics;
    return exponentOf(1 + (documents + 1) / Math.max(1, sizes.get(list) ?? documents));
  }
}

/** @throws Refused */
function styledFields({ schema }: IndexView, options: SearchOptions, marking: Marking): Map<string, Styled> {
  const { columns, selection } = options;
  const { on, options: hints } = schema.definition;
  if (on === 'JSON') refuse('HIGHLIGHT/SUMMARIZE is not supported with JSON indexes');
  const hint = hints.find((one) => one === 'NOOFFSETS' || one === 'NOHL');
  if (hint !== undefined) refuse(`Cannot use HIGHLIGHT/SUMMARIZE because the index was created with ${hint}`);
  const others = new Set([...(columns ?? []).map(({ name }) => name), ...distanceNames(selection.query)]);
  for (const name of marking.named.keys())
    if (schema.field(name) === undefined && !others.has(name))
      refuse(`No such property \`${name.slice(0, 64)}\``);
  const texts = schema.fields.filter(({ type }) => type === 'TEXT');
  const byPath = new Map(texts.map((field) => [field.path, field]));
  // A whole hash has its fields under their paths, and the value of SORTBY under its name.
  const shown =
    columns ?? texts.flatMap(({ name, path }) => [name, path].map((one) => ({ source: name, name: one })));
  const styled = new Map<string, Styled>();
  for (const { source, name } of shown) {
    const field = schema.field(source) ?? byPath.get(source);
    if (field?.type !== 'TEXT' || styled.has(name)) continue;
    const style = marking.styleOf(
      [name, field.name],
      columns === null ? 'whole-document' : 'returned-by-name',
    );
    if (style.tags !== undefined || style.summary !== undefined) styled.set(name, { field, style });
  }
  return styled;
}
