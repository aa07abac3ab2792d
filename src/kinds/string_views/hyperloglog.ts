/**
 * Commands on HyperLogLog sketches, which count distinct elements approximately. The low bits of an element's hash choose a register.
 * The register keeps the highest rank that it has seen: one more than the number of trailing zeros in the rest of the hash.
 */

import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import { OK, ONE, tooManyBytesRead, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { MET_BYTES_MAX, type OfKeys, type RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys } from '../../protocol/arguments.ts';
import { ask } from '../../protocol/command.ts';
import { ANY, define, fast, onlyKeys, readsKey, writesKey } from '../../protocol/definition.ts';
import { divideByCopying } from '../collection/across_shards.ts';
import { BYTES_PER_COST, inSlices } from './in_slices.ts';
import { Murmur64 } from './murmur64.ts';
import { estimateOfHistogram, RANK_BITS } from './sketch_estimate.ts';
import {
  cachedCount,
  denseRegister,
  encodeSketch,
  encodingOf,
  histogramOf,
  INDEX_BITS,
  mergeDense,
  mergeSparse,
  REGISTERS,
  setDenseRegister,
} from './sketch_format.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** Estimates the size of the union. */
    'sketch-count': OfKeys;
  }
  interface PointWrites {
    /** Answers 1 if it created the key or changed a register. */
    'sketch-add': OfKey & { readonly elements: readonly Uint8Array[] };
    /** The first key gets the union of all, itself included. */
    'sketch-merge': OfKeys;
  }
}

const WRITES = writesKey('hyperloglog', 'hyperloglog');
/** The cost of one loop over all registers. */
const PASS_COST = REGISTERS / BYTES_PER_COST;

export const HYPERLOGLOG = [
  define('sketch-add', {
    commands: {
      PFADD: {
        ...fast(WRITES),
        help: ['key [element...]', 'Adds elements to a HyperLogLog'],
        args: [1, ANY],
        parse: ([key, ...elements], context) =>
          checkKeys([key], context) ?? ask({ type: 'sketch-add', bucket: context.bucket, key, elements }),
      },
    },
    is: 'point-write',
    fields: { ...field.ofKey, elements: field.list(field.bytes) },
    isBlind: () => true,
    run: add,
  }),
  define('sketch-count', {
    commands: {
      PFCOUNT: {
        ...readsKey('hyperloglog', 'hyperloglog'),
        help: ['key...', 'Estimates the number of distinct elements'],
        keys: 'all',
        args: [1, ANY],
        parse: onlyKeys((keys, bucket) => ask({ type: 'sketch-count', bucket, keys })),
      },
    },
    is: 'point-read',
    fields: field.ofKeys,
    parsesValue: true,
    divide: divideByCopying,
    run: count,
  }),
  define('sketch-merge', {
    commands: {
      PFMERGE: {
        ...WRITES,
        help: ['to [key...]', 'Adds the elements of other HyperLogLogs'],
        keys: 'all',
        args: [1, ANY],
        parse: onlyKeys((keys, bucket) => ask({ type: 'sketch-merge', bucket, keys })),
      },
    },
    is: 'point-write',
    fields: field.ofKeys,
    onlyWritesFirstKey: true,
    divide: divideByCopying,
    run: merge,
  }),
];

function* add(keys: LiveKeys, { bucket, key, elements }: RequestOf<'sketch-add'>): Work<Result> {
  const ranks = yield* ranksOf(elements);
  const found = keys.findValue(bucket, key);
  const isDense = found !== null && encodingOf(found.value) === 'dense';
  if (found !== null && ranks.size === 0) return ZERO;
  const sketch = isDense ? raiseDense(found.value, ranks) : raiseSparse(found?.value ?? null, ranks);
  if (sketch !== null) keys.put(bucket, key, sketch, found?.expiresAtMs ?? NEVER);
  yield isDense ? ranks.size / 16 : PASS_COST;
  return sketch === null ? ZERO : ONE;
}

/** The highest rank among the elements, for each register that they choose. */
function* ranksOf(elements: readonly Uint8Array[]): Work<Map<number, number>> {
  const ranks = new Map<number, number>();
  const hash = new Murmur64();
  for (const element of elements) {
    hash.start(element.length);
    yield* inSlices(element.length, (from, to) => hash.update(element, from, to));
    hash.finish();
    const index = hash.low & (REGISTERS - 1);
    ranks.set(index, Math.max(ranks.get(index) ?? 0, rankOf(hash)));
    yield 1;
  }
  return ranks;
}

function rankOf({ high, low }: Murmur64): number {
  const rest = low >>> INDEX_BITS;
  if (rest !== 0) return 1 + trailingZeros(rest);
  return 1 + (high === 0 ? RANK_BITS : 32 - INDEX_BITS + trailingZeros(high));
}

function trailingZeros(word: number): number {
  return 31 - Math.clz32(word & -word);
}

/** Returns the new sketch, or null if nothing changes. */
function raiseDense(before: Uint8Array, ranks: ReadonlyMap<number, number>): Uint8Array | null {
  let sketch: Uint8Array | null = null;
  for (const [index, rank] of ranks) {
    if (denseRegister(before, index) >= rank) continue;
    sketch ??= new Uint8Array(before);
    setDenseRegister(sketch, index, rank);
  }
  return sketch;
}

/** Like `raiseDense`. `before` is null if the key is missing. */
function raiseSparse(before: Uint8Array | null, ranks: ReadonlyMap<number, number>): Uint8Array | null {
  const registers = new Uint8Array(REGISTERS);
  if (before !== null) mergeSparse(registers, before);
  let isChanged = before === null;
  for (const [index, rank] of ranks) {
    if (registers[index] >= rank) continue;
    registers[index] = rank;
    isChanged = true;
  }
  return isChanged ? encodeSketch(registers, 'sparse') : null;
}

function* count(keys: LiveKeys, read: RequestOf<'sketch-count'>): Work<Result> {
  if (read.keys.length === 1) {
    const found = keys.findValue(read.bucket, read.keys[0]);
    if (found === null) return ZERO;
    encodingOf(found.value);
    const cached = cachedCount(found.value);
    if (cached !== null) return { type: 'integer', value: cached };
    // The second lookup must stay. It decides whether a transaction has read too much, on which replicas must agree.
    keys.findValue(read.bucket, read.keys[0]);
    const value = estimateOfHistogram(histogramOf(found.value));
    yield PASS_COST;
    return { type: 'integer', value };
  }
  return { type: 'integer', value: estimateOfHistogram(histogramOf(yield* unionOf(keys, read))) };
}

function* merge(keys: LiveKeys, write: RequestOf<'sketch-merge'>): Work<Result> {
  const sketch = yield* unionOf(keys, write);
  const found = keys.findValue(write.bucket, write.keys[0]);
  if (found === null || Buffer.compare(found.value, sketch) !== 0)
    keys.put(write.bucket, write.keys[0], sketch, found?.expiresAtMs ?? NEVER);
  return OK;
}

/** Returns a sketch, which is dense if any of the others is. @throws Refused, WrongType */
function* unionOf(keys: LiveKeys, { bucket, keys: names }: OfKeys): Work<Uint8Array> {
  const bytesMax = keys.touchedBytes + MET_BYTES_MAX;
  // Dense sketches are merged as they are, which saves unpacking them.
  let dense: Uint8Array | null = null;
  let registers: Uint8Array | null = null;
  for (const name of names) {
    const found = keys.findValue(bucket, name);
    if (keys.touchedBytes > bytesMax) throw new Refused(tooManyBytesRead());
    if (found !== null && encodingOf(found.value) === 'dense') dense = mergeDense(dense, found.value);
    else if (found !== null) {
      registers ??= new Uint8Array(REGISTERS);
      mergeSparse(registers, found.value);
    }
    yield recordCost(name.length, 0) + (found === null ? 0 : PASS_COST);
  }
  // Encoding and counting pass over the registers again.
  yield PASS_COST;
  if (dense === null) return encodeSketch(registers ?? new Uint8Array(REGISTERS), 'sparse');
  return registers === null ? dense : mergeDense(dense, encodeSketch(registers, 'dense'));
}
