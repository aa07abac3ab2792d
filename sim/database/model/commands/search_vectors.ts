/** The vectors of a search index: their blobs, and their distances as Redis reports them. */
import { bytesOf, textOf } from '../reply.ts';
import type { Field } from './search_schema.ts';
import { UNDECIDED } from './search_values.ts';

const ARRAYS = {
  FLOAT32: Float32Array,
  FLOAT64: Float64Array,
  FLOAT16: Float16Array,
  BFLOAT16: Uint16Array,
  INT8: Int8Array,
  UINT8: Uint8Array,
};
type Type = keyof typeof ARRAYS;

export const VECTOR_TYPES = Object.keys(ARRAYS);

export function typeOf(field: Field | undefined): Type {
  return (field?.options.TYPE?.[0] ?? 'FLOAT32') as Type;
}

export function dimensionsOf(field: Field | undefined): number {
  return Number(field?.options.DIM?.[0] ?? 3);
}

/** BFLOAT16 is the upper half of a 32-bit float. */
export function blobOf(vector: readonly number[], type: Type = 'FLOAT32'): string {
  const items =
    type === 'BFLOAT16'
      ? [...new Uint32Array(Float32Array.from(vector).buffer)].map((bits) => bits >>> 16)
      : vector;
  return textOf(new Uint8Array(new ARRAYS[type](items).buffer));
}

/** Null if the blob has another size than the field wants. */
export function vectorOf(blob: string, field: Field): number[] | null {
  const type = typeOf(field);
  if (blob.length !== dimensionsOf(field) * ARRAYS[type].BYTES_PER_ELEMENT) return null;
  const items = [...new ARRAYS[type](Uint8Array.from(bytesOf(blob)).buffer)];
  return type === 'BFLOAT16'
    ? [...new Float32Array(Uint32Array.from(items, (bits) => bits << 16).buffer)]
    : items;
}

export function distanceBetween(one: readonly number[], other: readonly number[], field: Field): number {
  if ([...one, ...other].some((component) => Math.abs(component) > 1000)) throw UNDECIDED;
  const dot = (left: readonly number[], right: readonly number[]): number =>
    left.reduce((sum, component, at) => sum + component * right[at], 0);
  const [product, metric] = [dot(one, other), field.options.DISTANCE_METRIC?.[0]];
  if (metric === 'L2') return dot(one, one) + dot(other, other) - 2 * product;
  return 1 - (metric === 'IP' ? product : product && product / Math.sqrt(dot(one, one) * dot(other, other)));
}
