/** The JSON value of one key, opened for one `JSON.*` command. Nothing is written before `save`. */

import { assert } from '../../base/assert.ts';
import { strictUtf8, utf8 } from '../../codec/bytes.ts';
import { mixBytes } from '../../codec/checksum.ts';
import { crc32 } from '../../codec/crc32.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import { type LiveKeys, Refused, WrongType } from '../../kv/records/live_keys.ts';
import {
  DOCUMENT,
  decodeStored,
  isDocument,
  NEVER,
  PLAIN,
  type StoredValue,
} from '../../kv/records/stored_value.ts';
import { answerTooLong } from '../../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX, type OfKey, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { DocumentRecord } from './document_record.ts';
import type { FloatType } from './floats.ts';
import { DEPTH_MAX } from './json_edit.ts';
import { compact, scanJson } from './json_scan.ts';
import { COMPACT, Effort, type Json, openJson, printJson, typeOfJson } from './json_tree.ts';
import { closeLazily, openLazily } from './lazy_containers.ts';
import { levelsOf, Place, Selection } from './query.ts';
import type { Query, Segment } from './query_parser.ts';
import type { Rules } from './rules.ts';
import { LEVELS_MAX, LongContainer, textOf } from './spans.ts';
import { respell } from './spelling.ts';
import { isWorthKeeping, PARSED_BYTES_MAX, SPAN_CHARACTERS, splitJson } from './split_json.ts';
import { TextSum } from './text_sum.ts';

export const WHOLE = Number.POSITIVE_INFINITY;
export const NO_DOCUMENT = "could not perform this operation on a key that doesn't exist";
export const TOO_LONG = `value would have more than ${VALUE_BYTES_MAX} bytes (max value bytes)`;
const TOO_DEEP = `a JSON value is nested at most ${DEPTH_MAX} deep (max JSON depth)`;

/** About what a change of two spans of tiny values costs. */
const CHEAP_COST = 512;
/** A document of up to this many spans stays text. Splitting it would gain little when it is hot, and cost more when it is cold. */
const TEXT_SPANS_MAX = 4;

/** A valid JSON argument of a command. */
export interface Operand {
  readonly text: string;
  readonly depth: number;
}

/** The value of a key, as text or parsed. */
export type Contents = Uint8Array | LongContainer;

export class Document {
  readonly root: Place;
  readonly effort: Effort;
  readonly rules: Rules;

  constructor(value: Json, rules: Rules = 'corrected', effort = new Effort()) {
    this.rules = rules;
    this.root = new Place([value], 0, null);
    this.effort = effort;
  }

  /**
   * Null if the key is missing.
   * @param below How many levels to open of the values that the queries select.
   * @throws WrongType unless the key holds a string that is JSON; Refused
   */
  static *open(
    keys: LiveKeys,
    key: OfKey,
    queries: readonly Query[],
    below: number,
    effort: Effort,
  ): Work<Document | null> {
    const found = keys.findValue(key.bucket, key.key);
    if (found === null) return null;
    const { decoded } = found;
    if (decoded instanceof DocumentRecord) {
      effort.parsedBytes += found.length;
      return yield* Document.of(decoded.root, queries, below, effort);
    }
    const bytes = found.copy();
    const text = yield* checkedText(bytes);
    const isLong = bytes.length > TEXT_SPANS_MAX * SPAN_CHARACTERS.value;
    const maySplit = isLong && mayStayParsed(found) && keys.cells.byHandle?.hasResidentSet !== false;
    const root = maySplit ? yield* splitJson(text, 0) : null;
    if (root !== null && isWorthKeeping(root)) offer(keys, key, bytes, root);
    return yield* Document.#ofValid(root ?? text, queries, below, effort);
  }

  /** @throws as `open` */
  static *of(
    contents: Contents,
    queries: readonly Query[],
    below: number,
    effort = new Effort(),
  ): Work<Document> {
    const json = contents instanceof LongContainer ? contents : yield* checkedText(contents);
    return yield* Document.#ofValid(json, queries, below, effort);
  }

  static *#ofValid(
    json: string | LongContainer,
    queries: readonly Query[],
    below: number,
    effort: Effort,
  ): Work<Document> {
    effort.release();
    const rules = queries[0]?.rules;
    const levels = queries.reduce((most, { segments }) => Math.max(most, levelsOf(segments)), 0) + below;
    if (typeof json !== 'string' && effort.mayEstimate && Math.min(levels, LEVELS_MAX) <= json.stableLevels)
      return new Document(openLazily(json, levels, effort), rules, effort);
    const text = typeof json === 'string' ? yield* compact(json) : textOf(json);
    return new Document(yield* openJson(text, levels, effort), rules, effort);
  }

  select(segments: readonly Segment[]): Work<Place[]> {
    return new Selection(this.root, this.effort, this.rules).select(segments);
  }

  /** @throws Refused if it is longer than an answer may be. */
  *answer(value: Json, layout = COMPACT): Work<Result> {
    const text = yield* printJson(value, ANSWER_BYTES_MAX, this.effort, layout);
    const bytes = text === null ? null : utf8(text);
    if (bytes === null || bytes.length > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    return { type: 'value', value: bytes };
  }

  /** @throws Refused if it is longer than a value may be. */
  *encode(): Work<Uint8Array> {
    const text = yield* printJson(this.root.value, VALUE_BYTES_MAX, this.effort);
    const bytes = text === null ? null : utf8(text);
    if (bytes === null || bytes.length > VALUE_BYTES_MAX) throw new Refused(TOO_LONG);
    return bytes;
  }

  /** @throws as `encode` */
  *close(): Work<Contents> {
    return (yield* closeLazily(this.root.value, this.effort)) ?? (yield* this.encode());
  }

  *save(keys: LiveKeys, key: OfKey): Work<void> {
    putDocument(keys, key, yield* this.close(), this.rules, this.effort.cost);
  }
}

/** Other strings stay bytes, since GET and the digest need all of those. */
export function mayStayParsed(found: StoredValue): boolean {
  return isDocument(found) && found.length <= PARSED_BYTES_MAX;
}

export function lengthOf(contents: Contents): number {
  return contents instanceof LongContainer ? contents.bytes : contents.length;
}

/** @throws WrongType, Refused */
function* checkedText(bytes: Uint8Array): Work<string> {
  const text = strictUtf8(bytes);
  const scan = text === null ? null : yield* scanJson(text, []);
  if (text === null || scan === null) throw new WrongType();
  checkDepth(scan.depth);
  return text;
}

/** Offers the store a parsed document, unless its key has changed during a pause. */
function offer(keys: LiveKeys, { bucket, key }: OfKey, bytes: Uint8Array, root: LongContainer): void {
  const cells = keys.latest ?? keys.cells;
  const name = storeKey(bucket, key);
  const record = cells.peek(name);
  const now = record && decodeStored(record);
  if (now !== null && isDocument(now) && Buffer.compare(now.value, bytes) === 0)
    cells.keep?.(name, new DocumentRecord(now.revision, now.expiresAtMs, root));
}

/**
 * The key keeps its expiry. The first rules mark no string as a document, but leave a mark in place.
 * @param cost What the command has cost.
 */
export function putDocument(
  keys: LiveKeys,
  { bucket, key }: OfKey,
  contents: Contents,
  rules: Rules,
  cost = 0,
): void {
  const found = keys.find(bucket, key);
  const expiresAtMs = found?.expiresAtMs ?? NEVER;
  const head = rules !== 'first' || isDocument(found) ? DOCUMENT : PLAIN;
  if (head === DOCUMENT) keys.cells.noteChange?.(mixBytes(checksumOf(contents), key));
  if (!(contents instanceof LongContainer)) {
    keys.put(bucket, key, contents, expiresAtMs, head);
    return;
  }
  assert(head === DOCUMENT, 'only a marked document stays parsed');
  const record = new DocumentRecord(keys.revision, expiresAtMs, contents);
  if (cost > CHEAP_COST + recordCost(key.length, contents.bytes)) {
    // A restart repeats every command since the last flush, so a dear one must fill the memtable.
    keys.put(bucket, key, utf8(textOf(contents)), expiresAtMs, head);
    keys.keep(bucket, key, record);
  } else {
    record.handle = found?.decoded?.handle ?? null;
    keys.putDecoded(bucket, key, record);
  }
}

/** The same for both forms of a document. */
function checksumOf(contents: Contents): number {
  if (contents instanceof LongContainer) return contents.checksum;
  return contents.length > PARSED_BYTES_MAX ? crc32(contents) : TextSum.ofBytes(contents).checksum;
}

/** @throws Refused */
export function* operandOf(json: string, rules: Rules, floats?: FloatType): Work<Operand> {
  const scan = yield* scanJson(json, []);
  if (scan === null) throw new Refused('invalid JSON value');
  checkDepth(scan.depth);
  const text = yield* compact(json);
  return {
    text: rules === 'redis' || floats !== undefined ? yield* respell(text, floats) : text,
    depth: scan.depth,
  };
}

/** @throws Refused */
export function checkDepth(depth: number): void {
  if (depth > DEPTH_MAX) throw new Refused(TOO_DEEP);
}

export function noSuchPath({ text, rules }: Query, orIs?: string): Refused {
  const path = rules === 'redis' ? 'Path' : `Path '${text.slice(0, 256)}'`;
  return new Refused(`${path} does not exist${orIs === undefined ? '' : ` or ${orIs}`}`);
}

export function wrongPathType(expected: string, found: Json, rules: Rules): Refused {
  const instead = rules === 'redis' ? '' : ` but found ${typeOfJson(found)}`;
  return new Refused(`WRONGTYPE wrong type of path value - expected ${expected}${instead}`);
}
