/** The writes and the short reads of vector sets. A write checks everything first, so one that fails has written nothing. */

import { assert } from '../../base/assert.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import { NO_VALUE } from '../../kv/requests/answers.ts';
import type { OfKey, RequestOf } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import {
  bytesOf,
  componentProblem,
  FLOAT_BYTES,
  floatsOf,
  lendFloats,
  lengthOf,
  reduce,
} from '../../vector/floats.ts';
import { type Quantization, specProblem, type VectorSpec } from '../../vector/spec.ts';
import { Collection, specOf } from './collection.ts';
import { VECTOR_SET_TAG } from './records.ts';
import { SET_SIZE_MAX, type Settings, type VectorRead, type VectorWrite } from './requests.ts';

type Add = Extract<VectorWrite, { type: 'vector-add' }>;

const EMPTY = new Uint8Array(0);

/** @throws WrongType */
export function findSet(keys: LiveKeys, { bucket, key }: OfKey): Collection | null {
  const found = keys.findValue(bucket, key, VECTOR_SET_TAG);
  if (found === null) return null;
  const collection = Collection.find(keys.cells, found.collection);
  assert(collection !== null, 'a vector set has a header');
  return collection;
}

export function writeSet(keys: LiveKeys, write: VectorWrite): Result {
  const set = findSet(keys, write);
  if (write.type === 'vector-add') return add(keys, set, write);
  if (write.type === 'vector-project') return project(keys, set, write);
  const { name } = write;
  const element = set?.element(keys.cells, name) ?? null;
  if (set === null || element === null) return { type: 'flag', value: false };
  keys.touchedBytes += element.vector.length + element.attributes.length;
  if (write.type === 'vector-remove') set.remove(keys.cells, name);
  else set.put(keys.cells, { name, vector: new Uint8Array(element.vector), attributes: write.attributes });
  save(keys, write, set);
  return { type: 'flag', value: true };
}

export function readSet(keys: LiveKeys, read: VectorRead): Result {
  const set = findSet(keys, read);
  if (read.type === 'vector-set') {
    if (read.aspect === 'size') return { type: 'count', count: set?.size ?? 0 };
    return set === null
      ? errorResult('invalid', 'key does not exist')
      : { type: 'count', count: set.spec.dimensions };
  }
  if (read.aspect === 'exists')
    return { type: 'flag', value: set !== null && set.sequenceOf(keys.cells, read.name) !== 0 };
  const element = set?.element(keys.cells, read.name) ?? null;
  if (set === null || element === null) return NO_VALUE;
  keys.touchedBytes += element.vector.length + element.attributes.length;
  if (read.aspect === 'attributes') return attributesResult(new Uint8Array(element.attributes));
  const vector = floatsOf(element.vector);
  if (read.aspect === 'vector')
    return { type: 'list', items: Array.from(vector, (value) => ({ type: 'double', value })) };
  return { type: 'list', items: rawEmbeddingItems(vector, set.spec.quantization) };
}

/** The vectors only, which takes no scan. Sessions have stored this answer, so it must not change. */
export function vectorBytes(keys: LiveKeys, key: OfKey): number {
  const set = findSet(keys, key);
  return set === null ? 0 : set.size * set.spec.dimensions * FLOAT_BYTES;
}

/** The reply to VEMB RAW: the format, the normalized components, the norm, and for `int8` the value that 127 stands for. */
function rawEmbeddingItems(vector: Float32Array, quantization: Quantization): Result[] {
  const length = Math.fround(lengthOf(vector));
  const unit = vector.map((value) => value / (length || 1));
  const items = (word: string, value: Uint8Array): Result[] => [
    { type: 'word', word },
    { type: 'value', value },
    { type: 'double', value: length },
  ];
  if (quantization === 'int8') {
    const range = unit.reduce((most, value) => Math.max(most, Math.abs(value)), 0);
    const codes = Uint8Array.from(unit, (value) => Math.round((127 * value) / (range || 1)));
    return [...items('int8', codes), { type: 'double', value: range }];
  }
  if (quantization !== 'binary') return items('f32', bytesOf(unit));
  const signs = new Uint8Array(8 * Math.ceil(unit.length / 64));
  for (let at = 0; at < unit.length; at++) if (unit[at] > 0) signs[at >> 3] |= 1 << (at & 7);
  return items('bin', signs);
}

export function attributesResult(attributes: Uint8Array): Result {
  return attributes.length === 0 ? NO_VALUE : { type: 'value', value: attributes };
}

/** Returns an error message, or null if the bytes are a usable vector with these dimensions. */
export function vectorProblem(vector: Uint8Array, dimensions: number): string | null {
  if (vector.length === FLOAT_BYTES * dimensions) return componentProblem(lendFloats(vector));
  return `Vector dimension mismatch - got ${vector.length / FLOAT_BYTES} but set has ${dimensions}`;
}

/** Returns an error message, or null if the set has the given settings. */
export function settingsProblem(spec: VectorSpec, settings: Settings): string | null {
  for (const name of ['metric', 'quantization', 'links'] as const) {
    if ((settings[name] ?? spec[name]) !== spec[name])
      return `asked ${name === 'links' ? 'M value' : name} mismatch with existing vector set`;
  }
  return null;
}

function add(keys: LiveKeys, found: Collection | null, write: Add): Result {
  const given = Math.floor((write.elements[0]?.vector.length ?? 0) / FLOAT_BYTES);
  const spec = found?.spec ?? specOf(write.reduce ?? given, write);
  const inputDimensions = found?.inputDimensions ?? (write.reduce === undefined ? 0 : given);
  let problem = specProblem(spec) ?? settingsProblem(spec, write);
  if (write.reduce !== undefined && (write.reduce !== spec.dimensions || write.reduce > inputDimensions))
    problem ??=
      found === null
        ? 'REDUCE asks for more dimensions than the vector has'
        : 'asked REDUCE mismatch with existing vector set';
  for (const { name, vector } of write.elements) {
    problem ??= vectorProblem(vector, inputDimensions || spec.dimensions);
    if (found !== null && found.size >= SET_SIZE_MAX && found.sequenceOf(keys.cells, name) === 0)
      problem ??= `the set has ${SET_SIZE_MAX} elements (max vector set size)`;
  }
  if (problem !== null) return errorResult('invalid', problem);
  const set = found ?? Collection.create(keys.cells, spec);
  const before = set.size;
  set.inputDimensions = inputDimensions;
  for (const element of write.elements) {
    if (inputDimensions === 0) set.put(keys.cells, element);
    else
      set.put(keys.cells, {
        ...element,
        vector: bytesOf(reduce(lendFloats(element.vector), spec.dimensions)),
      });
  }
  save(keys, write, set);
  return { type: 'flag', value: set.size > before };
}

function project(keys: LiveKeys, set: Collection | null, write: RequestOf<'vector-project'>): Result {
  if (set === null) return { type: 'flag', value: false };
  if (write.inputDimensions < set.spec.dimensions)
    return errorResult(
      'invalid',
      `the set has ${set.spec.dimensions} dimensions: a projection cannot add any`,
    );
  if (set.inputDimensions !== 0 && set.inputDimensions !== write.inputDimensions)
    return errorResult('invalid', `the set already reduces vectors of ${set.inputDimensions} dimensions`);
  set.inputDimensions = write.inputDimensions;
  save(keys, write, set);
  return { type: 'flag', value: true };
}

/**
 * Also rewrites the key, because WATCH and feeds use its revision. Without that write, `upkeep.ts` would take the changed
 * set for an orphan and destroy it.
 */
function save(keys: LiveKeys, { bucket, key }: OfKey, set: Collection): void {
  set.save(keys.cells);
  if (set.size === 0) keys.delete(bucket, key);
  else
    keys.put(bucket, key, EMPTY, keys.find(bucket, key)?.expiresAtMs ?? NEVER, {
      tag: VECTOR_SET_TAG,
      collection: set.id,
    });
}
