/**
 * Export, import and changes of a value that is a **head** (its collection's `extra`) and an array of bytes
 * (`chunk_array.ts`). Redis has no commands that set these parts of an existing value, so each such type gets four of ours.
 *
 *     {"key":"c","count_min":"head","head_base64":"..."}
 *     {"key":"c","count_min":"bytes","offset":4100,"value_base64":"AQ=="}
 */

import { size } from '../../base/sizes.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { slabBytes } from '../../codec/slab.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, checkValue, integerIn, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask } from '../../protocol/command.ts';
import { type Definition, define, oneKey, readsKey, writesKey } from '../../protocol/definition.ts';
import {
  type Comparison,
  type KindChanges,
  lastOf,
  type MemberChanges,
  wordOf,
} from '../../protocol/kind_changes.ts';
import { bulkBytesOf, type Exporting, integerOf, itemsOf } from '../../protocol/kind_exchange.ts';
import { countResult, listResult, valueResult } from './answer_list.ts';
import { ARRAY_CHUNK_BYTES, CHUNK_MARK } from './chunk.ts';
import { ARRAY_BYTES_MAX, type Run } from './chunk_array.ts';
import { extraOf, readHead } from './collection_head.ts';
import { bytesOfReply, type CollectionFormat, collectionExchange, type MakeRecord } from './exchange.ts';
import { LAYOUTS, StoredCollection } from './stored_collection.ts';
import { TreeComparison } from './tree_changes.ts';
import { recordNumberOf } from './tree_records.ts';

type Marker = 'bloom' | 'cuckoo' | 'count_min' | 'top_k';
export type ArrayPart = 'head' | 'bytes';

declare module '../../kv/requests/request.ts' {
  interface PointWrites
    extends Record<`${Marker}-set-head`, OfKey & { readonly head: Uint8Array }>,
      Record<`${Marker}-set-bytes`, OfKey & Run> {}
  interface PointReads
    extends Record<`${Marker}-get-head`, OfKey>,
      Record<`${Marker}-get-bytes`, OfKey & { readonly offset: number }> {}
}

export interface ArrayType {
  readonly name: keyof typeof LAYOUTS;
  /** What its commands have before the dot. */
  readonly prefix: string;
  readonly category: string;
  /** Marks its export records, and begins the names of its requests. */
  readonly marker: Marker;
  /** The length of the array, at most `ARRAY_BYTES_MAX`. Null if the bytes, which a client may have given, are no head. */
  lengthOf(head: Uint8Array): number | null;
  /** Ascending offsets that no export record crosses. */
  cutsOf?(head: Uint8Array): readonly number[];
}

/** No export record crosses a multiple of this, so equal arrays have equal records. */
export const RECORD_BYTES = 4096;
const PAGE_RECORDS = size('array-page-records', 64, 1);
const CHUNK_COST = 2;
export const OK: Result = { type: 'ok' };

export function arrayTransfer(type: ArrayType) {
  const format = formatOf(type);
  return {
    definitions: definitionsOf(type),
    format,
    exchange: collectionExchange(format),
    changes: changesOf(type),
  };
}

function definitionsOf(type: ArrayType): Definition[] {
  const { name, prefix, category, marker } = type;
  const [reads, writes] = [readsKey('sketches', category), writesKey('sketches', category)];
  return [
    define(`${marker}-get-head`, {
      commands: {
        [`${prefix}.GETHEAD`]: {
          ...reads,
          help: ['key', 'The parameters and counters in their stored form, for an export'],
          args: [1, 1],
          parse: oneKey((key, bucket) => ({ type: `${marker}-get-head`, bucket, key })),
        },
      },
      is: 'point-read',
      fields: field.ofKey,
      run: (keys: LiveKeys, read: OfKey) =>
        valueResult(StoredCollection.find(keys, read, LAYOUTS[name])?.extra.slice() ?? null),
    }),
    define(`${marker}-set-head`, {
      commands: {
        [`${prefix}.SETHEAD`]: {
          ...writes,
          help: ['key head', `Creates or changes a value with an answer of ${prefix}.GETHEAD`],
          args: [2, 2],
          parse: ([key, head], context) =>
            checkKeys([key], context) ??
            checkValue(head, context) ??
            ask({ type: `${marker}-set-head`, bucket: context.bucket, key, head }),
        },
      },
      is: 'point-write',
      fields: { ...field.ofKey, head: field.bytes },
      run: (keys: LiveKeys, write: OfKey & { head: Uint8Array }) =>
        setHead(type, StoredCollection.open(keys, write, LAYOUTS[name]), write.head),
    }),
    define(`${marker}-get-bytes`, {
      commands: {
        [`${prefix}.GETBYTES`]: {
          ...reads,
          help: ['key offset', 'The next parts of the contents that are not zeros, each after its offset'],
          args: [2, 2],
          parse([key, given], context) {
            const offset = integerIn(given, 0, ARRAY_BYTES_MAX);
            if (offset === null) return NOT_AN_INTEGER;
            const request = { type: `${marker}-get-bytes`, bucket: context.bucket, key, offset } as const;
            return checkKeys([key], context) ?? ask(request);
          },
        },
      },
      is: 'point-read',
      fields: { ...field.ofKey, offset: field.number },
      answersValues: true,
      run: (keys: LiveKeys, read: OfKey & { offset: number }) =>
        pageOf(type, StoredCollection.open(keys, read, LAYOUTS[name]), read.offset),
    }),
    define(`${marker}-set-bytes`, {
      commands: {
        [`${prefix}.SETBYTES`]: {
          ...writes,
          help: ['key offset bytes', 'Replaces a part of the contents'],
          args: [3, 3],
          parse([key, given, bytes], context) {
            const offset = integerIn(given, 0, ARRAY_BYTES_MAX);
            if (offset === null) return NOT_AN_INTEGER;
            return (
              checkKeys([key], context) ??
              checkValue(bytes, context) ??
              ask({ type: `${marker}-set-bytes`, bucket: context.bucket, key, offset, bytes })
            );
          },
        },
      },
      is: 'point-write',
      fields: { ...field.ofKey, offset: field.number, bytes: field.bytes },
      run(keys: LiveKeys, write: OfKey & Run) {
        const stored = StoredCollection.find(keys, write, LAYOUTS[name]);
        if (stored === null) throw new Refused('no such key');
        if (write.offset + write.bytes.length > (type.lengthOf(stored.extra) ?? 0))
          throw new Refused('the bytes pass the end of the value');
        return setBytes(stored, write);
      },
    }),
  ];
}

/** Saves the value with that head, and without the bytes after its end. @throws Refused if it is no head of the type. */
export function* setHead(type: ArrayType, stored: StoredCollection, head: Uint8Array): Work<Result> {
  const length = type.lengthOf(head);
  if (length === null) throw new Refused(`the bytes are no head of a ${type.name}`);
  yield* stored.openArray().clear(length, type.lengthOf(stored.extra) ?? 0);
  stored.extra = extraOf(head, 0, head.length);
  yield* stored.save();
  return OK;
}

/** Saves the value with those bytes, which must lie within its length. */
export function* setBytes(stored: StoredCollection, { offset, bytes }: Run): Work<Result> {
  if (yield* stored.openArray().write(offset, bytes)) yield* stored.save();
  return OK;
}

function* pageOf(type: ArrayType, stored: StoredCollection, from: number): Work<Result> {
  const records: Run[][] = [];
  let end = 0;
  for (const run of stored.openArray().runs(from, type.lengthOf(stored.extra) ?? 0)) {
    if (typeof run === 'number') yield run;
    else if (run.offset < end) records[records.length - 1].push(run);
    else if (records.length === PAGE_RECORDS.value) break;
    else {
      records.push([run]);
      end = RECORD_BYTES * (Math.floor(run.offset / RECORD_BYTES) + 1);
    }
  }
  const runs = records.flatMap((parts) => [...recordRuns(parts[0].offset, joined(parts))]);
  return listResult(runs.flatMap(({ offset, bytes }) => [countResult(offset), valueResult(bytes)]));
}

/** The bytes from the first run to the last, with zeros between them. */
function joined(runs: readonly Run[]): Uint8Array {
  const [first, last] = [runs[0], runs[runs.length - 1]];
  const whole = new Uint8Array(last.offset + last.bytes.length - first.offset);
  for (const { offset, bytes } of runs) whole.set(bytes, offset - first.offset);
  return whole;
}

/** Cuts bytes of an array into the parts of their export records, each without the zeros at its ends. */
export function* recordRuns(offset: number, bytes: Uint8Array, cuts: readonly number[] = []): Generator<Run> {
  for (let start = 0; start < bytes.length;) {
    const place = offset + start;
    const cut = cuts.find((one) => one > place) ?? Number.POSITIVE_INFINITY;
    const end = Math.min(bytes.length, cut - offset, start + RECORD_BYTES - (place % RECORD_BYTES));
    let [from, to] = [start, end];
    while (from < to && bytes[from] === 0) from++;
    while (from < to && bytes[to - 1] === 0) to--;
    if (from < to) yield { offset: offset + from, bytes: bytes.subarray(from, to) };
    start = end;
  }
}

function formatOf(type: ArrayType): CollectionFormat<ArrayPart> {
  const { prefix, marker } = type;
  return {
    marker,
    sizeVerb: `${prefix}.GETHEAD`,
    parts: {
      head: (key, { word }) => [`${prefix}.SETHEAD`, key, word('head')],
      bytes: (key, { word }) => [`${prefix}.SETBYTES`, key, word('offset'), word('value')],
    },
    *exportMembers(key, record) {
      const head = bulkBytesOf((yield { ask: [[`${prefix}.GETHEAD`, key]] })[0]);
      if (head === null) return;
      yield { records: [record('head', { head })] };
      for (let at = 0; ;) {
        const items = itemsOf((yield { ask: [[`${prefix}.GETBYTES`, key, String(at)]] })[0]);
        if (items.length === 0) return;
        for (let item = 0; item < items.length; item += 2) {
          const run = { offset: integerOf(items[item]), bytes: bytesOfReply(items[item + 1]) };
          yield* exportRun(type, head, run, record);
          at = run.offset + run.bytes.length;
        }
      }
    },
  };
}

/** It leaves out what lies after the end that `head` gives, since the value may have grown while it was read. */
export function* exportRun(
  type: ArrayType,
  head: Uint8Array,
  { offset, bytes }: Run,
  record: MakeRecord<ArrayPart>,
): Exporting {
  const kept = bytes.subarray(0, Math.max(0, (type.lengthOf(head) ?? 0) - offset));
  const runs = [...recordRuns(offset, kept, type.cutsOf?.(head))];
  yield { records: runs.map((run) => record('bytes', { offset: run.offset, value: run.bytes })) };
}

/** The changes are the `head`, and the `bytes` that differ in each chunk. */
function changesOf({ name, prefix, lengthOf }: ArrayType): KindChanges {
  return {
    *compare(comparison) {
      const [before, after] = [comparison.before, comparison.after].map(
        (version) => version && { head: readHead(version.found, LAYOUTS[name].trees).extra.slice() },
      );
      const heads =
        before && after && equalBytes(before.head, after.head) ? [] : [{ part: 'head', before, after }];
      // Bytes are set only within the length that the head gives.
      const shrinks = before && after && (lengthOf(after.head) ?? 0) < (lengthOf(before.head) ?? 0);
      if (!shrinks) yield* heads;
      yield* changesOfBytes(comparison);
      if (shrinks) yield* heads;
    },
    commands: ({ key, members }) =>
      members.map((change) => {
        const { head, offset, value } = lastOf(change);
        return change.part === 'head'
          ? [`${prefix}.SETHEAD`, key, wordOf(head)]
          : [`${prefix}.SETBYTES`, key, wordOf(offset), wordOf(value)];
      }),
  };
}

function* changesOfBytes(comparison: Comparison): MemberChanges {
  const { before, after, touched } = comparison;
  const trees = new TreeComparison(comparison);
  const [oldArray, newArray] = [trees.before.array(), trees.after.array()];
  const chunkBytes = ARRAY_CHUNK_BYTES.value;
  function* changeOf(number: number): MemberChanges {
    const [old, now] = [oldArray, newArray].map((array) => array.copyChunks(number, slabBytes(chunkBytes)));
    let [from, to] = [0, chunkBytes];
    while (from < to && old[from] === now[from]) from++;
    while (from < to && old[to - 1] === now[to - 1]) to--;
    yield CHUNK_COST + oldArray.takeCost() + newArray.takeCost();
    if (from === to) return;
    const offset = number * chunkBytes + from;
    yield {
      part: 'bytes',
      before: before && { offset, value: old.slice(from, to) },
      after: after && { offset, value: now.slice(from, to) },
    };
  }
  if (touched !== null) {
    const numbers = touched.filter((name) => name.charCodeAt(0) >= CHUNK_MARK).map(recordNumberOf);
    for (const number of Uint32Array.from(numbers).sort()) yield* changeOf(number);
    return;
  }
  for (const array of [oldArray, newArray])
    for (const run of array.runs(0, ARRAY_BYTES_MAX)) {
      if (typeof run === 'number') yield run;
      else {
        const number = Math.floor(run.offset / chunkBytes);
        // The first pass has reported every chunk of the old array.
        if (array === oldArray || !oldArray.hasChunk(number)) yield* changeOf(number);
      }
    }
}
