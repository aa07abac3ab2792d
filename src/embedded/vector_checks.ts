/** Validates and copies the ids, vectors and attributes that a caller passes. */
import { describeValue } from '../base/arguments.ts';
import { EnvelopeError, LimitError, toError } from '../base/errors.ts';
import { utf8 } from '../codec/bytes.ts';
import { slabBytes } from '../codec/slab.ts';
import { componentProblem, FLOAT_BYTES } from '../vector/floats.ts';

const ID_BYTES_MAX = 64 * 1024;
const ATTRIBUTE_BYTES_MAX = 8 * 1024 * 1024;
const EMPTY = new Uint8Array(0);

/** @throws EnvelopeError `INVALID` unless `problem` is null. */
export function refuse(problem: string | null): void {
  if (problem !== null) throw new EnvelopeError('INVALID', problem);
}

export function idBytes(id: string): Uint8Array {
  if (typeof id !== 'string' || !id.isWellFormed())
    refuse(`an id or name must be a well-formed string, got ${describeValue(id)}`);
  const bytes = utf8(id);
  if (bytes.length <= ID_BYTES_MAX) return bytes;
  throw new LimitError('keyBytes', `an id has ${ID_BYTES_MAX} bytes at most; this one has ${bytes.length}`);
}

export function checkedVector(vector: ArrayLike<number>, dimensions: number): Float32Array {
  const isNumbers = Array.isArray(vector)
    ? vector.every((part) => typeof part === 'number')
    : ArrayBuffer.isView(vector) && typeof vector[0] !== 'bigint';
  if (!isNumbers) refuse(`a vector must be a flat array of numbers, got ${describeValue(vector)}`);
  if (vector.length !== dimensions)
    refuse(`the vector has ${vector.length} dimensions, the set has ${dimensions}`);
  const { buffer, byteOffset } = slabBytes(FLOAT_BYTES * (dimensions + 1));
  const copy = new Float32Array(buffer, FLOAT_BYTES * Math.ceil(byteOffset / FLOAT_BYTES), dimensions);
  copy.set(vector);
  refuse(componentProblem(copy));
  return copy;
}

export function attributeBytes(attributes: unknown): Uint8Array {
  if (attributes === undefined) return EMPTY;
  let json: string | undefined;
  try {
    json = JSON.stringify(attributes);
  } catch (error) {
    refuse(`attributes must be JSON: ${toError(error).message}`);
  }
  if (json === undefined)
    throw new EnvelopeError('INVALID', `attributes must be JSON, got ${describeValue(attributes)}`);
  const bytes = utf8(json);
  if (bytes.length <= ATTRIBUTE_BYTES_MAX) return bytes;
  throw new LimitError(
    'valueBytes',
    `attributes have ${ATTRIBUTE_BYTES_MAX} bytes at most; these have ${bytes.length}`,
  );
}
