/** The JSON value of one key, opened for one `JSON.*` command. Nothing is written before `save`. */

import { strictUtf8, utf8 } from '../../codec/bytes.ts';
import { type LiveKeys, Refused, WrongType } from '../../kv/records/live_keys.ts';
import { DOCUMENT, isDocument, NEVER, PLAIN } from '../../kv/records/stored_value.ts';
import { answerTooLong } from '../../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX, type OfKey, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import type { FloatType } from './floats.ts';
import { DEPTH_MAX } from './json_edit.ts';
import { compact, scanJson } from './json_scan.ts';
import { COMPACT, Effort, type Json, openJson, printJson, typeOfJson } from './json_tree.ts';
import { levelsOf, Place, Selection } from './query.ts';
import type { Query, Segment } from './query_parser.ts';
import type { Rules } from './rules.ts';
import { respell } from './spelling.ts';

export const WHOLE = Number.POSITIVE_INFINITY;
export const NO_DOCUMENT = "could not perform this operation on a key that doesn't exist";
export const TOO_LONG = `value would have more than ${VALUE_BYTES_MAX} bytes (max value bytes)`;
const TOO_DEEP = `a JSON value is nested at most ${DEPTH_MAX} deep (max JSON depth)`;

/** A valid JSON argument of a command. */
export interface Operand {
  readonly text: string;
  readonly depth: number;
}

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
   * @param effort That of the command, if it has opened other documents before.
   * @throws WrongType unless the key holds a string that is JSON; Refused
   */
  static *open(
    keys: LiveKeys,
    key: OfKey,
    queries: readonly Query[],
    below: number,
    effort = new Effort(),
  ): Work<Document | null> {
    const found = keys.findValue(key.bucket, key.key);
    return found && (yield* Document.of(found.copy(), queries, below, effort));
  }

  /** @throws as `open` */
  static *of(
    bytes: Uint8Array,
    queries: readonly Query[],
    below: number,
    effort = new Effort(),
  ): Work<Document> {
    effort.release();
    const text = strictUtf8(bytes);
    const scan = text === null ? null : yield* scanJson(text, []);
    if (text === null || scan === null) throw new WrongType();
    checkDepth(scan.depth);
    const levels = queries.reduce((most, { segments }) => Math.max(most, levelsOf(segments)), 0) + below;
    return new Document(yield* openJson(yield* compact(text), levels, effort), queries[0]?.rules, effort);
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

  *save(keys: LiveKeys, key: OfKey): Work<void> {
    putDocument(keys, key, yield* this.encode(), this.rules);
  }
}

/** The key keeps its expiry. The first rules mark no string as a document, but leave a mark in place. */
export function putDocument(keys: LiveKeys, { bucket, key }: OfKey, bytes: Uint8Array, rules: Rules): void {
  const found = keys.find(bucket, key);
  keys.put(
    bucket,
    key,
    bytes,
    found?.expiresAtMs ?? NEVER,
    rules !== 'first' || isDocument(found) ? DOCUMENT : PLAIN,
  );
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
