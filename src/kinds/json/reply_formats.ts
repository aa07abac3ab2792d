/** The option FORMAT of JSON.GET and JSON.ARRPOP, which answers with RESP3's own types instead of JSON text. */

import { utf8 } from '../../codec/bytes.ts';
import { decodeString } from '../../codec/json_tokens.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import { NO_VALUE } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { type Invalid, invalid } from '../../protocol/arguments.ts';
import { AnswerList, valueResult } from '../collection/answer_list.ts';
import { numberResult } from './command_parts.ts';
import type { Document } from './document.ts';
import { COMPACT, isObject, type Json, typeOfJson } from './json_tree.ts';

/** EXPAND1 leaves strings, arrays and objects as JSON text. */
const FORMATS = ['EXPAND1', 'EXPAND'] as const;
export interface WithFormat {
  readonly format?: (typeof FORMATS)[number];
}

export const FORMAT_FIELD = { format: field.optional(field.oneOf(...FORMATS)) };
/** Nodes forward results in MessagePack, which allows 100 levels. Each list takes two. */
const REPLY_DEPTH_MAX = 40;

/** @param plain The command's name for its default. */
export function parseFormat(word: string, plain: 'STRING' | 'STRINGS'): WithFormat | Invalid {
  const format = FORMATS.find((name) => name === word.toUpperCase());
  if (format !== undefined) return { format };
  return word.toUpperCase() === plain ? {} : invalid('wrong reply format');
}

/** @throws Refused */
export function checkReplyDepth(depth: number): void {
  if (depth === REPLY_DEPTH_MAX) throw new Refused(`the answer is nested more than ${REPLY_DEPTH_MAX} deep`);
}

/** @param value Opened whole. */
export function* expanded(
  value: Json,
  document: Document,
  format: WithFormat['format'],
  layout = COMPACT,
  depth = 1,
): Work<Result> {
  const { counter } = document;
  counter.spend(8 + depth);
  if (typeof value === 'string') counter.spendOnText(value);
  if (counter.isDue) yield counter.take();
  const type = typeOfJson(value);
  if (type === 'null') return NO_VALUE;
  if (type === 'boolean') return { type: 'flag', value: value === 'true' };
  if (type === 'integer' || type === 'number') return numberResult(value as string);
  if (format === 'EXPAND1') return yield* document.answer(value, layout);
  if (typeof value === 'string') return valueResult(utf8(decodeString(value)));
  checkReplyDepth(depth);
  const answer = new AnswerList();
  for (const [name, item] of value.entries()) {
    if (typeof name === 'string') answer.add(utf8(name));
    answer.add(yield* expanded(item, document, format, layout, depth + 1));
  }
  return { type: isObject(value) ? 'map' : 'list', items: answer.items };
}
