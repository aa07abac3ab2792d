/** The filters of a query by labels, such as `room=(hall,attic)`. */

import { bytesOfText, byteTextOf } from '../../../codec/byte_text.ts';
import * as field from '../../../kv/requests/field_codecs.ts';
import type { Invalid } from '../../../protocol/arguments.ts';
import { refusal, type Words } from '../series/words.ts';

export interface Filter {
  /** `in` and `not-in` compare the label with the values. `present` and `absent` have none. */
  readonly type: 'in' | 'not-in' | 'present' | 'absent';
  readonly name: Uint8Array;
  readonly values: readonly Uint8Array[];
}

const TYPE = field.oneOf('in', 'not-in', 'present', 'absent');
const VALUES = field.list(field.bytes);
export const FILTER: field.Codec<Filter> = {
  encode: ({ type, name, values }) => [type, name, values],
  decode(raw) {
    const [type, name, values] = field.decodeList(raw);
    return { type: TYPE.decode(type), name: field.decodeBytes(name), values: VALUES.decode(values) };
  },
};

/** The first sign that a filter contains decides, and any of its characters separates the name from the value. */
const SIGNS = [
  { sign: '!=(', separator: /[!=(]+/, type: 'not-in', withoutValue: null },
  { sign: '!=', separator: /[!=]+/, type: 'not-in', withoutValue: 'present' },
  { sign: '=(', separator: /[=(]+/, type: 'in', withoutValue: null },
  { sign: '=', separator: /=+/, type: 'in', withoutValue: 'absent' },
] as const;

/** They are parsed and forwarded without a pause. */
const VALUES_MAX = 32_768;

export function parseFilters(words: Words): Filter[] | Invalid {
  const filters: Filter[] = [];
  let values = 0;
  for (const word of words) {
    const filter = parseFilter(byteTextOf(word));
    if (filter === null) return refusal('failed parsing labels');
    filters.push(filter);
    values += Math.max(1, filter.values.length);
    if (values > VALUES_MAX) return refusal(`the filters have more than ${VALUES_MAX} values`);
  }
  return filters.some(({ type }) => type === 'in') ? filters : refusal('please provide at least one matcher');
}

function parseFilter(text: string): Filter | null {
  const form = SIGNS.find(({ sign }) => text.includes(sign));
  const [name, value] = form === undefined ? [] : text.split(form.separator, 3).filter((part) => part !== '');
  if (form === undefined || name === undefined) return null;
  const filterOf = (type: Filter['type'], values: readonly string[]): Filter => ({
    type,
    name: bytesOfText(name),
    values: values.map((one) => bytesOfText(one)),
  });
  if (form.withoutValue !== null)
    return value === undefined ? filterOf(form.withoutValue, []) : filterOf(form.type, [value]);
  if (value === undefined || !value.endsWith(')')) return null;
  const values = value === ')' ? [] : value.slice(0, -1).split(',', VALUES_MAX + 1);
  return values.includes('') ? null : filterOf(form.type, values);
}
