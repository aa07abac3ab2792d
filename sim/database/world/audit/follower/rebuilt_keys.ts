/**
 * Keys that are built from the change stream's events alone, as its manual describes them. It shares no code with the product. What an
 * event says was there before must be what the earlier events have left, so a missing event shows at the key's next one.
 */

import type { KeyEvent } from '../../../../../src/changes/stream/event.ts';
import type { MemberChange, MemberFields } from '../../../../../src/protocol/kind_changes.ts';
import { describe, type Reply, textOf } from '../../../model/reply.ts';

/** A part's fields, with bytes as text. */
export type Row = Readonly<Record<string, Reply>>;

export interface RebuiltKey {
  readonly type: string;
  expiresAtMs: number | null;
  /** That of a string or JSON document, the array of a filter or sketch, or the nodes of a digest. */
  value: string;
  readonly elements: Reply[];
  /** All other parts, by `rowName`. */
  readonly rows: Map<string, Row>;
  /** Its last event has announced another piece. */
  isContinued: boolean;
}

/** These fields tell a part from the others of its sort. */
const NAMING_FIELDS = [
  'field',
  'member',
  'name',
  'text',
  'group',
  'id',
  'producer',
  'idempotency_id',
  'place',
  'time',
];
/** These only help to apply a change. */
const HINTS = ['trimmed', 'entry'];
const COUNTERS = 'counters';
/** A correction of the clocks moves these times, and gives no event for them. */
export const STREAM_TIMES = ['seen_at_ms', 'active_at_ms', 'delivered_at_ms'];

export class WrongEvent extends Error {}

export function rowName(part: string, row: Row): string {
  const names = part === 'consumer' ? ['group', 'consumer'] : NAMING_FIELDS;
  return [part, ...names.filter((name) => name in row).map((name) => JSON.stringify(row[name]))].join(' ');
}

export class RebuiltKeys {
  /** By bucket and key. */
  readonly keys = new Map<string, RebuiltKey>();

  /** @throws WrongEvent */
  apply(event: KeyEvent): void {
    const { op, type, before, after, members, expiresBeforeMs, expiresAtMs, continues } = event;
    const name = `${event.bucket} ${textOf(event.key)}`;
    const old = this.keys.get(name);
    const isNew = op === 'snapshot' || op === 'create';
    if (old?.isContinued === true) expectSame('the op of a further piece', op, 'update');
    // After a switch, a collection replaces the key whatever it was.
    else if (event.cause !== 'switch' || op !== 'create')
      expectSame('the expiry before', expiresBeforeMs, old?.expiresAtMs ?? null);
    if (op === 'snapshot' || !isNew)
      expectSame('the type', op === 'snapshot' ? null : type, old?.type ?? null);
    if (before !== null) expectSame('the value before', textOf(before), old?.value ?? null);
    const key: RebuiltKey = (!isNew && old) || {
      type,
      expiresAtMs,
      value: '',
      elements: [],
      rows: new Map(),
      isContinued: false,
    };
    Object.assign(key, { expiresAtMs, isContinued: continues }, after && { value: textOf(after) });
    // A deletion lists the members that were there.
    if (op !== 'delete' || type !== 'string') for (const change of members) applyChange(key, change);
    if (op === 'delete') this.keys.delete(name);
    else this.keys.set(name, key);
  }
}

function applyChange(key: RebuiltKey, change: MemberChange): void {
  const [before, after] = [change.before, change.after].map((fields) => fields && rowOf(fields));
  const row = after ?? before;
  if (row === null) throw new WrongEvent(`a ${change.part} is neither there before nor after`);
  if (key.type === 'list') changeList(key.elements, Number(row.index), before, after);
  else if (key.type === 'string') key.value = changedString(key.value, change.part, before, row);
  else if (change.part === 'bytes') key.value = changedArray(key.value, before, after);
  else if (key.type === 'TDIS-TYPE') changeDigest(key, change.part, after);
  else if (change.part === 'links') changeRow(key.rows, 'links', 'links', closed(before), closed(after));
  else changeRow(key.rows, change.part, rowName(change.part, row), before, after);
  if (key.type === 'TSDB-TYPE') applyRetention(key.rows);
}

function changeList(elements: Reply[], index: number, before: Row | null, after: Row | null): void {
  const end = (after ?? before)?.end;
  const last = elements.length - Number(before !== null);
  if (index > last) throw new WrongEvent(`a list of ${elements.length} has no index ${index}`);
  if (end !== undefined) expectSame(`the index of the ${end} end`, index, end === 'left' ? 0 : last);
  if (before !== null) expectSame(`the element ${index} before`, before.element, elements[index]);
  if (after?.next !== undefined)
    expectSame(`the element after ${index}`, after.next, elements[index] ?? null);
  elements.splice(index, Number(before !== null), ...(after === null ? [] : [after.element]));
}

function changedString(value: string, part: string, before: Row | null, after: Row): string {
  if (part === 'length') {
    expectSame('the length before', before?.length ?? 0, value.length);
    return value.slice(0, Number(after.length)).padEnd(Number(after.length), '\0');
  }
  const [from, to] = [Number(after.offset), Number(after.offset) + `${after.value}`.length];
  if (before !== null) expectSame(`the bytes at ${from} before`, before.value, value.slice(from, to));
  return value.slice(0, from) + after.value + value.slice(to);
}

/** An array is zeros where nothing has been set. The result does not end with any. */
function changedArray(value: string, before: Row | null, after: Row | null): string {
  const row = after ?? before;
  const [from, to] = [Number(row?.offset), Number(row?.offset) + `${row?.value}`.length];
  const [padded, zeros] = [value.padEnd(to, '\0'), '\0'.repeat(to - from)];
  expectSame(`the bytes at ${from} before`, before?.value ?? zeros, padded.slice(from, to));
  return withoutLastZeros(padded.slice(0, from) + (after?.value ?? zeros) + padded.slice(to));
}

export function withoutLastZeros(bytes: string): string {
  let end = bytes.length;
  while (bytes[end - 1] === '\0') end--;
  return bytes.slice(0, end);
}

/** A node is a mean and a weight. */
function changeDigest(key: RebuiltKey, part: string, after: Row | null): void {
  if (after === null) return;
  if (part === 'observation')
    key.value += textOf(new Uint8Array(Float64Array.of(Number(after.value), 1).buffer));
  else {
    key.value = `${after.centroids}${after.buffer}`;
    key.rows.set(part, { compression: after.compression });
  }
}

/** The last of a rule's five words is its open bucket, whose changes give no event. */
function closed(links: Row | null): Row | null {
  return links && { ...links, rules: (links.rules as Reply[]).filter((_word, at) => at % 5 < 4) };
}

/** The samples that retention ends give no event. */
function applyRetention(rows: Map<string, Row>): void {
  const retentionMs = Number(rows.get('settings')?.retention_ms ?? 0);
  if (retentionMs === 0) return;
  const lastMs = Math.max(...Array.from(rows.values(), ({ time }) => Number(time ?? 0)));
  const horizonMs = Number(rows.get('horizon')?.from ?? lastMs - retentionMs);
  for (const [name, { time }] of rows) if (Number(time) < horizonMs) rows.delete(name);
}

function changeRow(
  rows: Map<string, Row>,
  part: string,
  name: string,
  before: Row | null,
  after: Row | null,
): void {
  // The counters before are those before the command, and its entries have moved them since.
  if (part !== COUNTERS) expectSame(`${name} before`, timeless(before), timeless(rows.get(name) ?? null));
  if (after !== null) rows.set(name, after);
  else rows.delete(name);
  const counters = rows.get(COUNTERS);
  if (part === 'entry' && after !== null && counters !== undefined)
    rows.set(COUNTERS, { ...counters, last_id: after.id, entries_added: Number(counters.entries_added) + 1 });
  if (part === 'group' && after === null)
    for (const [other, { group }] of rows) if (group === before?.group) rows.delete(other);
}

function rowOf(fields: MemberFields): Row {
  const plain = (field: MemberFields[string]): Reply => {
    if (field instanceof Uint8Array) return textOf(field);
    if (field instanceof Float32Array) return Array.from(field, String);
    return typeof field === 'object' ? field.map(textOf) : field;
  };
  const entries = Object.entries(fields).filter(([name]) => !HINTS.includes(name));
  return Object.fromEntries(entries.map(([name, field]) => [name, plain(field)]));
}

function timeless(row: Row | null): Reply {
  return row && Object.entries(row).filter(([name]) => !STREAM_TIMES.includes(name));
}

function expectSame(what: string, told: Reply, rebuilt: Reply): void {
  if (JSON.stringify(told) !== JSON.stringify(rebuilt))
    throw new WrongEvent(
      `it tells ${what} as ${describe(told)}, but the earlier events give ${describe(rebuilt)}`,
    );
}
