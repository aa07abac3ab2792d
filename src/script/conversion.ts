/** Converts between replies and Lua values, by Redis' rules. */

import { fromUtf8, utf8 } from '../codec/bytes.ts';
import type { Result } from '../kv/requests/result.ts';
import { decodeScriptError } from '../kv/requests/result_codec.ts';
import type { Work } from '../kv/work.ts';
import { formatDouble, formatSampleValue } from '../protocol/double_text.ts';
import { inResp3, itemsInScript, lengthOf, OK, type Reply } from '../protocol/reply.ts';
import { inForm } from '../protocol/script_forms.ts';
import type { RunningScript } from './running_script.ts';
import { bytesOf, LuaError, listOf, type Table, textOf, type Value } from './values.ts';

/** Nodes forward results in MessagePack, which allows 100 levels of nesting. Each list takes two, each map or set four. */
const ANSWER_DEPTH_MAX = 30;
/** A table with one of these fields is not a list. */
const TAGS = ['err', 'ok', 'double', 'big_number', 'verbatim_string', 'map', 'set'];
const ITEMS_PER_PAUSE = 256;
const NULL: Result = { type: 'value', value: null };
const OK_STATUS = tagged('ok', 'OK');

export function tagged(tag: string, value: Value): Table {
  return new Map<Value, Value>().set(tag, value);
}

/** The value that `redis.call` returns. After `redis.setresp(3)` it keeps the types of RESP3. */
export function valueOfReply(reply: Reply, script: RunningScript): Value {
  const isResp2 = script.protocol === 2;
  switch (reply.type) {
    case 'simple':
      return reply === OK ? OK_STATUS : tagged('ok', textOf(utf8(reply.text)));
    case 'error':
      return tagged('err', textOf(utf8(reply.text)));
    case 'integer':
      return Number(reply.value);
    case 'boolean':
      return isResp2 ? Number(reply.value) : reply.value;
    case 'double':
      if (isResp2 && reply.isSample === true) return tagged('ok', formatSampleValue(reply.value));
      return isResp2 ? formatDouble(reply.value) : tagged('double', reply.value);
    case 'big-number':
      return isResp2 ? reply.text : tagged('big_number', reply.text);
    case 'verbatim': {
      const text = textOf(typeof reply.text === 'string' ? utf8(reply.text) : reply.text);
      return isResp2
        ? text
        : tagged('verbatim_string', tagged('string', text).set('format', reply.format ?? 'txt'));
    }
    case 'by-protocol':
      return valueOfReply(reply[isResp2 ? 2 : 3], script);
    case 'bulk':
    case 'pushes':
    case 'list-head':
    case 'no-array':
      if (reply.type === 'bulk' && reply.value !== null) return textOf(reply.value);
      return isResp2 ? false : null;
    default: {
      script.budget.spend(lengthOf(reply));
      const shown = isResp2 ? { type: 'array', items: itemsInScript(reply) } : inResp3(reply);
      const items = shown.items.map((item) => valueOfReply(item, script));
      if (shown.type === 'array') return listOf(items);
      if (shown.type === 'set') return tagged('set', new Map(items.map((item) => [item, true])));
      const map: Table = new Map();
      for (let at = 0; at < items.length; at += 2) map.set(items[at], items[at + 1]);
      return tagged('map', map);
    }
  }
}

/** The result of a script. A number loses its fraction, and a list ends at its first nil. @throws LuaError */
export function resultOfValue(value: Value, protocol: 2 | 3 = 2, depth = 0): Result {
  if (typeof value === 'string') return { type: 'value', value: bytesOf(value) };
  if (typeof value === 'boolean' && protocol === 3) return { type: 'flag', value };
  if (value === true) return { type: 'count', count: 1 };
  if (typeof value === 'number')
    return { type: 'integer', value: Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n) };
  if (!(value instanceof Map)) return NULL;
  if (depth < ANSWER_DEPTH_MAX && isPlainList(value)) return resultOfList(value, protocol, depth);
  const [error, status, double] = [value.get('err'), value.get('ok'), value.get('double')];
  if (typeof error === 'string') return decodeScriptError(fromUtf8(bytesOf(error)));
  if (typeof status === 'string') return { type: 'word', word: fromUtf8(bytesOf(status)) };
  if (typeof double === 'number') return { type: 'double', value: double };
  if (depth >= ANSWER_DEPTH_MAX)
    throw new LuaError(`the answer is nested more than ${ANSWER_DEPTH_MAX} deep`);
  return resultOfTable(value, protocol, depth);
}

/** Like `resultOfValue`, with pauses in long lists. @throws LuaError */
export function* resultInSlices(table: Table, protocol: 2 | 3, depth = 0): Work<Result> {
  if (depth >= ANSWER_DEPTH_MAX || !isPlainList(table)) return resultOfValue(table, protocol, depth);
  const items: Result[] = [];
  for (let item = table.get(1); item !== undefined; item = table.get(items.length + 1)) {
    items.push(
      item instanceof Map ? yield* resultInSlices(item, protocol, depth + 1) : resultOfValue(item, protocol),
    );
    if (items.length % ITEMS_PER_PAUSE === 0) yield ITEMS_PER_PAUSE;
  }
  return { type: 'list', items };
}

function isPlainList(table: Table): boolean {
  for (const tag of TAGS) if (table.has(tag)) return false;
  return true;
}

function resultOfList(table: Table, protocol: 2 | 3, depth: number): Result {
  const items: Result[] = [];
  for (let item = table.get(1); item !== undefined; item = table.get(items.length + 1))
    items.push(resultOfValue(item, protocol, depth + 1));
  return { type: 'list', items };
}

function resultOfTable(table: Table, protocol: 2 | 3, depth: number): Result {
  const list = (values: Value[]): Result => ({
    type: 'list',
    items: values.map((value) => resultOfValue(value, protocol, depth + 2)),
  });
  const [digits, verbatim, map, set] = ['big_number', 'verbatim_string', 'map', 'set'].map((tag) =>
    table.get(tag),
  );
  if (typeof digits === 'string')
    return inForm(['big-number'], resultOfValue(digits.replace(/[\r\n]/g, ' ')));
  if (verbatim instanceof Map) {
    const [format, text] = [verbatim.get('format'), verbatim.get('string')];
    if (typeof format === 'string' && typeof text === 'string')
      return inForm(
        [
          'verbatim',
          format
            .replace(/[^ -~]/g, ' ')
            .padEnd(3)
            .slice(0, 3),
        ],
        resultOfValue(text),
      );
  }
  if (map instanceof Map) return inForm(['map'], list([...map].flat()));
  if (set instanceof Map) return inForm(['set'], list([...set.keys()]));
  return resultOfList(table, protocol, depth);
}
