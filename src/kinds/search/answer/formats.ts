/** How a reply shows the fields of a hit or a row: as strings, or with FORMAT EXPAND in the types of RESP3. */

import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { decodeString } from '../../../codec/json_tokens.ts';
import { finish } from '../../../kv/work.ts';
import { bulkReply, errorReply, type Reply, replyByProtocol } from '../../../protocol/reply.ts';
import { numberResult } from '../../json/command_parts.ts';
import { isObject, type Json, openJson, StepCounter, typeOfJson } from '../../json/json_tree.ts';
import { KEY_COLUMN, type Stage } from '../parse/pipeline.ts';
import { bytesIn, isList, listIn, textIn, type Value } from '../values.ts';

export interface Format {
  readonly name: 'STRING' | 'EXPAND';
  /** @param pairs Names and values, alternating. */
  fields(pairs: Value): Reply;
}

/** A reply is made without a pause. */
const EXPANDED_BYTES_MAX = 2 * 1024 * 1024;
const EXPANDED_VALUES_MAX = 65_536;
const [COMMA, BRACKET, BRACE] = utf8(',[{');

export const NEEDS_RESP3 = 'EXPAND format is only supported with RESP3';

export const STRINGS: Format = {
  name: 'STRING',
  fields: (pairs) => ({ type: 'map', items: listIn(pairs).map(replyOfValue) }),
};

/** A number is a string too. */
export function replyOfValue(value: Value): Reply {
  return isList(value)
    ? { type: 'array', items: value.map(replyOfValue) }
    : bulkReply(value === null ? null : bytesIn(value));
}

/**
 * @param rows The pairs of all hits or rows.
 * @param isJson Whether a column has what a path selects.
 */
export function expandedReply(
  rows: Iterable<Value>,
  isJson: (name: string) => boolean,
  replyIn: (format: Format) => Reply,
): Reply {
  const fields = (given: Value): Reply => {
    const pairs = listIn(given);
    const items = pairs.map((value, at) =>
      at % 2 === 1 && isJson(textIn(pairs[at - 1])) ? selected(value) : typed(value),
    );
    return { type: 'map', items };
  };
  const reply = fits(rows)
    ? replyIn({ name: 'EXPAND', fields })
    : errorReply(
        `FORMAT EXPAND answers at most ${EXPANDED_VALUES_MAX} values in ${EXPANDED_BYTES_MAX} bytes: ask for less, or for FORMAT STRING`,
      );
  return replyByProtocol((protocol) => (protocol === 2 ? errorReply(NEEDS_RESP3) : reply));
}

/** The columns that still have what a path selects when the stages end. */
export function jsonColumnsOf(stages: readonly Stage[], computed: readonly string[]): Set<string> {
  let names = new Set<string>();
  for (const stage of stages) {
    if (stage.is === 'group') names = new Set(stage.names.filter((name) => names.has(name)));
    else if (stage.is === 'load-all') names.add('$');
    else if (stage.is === 'load' && stage.source !== KEY_COLUMN && !computed.includes(stage.source))
      names.add(stage.name);
    else if ('name' in stage) names.delete(stage.name);
  }
  return names;
}

/** Each value of JSON follows a comma or a bracket. Those within strings count too. */
function fits(rows: Iterable<Value>): boolean {
  let [bytes, values] = [0, 0];
  for (const row of rows)
    for (const text of listIn(row)) {
      if (!(text instanceof Uint8Array)) continue;
      bytes += text.length;
      if (bytes > EXPANDED_BYTES_MAX) return false;
      for (let at = 0; at < text.length; at++)
        if (text[at] === COMMA || text[at] === BRACKET || text[at] === BRACE) values++;
    }
  return values <= EXPANDED_VALUES_MAX;
}

function typed(value: Value): Reply {
  if (isList(value)) return { type: 'array', items: value.map(typed) };
  return typeof value === 'number' ? { type: 'double', value } : bulkReply(value);
}

/** A sortable number comes from the index, and not as JSON. */
function selected(value: Value): Reply {
  if (typeof value === 'number') return { type: 'array', items: [replyOfJson(`${value}`)] };
  if (!(value instanceof Uint8Array) || value[0] !== BRACKET) return typed(value);
  return replyOfJson(finish(openJson(fromUtf8(value), Number.POSITIVE_INFINITY, new StepCounter())));
}

function replyOfJson(json: Json): Reply {
  if (typeof json !== 'string') {
    const items: Reply[] = [];
    for (const [name, item] of json.entries()) {
      if (typeof name === 'string') items.push(bulkReply(utf8(name)));
      items.push(replyOfJson(item));
    }
    return { type: isObject(json) ? 'map' : 'array', items };
  }
  const type = typeOfJson(json);
  if (type === 'boolean') return { type: 'boolean', value: json === 'true' };
  if (type === 'string' || type === 'null')
    return bulkReply(type === 'null' ? null : utf8(decodeString(json)));
  const number = numberResult(json);
  return number.type === 'integer' ? number : { type: 'double', value: Number(json) };
}
