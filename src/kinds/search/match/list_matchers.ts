/** The matchers that read one posting list, a block at a time. */

import type { ByteText } from '../../../codec/byte_text.ts';
import { joinInSlab, slabCopy } from '../../../codec/slab.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { pack } from '../../../kv/records/collections.ts';
import type { KeyValueIterator } from '../../../kv/records/key_value_store.ts';
import { blockPrefix, PostingReader } from '../postings/posting_lists.ts';
import { idText, List, lastIdIn } from '../records.ts';
import { type IndexView, LOOKUP_WORK } from './index_view.ts';
import { END, Filter } from './matchers.ts';
import type { Scorer } from './scorer.ts';
import type { PostingList } from './stored_lists.ts';

/** A seek costs as much as passing about this many blocks. */
const PASSED_BLOCKS_MAX = 4;
/** The planner counts an open list with a block up to this size. Only a word that one document repeats very often has a longer one. */
const USUAL_BLOCK_BYTES = 4096;
const NO_POSTINGS = new Uint8Array(0);

export class ListMatcher extends Filter {
  readonly size: number;
  readonly list: ByteText;
  protected reader: PostingReader;
  protected readonly view: IndexView;
  readonly #stored: PostingList;
  #blocks: KeyValueIterator | null = null;
  /** The bound of the current block. It is `END` in the head. */
  #bound = 0;
  /** The part of the current block that counts towards a refusal, beyond its usual size. */
  #refusableBytes = 0;

  constructor(view: IndexView, list: ByteText, stored = view.lists.get(list)) {
    super();
    this.view = view;
    this.list = list;
    this.#stored = stored;
    this.size = stored.count;
    this.reader = new PostingReader(NO_POSTINGS, list);
  }

  candidate(from: number): number {
    if (this.reader.id >= from) return this.reader.id;
    while (from > this.#bound || !this.reader.advance(from)) {
      if (this.#bound === END) return END;
      this.#load(Math.max(from, this.#bound + 1));
    }
    return this.reader.id;
  }

  /** Frees what it holds, before the view closes. It must not be used again. */
  close(): void {
    if (this.#blocks !== null) this.view.closeIterator(this.#blocks);
    this.#useBlock(NO_POSTINGS);
  }

  #useBlock(block: Uint8Array): void {
    const { reading, isRestricted } = this.view;
    const [postings, refusableBytes] =
      isRestricted && block.length > USUAL_BLOCK_BYTES
        ? this.#withoutHidden(block)
        : [block, excessOf(block)];
    const added = refusableBytes - this.#refusableBytes;
    reading.memory.holdBounded(excessOf(postings) - excessOf(this.reader.bytes) - added);
    reading.hold(added);
    reading.spend(block.length >> 2);
    this.#refusableBytes = refusableBytes;
    this.reader = new PostingReader(postings, this.list);
  }

  /**
   * Drops the very long postings of hidden documents, which must neither count towards a refusal nor take memory without a bound.
   * Returns the other postings, and the bytes of the very long ones among them.
   */
  #withoutHidden(block: Uint8Array): [Uint8Array, number] {
    const parts: Uint8Array[] = [];
    const reader = new PostingReader(block, this.list);
    let [longBytes, keptId, start, followsHidden] = [0, 0, 0, false];
    while (reader.advance(reader.id + 1)) {
      const bytes = reader.end - reader.payloadStart;
      const isHidden = bytes > USUAL_BLOCK_BYTES && !this.view.shows(reader.id);
      if (isHidden) {
        parts.push(block.subarray(start, reader.start));
        start = reader.end;
      } else {
        if (followsHidden) {
          parts.push(pack([reader.id - keptId], NO_POSTINGS));
          start = reader.payloadStart;
        }
        if (bytes > USUAL_BLOCK_BYTES) longBytes += bytes;
        keptId = reader.id;
      }
      followsHidden = isHidden;
    }
    return [parts.length === 0 ? block : joinInSlab([...parts, block.subarray(start)]), longBytes];
  }

  /** Moves to the first block whose bound is at least `from`. */
  #load(from: number): void {
    const { sealedId, postings, changes } = this.#stored;
    this.view.reading.spend(LOOKUP_WORK);
    if (from > sealedId) {
      this.#bound = END;
      this.#useBlock(postings);
      return;
    }
    const block = this.#blockFrom(from);
    this.#bound = block === null ? sealedId : lastIdIn(block.key());
    const stored = block === null ? NO_POSTINGS : slabCopy(block.value());
    this.#useBlock(changes.applyTo(stored, this.list, changes.after(from - 1), changes.after(this.#bound)));
  }

  #blockFrom(from: number): KeyValueIterator | null {
    const { records } = this.view;
    for (let left = PASSED_BLOCKS_MAX; this.#blocks !== null && left > 0; left--) {
      if (!this.#blocks.next()) return null;
      if (lastIdIn(this.#blocks.key()) >= from) return this.#blocks;
    }
    const prefix = blockPrefix(this.list);
    const gte = records.key(prefix + idText(from));
    this.#blocks?.seek(gte);
    this.#blocks ??= this.view.iterator({ gte, lt: records.range(prefix).lt });
    return this.#blocks.next() ? this.#blocks : null;
  }
}

function excessOf({ length }: Uint8Array): number {
  return Math.max(0, length - USUAL_BLOCK_BYTES);
}

/** All documents, each scoring as if it had one word of the query once. */
export class AllMatcher extends ListMatcher {
  constructor(view: IndexView) {
    super(view, List.All);
  }

  /** That of the document that has just matched. */
  get length(): number {
    return this.view.row(this.reader.id).length;
  }

  override score(scorer: Scorer): number {
    return scorer.ofWord(1, 1, this.length);
  }
}

/** The empty texts of a field, as a similar word. It scores as if one document had it. */
export class EmptyTextMatcher extends ListMatcher {
  override score(scorer: Scorer): number {
    return scorer.ofWord(scorer.rarityOf(1), 1, this.view.row(this.reader.id).length);
  }
}

/** The list of a word or a stem. `entries.ts` describes its payloads. */
export class WordMatcher extends ListMatcher {
  /** How rare the word is. The scorer sets it. */
  rarity = 0;
  /** The fields in which it counts, by ordinal. Null: all. */
  readonly #fields: ReadonlySet<number> | null;

  constructor(view: IndexView, list: ByteText, stored: PostingList, fields: ReadonlySet<number> | null) {
    super(view, list, stored);
    this.#fields = fields;
  }

  override matches(id: number): boolean {
    return this.candidate(id) === id && (this.#fields === null || this.positions().length > 0);
  }

  override score(scorer: Scorer): number {
    const payload = this.#payload();
    const length = payload.read();
    return scorer.ofWord(this.rarity, payload.read(), length);
  }

  /** Those of the document that has just matched. */
  lengthAndFrequency(): [number, number] {
    const payload = this.#payload();
    return [payload.read(), payload.read()];
  }

  override positions(): readonly number[] {
    const payload = this.#payload();
    const positions: number[] = [];
    payload.read();
    payload.read();
    for (let position = 0; payload.offset < this.reader.end;) {
      const field = payload.read();
      position += payload.read();
      if (this.#fields?.has(field) ?? true) positions.push(position);
    }
    this.view.reading.spend(20 * (this.reader.end - this.reader.start));
    return positions;
  }

  #payload(): VarintReader {
    const payload = new VarintReader(this.reader.bytes, this.reader.payloadStart);
    payload.read();
    return payload;
  }
}
