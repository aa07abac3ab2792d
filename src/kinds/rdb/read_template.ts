/**
 * Reads the hashes that Redis 8.10 stores as the values of a **template**, which is a list of fields that many hashes share.
 *
 *     template in a file     id | n | n fields
 *     template in a payload  0 | a listpack of fields, or: 1 | n | n fields
 *     listpack               the template's id, and then the values
 */

import type { KeyReading, KeyWrites } from './key_writes.ts';
import { listpackItems, nextItem } from './packed_lists.ts';
import { RdbError, type RdbInput, type Reading, TOO_LONG } from './rdb_input.ts';

type Template = readonly Buffer[];
/** Those that a file has defined so far, by their ids. */
export type Templates = Map<number, Template>;

const PACKED_FIELDS = 0;
const PLAIN_FIELDS = 1;
/** A template is held in memory as a whole. */
const FIELDS_MAX = 200_000;

export function* readTemplate(input: RdbInput, templates: Templates): Reading {
  templates.set(yield* input.length(), yield* readFields(input));
}

/** @param templates Null if the value holds its template. */
export function* readTemplateListpack(
  input: RdbInput,
  writes: KeyWrites,
  templates: Templates | null,
): KeyReading {
  const own = templates === null ? yield* readOwnTemplate(input) : null;
  const bytes = yield* input.string();
  if (bytes === TOO_LONG) return yield* writes.omitLongValue();
  const items = input.counted(listpackItems(bytes));
  const id = Number(String(nextItem(items)));
  for (const name of own ?? find(templates, id)) yield* writes.field(name, nextItem(items), null);
  if (items.next().done !== true) throw new RdbError('a hash has more values than its template has fields');
}

/** @param templates Null if the value holds its template. */
export function* readTemplateArray(
  input: RdbInput,
  writes: KeyWrites,
  templates: Templates | null,
): KeyReading {
  const template =
    templates === null ? yield* readOwnTemplate(input) : find(templates, yield* input.length());
  for (const name of template) yield* writes.field(name, yield* input.string(), null);
}

function* readOwnTemplate(input: RdbInput): Reading<Template> {
  const form = yield* input.length();
  if (form === PLAIN_FIELDS) return yield* readFields(input);
  if (form !== PACKED_FIELDS) throw new RdbError(`a hash's template has the unknown form ${form}`);
  const bytes = yield* input.string();
  if (bytes === TOO_LONG) throw new RdbError("a hash's template is too long");
  return [...input.counted(listpackItems(bytes))];
}

function* readFields(input: RdbInput): Reading<Template> {
  const fields: Buffer[] = [];
  const count = yield* input.length();
  if (count > FIELDS_MAX) throw new RdbError(`a hash's template has over ${FIELDS_MAX} fields`);
  for (let left = count; left > 0; left--) {
    const name = yield* input.string();
    // A view would keep its whole chunk of the input in memory.
    fields.push(name === TOO_LONG ? name : Buffer.from(name));
  }
  return fields;
}

function find(templates: Templates | null, id: number): Template {
  const template = templates?.get(id);
  if (template === undefined) throw new RdbError(`a hash refers to the unknown template ${id}`);
  return template;
}
