/** The JSON value of one key, opened for one `JSON.*` command. Nothing is written before `save`. */

import { strictUtf8, utf8 } from '../../codec/bytes.ts';
import { mixBytes } from '../../codec/checksum.ts';
import { crc32 } from '../../codec/crc32.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import { type LiveKeys, Refused, WrongType } from '../../kv/records/live_keys.ts';
import {
  DOCUMENT,
  decodeStored,
  type Head,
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
import { compact, DEPTH_MAX, scanJson } from './json_scan.ts';
import { COMPACT, type Json, openJson, printJson, StepCounter } from './json_tree.ts';
import { closeLazily, openLazily } from './lazy_containers.ts';
import { levelsOf, Place } from './query.ts';
import type { Query, Segment } from './query_parser.ts';
import { type Fault, RULES, type Rules } from './rules.ts';
import { LEVELS_MAX, LongContainer, textOf } from './spans.ts';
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
  readonly counter: StepCounter;
  readonly rules: Rules;

  constructor(value: Json, counter = new StepCounter(), rules = RULES) {
    this.rules = rules;
    this.root = new Place([value], 0, null);
    this.counter = counter;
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
    counter: StepCounter,
    rules: Rules,
  ): Work<Document | null> {
    const found = keys.findValue(key.bucket, key.key);
    if (found === null) return null;
    const parsed = parsedRootOf(found, counter);
    if (parsed !== null) return yield* Document.of(parsed, queries, below, counter, rules);
    const bytes = found.copy();
    const text = yield* checkedText(bytes);
    const root = maySplit(keys, found) ? yield* splitAndOffer(keys, key, bytes, text) : null;
    return yield* Document.#ofValid(root ?? text, queries, below, counter, rules);
  }

  /** @throws as `open` */
  static *of(
    contents: Contents,
    queries: readonly Query[],
    below: number,
    counter = new StepCounter(),
    rules = RULES,
  ): Work<Document> {
    const json = contents instanceof LongContainer ? contents : yield* checkedText(contents);
    return yield* Document.#ofValid(json, queries, below, counter, rules);
  }

  static *#ofValid(
    json: string | LongContainer,
    queries: readonly Query[],
    below: number,
    counter: StepCounter,
    rules: Rules,
  ): Work<Document> {
    counter.release();
    const levels = queries.reduce((most, { segments }) => Math.max(most, levelsOf(segments)), 0) + below;
    if (typeof json !== 'string' && counter.mayEstimate && Math.min(levels, LEVELS_MAX) <= json.stableLevels)
      return new Document(openLazily(json, levels, counter), counter, rules);
    const text = typeof json === 'string' ? yield* compact(json) : textOf(json);
    return new Document(yield* openJson(text, levels, counter), counter, rules);
  }

  select(segments: readonly Segment[]): Work<Place[]> {
    return new this.rules.Selection(this.root, this.counter).select(segments);
  }

  /** @throws Refused if it is longer than an answer may be. */
  *answer(value: Json, layout = COMPACT): Work<Result> {
    const text = yield* printJson(value, ANSWER_BYTES_MAX, this.counter, layout);
    const bytes = text === null ? null : utf8(text);
    if (bytes === null || bytes.length > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    return { type: 'value', value: bytes };
  }

  /** @throws Refused if it is longer than a value may be. */
  *encode(): Work<Uint8Array> {
    const text = yield* printJson(this.root.value, VALUE_BYTES_MAX, this.counter);
    const bytes = text === null ? null : utf8(text);
    if (bytes === null || bytes.length > VALUE_BYTES_MAX) throw new Refused(TOO_LONG);
    return bytes;
  }

  /** @throws as `encode` */
  *close(): Work<Contents> {
    return (yield* closeLazily(this.root.value, this.counter)) ?? (yield* this.encode());
  }

  *save(keys: LiveKeys, key: OfKey): Work<void> {
    putDocument(keys, key, yield* this.close(), this.rules.headAfter, this.counter.cost);
  }
}

/** Null unless this replica has the value parsed. */
export function parsedRootOf({ decoded, length }: StoredValue, counter: StepCounter): LongContainer | null {
  if (!(decoded instanceof DocumentRecord)) return null;
  counter.parsedBytes += length;
  return decoded.root;
}

export function maySplit({ cells }: LiveKeys, { length }: StoredValue): boolean {
  const isLong = length > TEXT_SPANS_MAX * SPAN_CHARACTERS.value;
  return isLong && length <= PARSED_BYTES_MAX && cells.byHandle?.hasResidentSet !== false;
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

/**
 * Splits a key's value into spans, and offers the store that form, unless the key has changed during a pause.
 * @param text Valid JSON, decoded from `bytes`.
 */
export function* splitAndOffer(
  keys: LiveKeys,
  { bucket, key }: OfKey,
  bytes: Uint8Array,
  text: string,
): Work<LongContainer | null> {
  const root = yield* splitJson(text, 0);
  if (root === null || !isWorthKeeping(root)) return root;
  const cells = keys.latest ?? keys.cells;
  const name = storeKey(bucket, key);
  const record = cells.peek(name);
  const now = record && decodeStored(record);
  if (now?.tag === PLAIN.tag && Buffer.compare(now.value, bytes) === 0)
    cells.keep?.(name, new DocumentRecord(keptHead(now).tag, now.revision, now.expiresAtMs, root));
  return root;
}

/** The head of a value that is marked as a document only if the one before it was. */
export function keptHead(found: StoredValue | null): Head {
  return isDocument(found) ? DOCUMENT : PLAIN;
}

/** The key keeps its expiry. @param cost What the command has cost. */
export function putDocument(
  keys: LiveKeys,
  { bucket, key }: OfKey,
  contents: Contents,
  headAfter: Rules['headAfter'],
  cost: number,
): void {
  const found = keys.find(bucket, key);
  const expiresAtMs = found?.expiresAtMs ?? NEVER;
  const head = headAfter(found);
  // The digest takes all bytes of a plain string.
  if (head === DOCUMENT) keys.cells.noteChange?.(mixBytes(checksumOf(contents), key));
  if (!(contents instanceof LongContainer)) {
    keys.put(bucket, key, contents, expiresAtMs, head);
    return;
  }
  const record = new DocumentRecord(head.tag, keys.revision, expiresAtMs, contents);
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
  return { text: yield* rules.spell(yield* compact(json), floats), depth: scan.depth };
}

/** @throws Refused */
export function checkDepth(depth: number): void {
  if (depth > DEPTH_MAX) throw new Refused(TOO_DEEP);
}

/** @param fault What is wrong, if RedisJSON blames the path for something else. */
export function noSuchPath(
  rules: Rules,
  query: Query,
  orIs?: string,
  fault: Fault = { in: 'path', query, orIs },
): Refused {
  return rules.refusal(`Path does not exist${orIs === undefined ? '' : ` or ${orIs}`}`, fault);
}

export function wrongPathType(rules: Rules, expected: string, found: Json): Refused {
  const message = `WRONGTYPE wrong type of path value - expected ${expected}`;
  return rules.refusal(message, { in: 'type', expected, found });
}
