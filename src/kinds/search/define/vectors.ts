/** Vectors as clients send them, and their distances as Redis reports them. All are stored as 32-bit floats. */

import { floatsOf } from '../../../vector/floats.ts';
import {
  DEFAULT_EFFORT,
  DEFAULT_SPEC,
  LINKS_MAX,
  LINKS_MIN,
  type Metric,
  type VectorSpec,
} from '../../../vector/spec.ts';
import { decodeHalf } from '../../json/floats.ts';
import { refuse } from '../words.ts';
import type { VectorDefinition } from './definition.ts';

type Read = (view: DataView, offset: number) => number;

const COMPONENTS: Readonly<Record<VectorDefinition['type'], readonly [bytes: number, read: Read]>> = {
  FLOAT32: [4, (view, offset) => view.getFloat32(offset, true)],
  FLOAT64: [8, (view, offset) => view.getFloat64(offset, true)],
  FLOAT16: [2, (view, offset) => decodeHalf('FP16', view.getUint16(offset, true))],
  BFLOAT16: [2, (view, offset) => decodeHalf('BF16', view.getUint16(offset, true))],
  INT8: [1, (view, offset) => view.getInt8(offset)],
  UINT8: [1, (view, offset) => view.getUint8(offset)],
};
const METRICS: Readonly<Record<VectorDefinition['metric'], Metric>> = {
  COSINE: 'cosine',
  L2: 'l2',
  IP: 'ip',
};
/** The graph compares bytes, not floats, so it needs more candidates than Redis' default of 10. */
const EFFORT_MIN = 20;

export function bytesPerVector({ type, dimensions }: VectorDefinition): number {
  return COMPONENTS[type][0] * dimensions;
}

/** @throws Refused */
export function vectorOfBlob(blob: Uint8Array, { type, dimensions }: VectorDefinition): Float32Array {
  const [bytes, read] = COMPONENTS[type];
  if (blob.length !== bytes * dimensions)
    refuse(`vector blob size (${blob.length}) does not match index's expected size (${bytes * dimensions})`);
  if (type === 'FLOAT32') return finite(floatsOf(blob));
  const view = new DataView(blob.buffer, blob.byteOffset, blob.length);
  return finite(new Float32Array(dimensions).map((_zero, at) => read(view, bytes * at)));
}

export function doublesOfBlob(blob: Uint8Array): number[] {
  const view = new DataView(blob.buffer, blob.byteOffset, blob.length);
  return Array.from({ length: blob.length >> 3 }, (_none, at) => view.getFloat64(8 * at, true));
}

/** Like `reportedDistance`, with all the digits of FLOAT64. */
export function preciseDistance(
  { metric }: VectorDefinition,
  one: readonly number[],
  other: readonly number[],
): number {
  let [gaps, products, ownSquares, otherSquares] = [0, 0, 0, 0];
  for (let at = 0; at < one.length; at++) {
    gaps += (one[at] - other[at]) * (one[at] - other[at]);
    products += one[at] * other[at];
    ownSquares += one[at] * one[at];
    otherSquares += other[at] * other[at];
  }
  if (metric !== 'COSINE') return metric === 'L2' ? gaps : 1 - products;
  return products === 0 ? 1 : 1 - Math.max(-1, Math.min(1, products / Math.sqrt(ownSquares * otherSquares)));
}

/** @throws Refused */
export function vectorOfNumbers(numbers: readonly unknown[], { dimensions }: VectorDefinition): Float32Array {
  if (numbers.length !== dimensions || numbers.some((number) => typeof number !== 'number'))
    refuse(`expected an array of ${dimensions} numbers`);
  return finite(new Float32Array(numbers as number[]));
}

function finite(vector: Float32Array): Float32Array {
  for (let at = 0; at < vector.length; at++)
    if (!Number.isFinite(vector[at])) refuse(`component ${at} of the vector is no finite 32-bit float`);
  return vector;
}

export function metricOf({ metric }: VectorDefinition): Metric {
  return METRICS[metric];
}

/** Redis reports 1 - cosine, the squared Euclidean distance, or 1 - the inner product. @param measured See `distance`. */
export function reportedDistance({ metric }: VectorDefinition, measured: number): number {
  const distance = metric === 'COSINE' ? measured : metric === 'L2' ? 2 * measured : 1 + measured;
  const rounded = Math.fround(distance);
  return Number.isFinite(rounded) ? rounded : distance;
}

/** Null for a flat field. SVS-VAMANA gets an HNSW graph too. */
export function graphSpecOf(vector: VectorDefinition): VectorSpec | null {
  if (vector.algorithm === 'FLAT') return null;
  const {
    M,
    GRAPH_MAX_DEGREE = 2 * DEFAULT_SPEC.links,
    EF_CONSTRUCTION,
    CONSTRUCTION_WINDOW_SIZE,
  } = vector.settings;
  const links = Math.ceil(Number(M ?? Number(GRAPH_MAX_DEGREE) / 2));
  return {
    dimensions: vector.dimensions,
    metric: metricOf(vector),
    quantization: vector.quantization ?? DEFAULT_SPEC.quantization,
    links: Math.max(LINKS_MIN, Math.min(links, LINKS_MAX)),
    buildEffort: Number(EF_CONSTRUCTION ?? CONSTRUCTION_WINDOW_SIZE) || DEFAULT_SPEC.buildEffort,
  };
}

/** The field whose graph has these settings. */
export function vectorOfSpec(spec: VectorSpec): VectorDefinition {
  const { dimensions, quantization, links, buildEffort } = spec;
  const metric = spec.metric.toUpperCase() as Uppercase<Metric>;
  const settings = { M: links, EF_CONSTRUCTION: buildEffort };
  return { algorithm: 'HNSW', type: 'FLOAT32', dimensions, metric, settings, quantization };
}

/** @param asked That of the query, if it has one. */
export function effortOf({ settings }: VectorDefinition, asked?: number): number {
  return Math.max(
    EFFORT_MIN,
    Number(asked ?? settings.EF_RUNTIME ?? settings.SEARCH_WINDOW_SIZE ?? DEFAULT_EFFORT),
  );
}
