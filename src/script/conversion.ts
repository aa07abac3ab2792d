/** Converts between replies and Lua values, by Redis' rules for RESP2. */

import { fromUtf8, utf8 } from '../codec/bytes.ts';
import type { Result } from '../kv/result.ts';
import { decodeScriptError } from '../kv/result_codec.ts';
import { itemsInResp2, type Reply } from '../protocol/reply.ts';
import { bytesOf, LuaError, listOf, type Table, textOf, type Value } from './values.ts';

/** Nodes forward results in MessagePack, which allows 100 levels of nesting. Each list takes two. */
const ANSWER_DEPTH_MAX = 30;

export function tagged(tag: 'ok' | 'err', text: string): Table {
  return new Map([[tag, text]]);
}

export function valueOfReply(reply: Reply): Value {
  switch (reply.type) {
    case 'simple':
    case 'error':
      return tagged(reply.type === 'error' ? 'err' : 'ok', textOf(utf8(reply.text)));
    case 'integer':
    case 'boolean':
      return Number(reply.value);
    case 'double':
      return String(reply.value);
    case 'bulk':
      return reply.value === null ? false : textOf(reply.value);
    case 'verbatim':
      return textOf(utf8(reply.text));
    case 'no-array':
      return false;
    default:
      return listOf(itemsInResp2(reply).map(valueOfReply));
  }
}

/** A number loses its fraction, and a list ends at its first nil. @throws LuaError */
export function resultOfValue(value: Value, depth = 0): Result {
  if (typeof value === 'string') return { type: 'value', value: bytesOf(value) };
  if (value === true) return { type: 'count', count: 1 };
  if (typeof value === 'number')
    return { type: 'integer', value: Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n) };
  if (!(value instanceof Map)) return { type: 'value', value: null };
  const [error, status] = [value.get('err'), value.get('ok')];
  if (typeof error === 'string') return decodeScriptError(fromUtf8(bytesOf(error)));
  if (typeof status === 'string') return { type: 'word', word: fromUtf8(bytesOf(status)) };
  if (depth >= ANSWER_DEPTH_MAX)
    throw new LuaError(`the answer is nested more than ${ANSWER_DEPTH_MAX} deep`);
  // `script_cursors.ts` relies on this check: it uses a map result to carry cursors.
  if (['double', 'map', 'set', 'big_number', 'verbatim_string'].some((tag) => value.has(tag)))
    throw new LuaError('scripts answer in the types of RESP2 only');
  const items: Result[] = [];
  while (value.has(items.length + 1))
    items.push(resultOfValue(value.get(items.length + 1) ?? null, depth + 1));
  return { type: 'list', items };
}
