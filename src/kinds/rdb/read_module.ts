/**
 * Reads the values of Redis' modules. Their items are tagged (`module_items.ts`), so the value of an unknown module can be skipped.
 * JSON values, vector sets and the kinds that have a `ModuleFormat` are carried over.
 */

import { PEER_REVISION } from '../../base/peer_revision.ts';
import { fewerLinks, LINKS_MAX } from '../../vector/spec.ts';
import { JSON_TYPE } from '../json/document_type.ts';
import { JSON_VERSIONS, readDocument } from './json_value.ts';
import type { KeyReading, KeyWrites } from './key_writes.ts';
import { formatOfType } from './module_format.ts';
import { string, Tag, unsigned } from './module_items.ts';
import { RdbError, type RdbInput, type Reading, TOO_LONG } from './rdb_input.ts';

/** From this peer revision, a logged RESTORE keeps pending ids, refuses a large `M`, and takes strings longer than a value. */
export const WHOLE_REVISION = 21;

export const OTHER_PROJECTION =
  'it was made with REDUCE: its vectors are copied, but new vectors and queries are projected differently';

/** The options of VADD, by Redis' number of the quantization. */
const QUANTIZATIONS = ['NOQUANT', 'Q8', 'BIN'] as const;
const HAS_PROJECTION = 1;
const HAS_ATTRIBUTES = 2;
const DEFAULT_LINKS = 16;
const DIMENSIONS_MAX = 65_536;

export function* readModuleValue(
  input: RdbInput,
  writes: KeyWrites,
  { revision = PEER_REVISION }: { readonly revision?: number },
): KeyReading {
  const id = yield* input.exactLength();
  const [name, version] = [moduleName(id), Number(id & 1023n)];
  const format = formatOfType(name, version, revision);
  if (name === JSON_TYPE && JSON_VERSIONS.includes(version))
    yield* readDocument(yield* string(input), version, input, writes);
  else if (name === 'vectorset' && version === 0) yield* readVectorSet(input, writes, revision);
  else if (format !== undefined) yield* format.read(input, version, writes);
  else yield* writes.omit(`its type ${name} (version ${version}) is not supported`);
  yield* skipModuleItems(input);
}

export function moduleName(id: bigint): string {
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64BE(id);
  return bytes.toBase64({ alphabet: 'base64url' }).slice(0, 9);
}

/** Returns the number of items. */
export function* skipModuleItems(input: RdbInput): Reading<number> {
  for (let items = 0; ; items++) {
    const tag = yield* input.length();
    if (tag === Tag.end) return items;
    if (tag === Tag.signed || tag === Tag.unsigned) yield* input.length();
    else if (tag === Tag.float || tag === Tag.double) yield* input.skip(tag === Tag.float ? 4 : 8);
    else if (tag === Tag.string) yield* input.string();
    else throw new RdbError(`a module's data has the unknown tag ${tag}`);
  }
}

/** The graph is left out, since the node builds its own. Redis allows more links for an element than a node does. */
function* readVectorSet(input: RdbInput, writes: KeyWrites, revision: number): KeyReading {
  const dimensions = Number(yield* unsigned(input));
  const count = Number(yield* unsigned(input));
  const settings = Number(BigInt.asUintN(24, yield* unsigned(input)));
  const flags = Number(yield* unsigned(input));
  const quantization = QUANTIZATIONS[settings & 0xff];
  if (quantization === undefined || dimensions > DIMENSIONS_MAX)
    return yield* writes.omit('its quantization or its number of dimensions is not supported');
  const inputDimensions = flags & HAS_PROJECTION ? yield* unsigned(input) : null;
  if (inputDimensions !== null) yield* string(input);
  const links = settings >> 8 || DEFAULT_LINKS;
  if (links > LINKS_MAX && revision >= WHOLE_REVISION) yield* writes.omit(fewerLinks(links));
  const options = [quantization, 'M', String(Math.min(links, LINKS_MAX))];
  for (let left = count; left > 0; left--) {
    const name = yield* string(input);
    const attributes = flags & HAS_ATTRIBUTES ? yield* string(input) : null;
    const stored = yield* string(input);
    // The last number after the links holds the scale.
    let scale = 0n;
    for (let numbers = yield* unsigned(input); numbers > 0n; numbers--) scale = yield* unsigned(input);
    const vector = expandVector(stored, dimensions, quantization, scale);
    const hasAttributes = attributes !== null && (attributes.length > 0 || attributes === TOO_LONG);
    const more = hasAttributes ? ['SETATTR', attributes] : [];
    yield* writes.command('VADD', writes.key, 'FP32', vector, name, ...options, ...more);
  }
  if (inputDimensions === null) return;
  yield* writes.command('VPROJECT', writes.key, String(inputDimensions));
  yield* writes.omit(OTHER_PROJECTION);
}

/**
 * Computes what VEMB answers. Redis stores a vector with length 1.
 * @param scale Two floats: the vector's length in the low half, and its largest component in the high half.
 */
function expandVector(
  stored: Buffer,
  dimensions: number,
  quantization: (typeof QUANTIZATIONS)[number],
  scale: bigint,
): Buffer {
  const bytes = { NOQUANT: 4 * dimensions, Q8: dimensions, BIN: 8 * Math.ceil(dimensions / 64) }[
    quantization
  ];
  if (stored.length !== bytes) throw new RdbError('a vector has another length than its set');
  const floats = Buffer.alloc(8);
  floats.writeBigUInt64LE(scale);
  const [length, range] = [floats.readFloatLE(0), floats.readFloatLE(4)];
  const vector = Buffer.alloc(4 * dimensions);
  for (let at = 0; at < dimensions; at++) {
    if (quantization === 'NOQUANT') vector.writeFloatLE(stored.readFloatLE(4 * at) * length, 4 * at);
    else if (quantization === 'Q8')
      vector.writeFloatLE(((stored.readInt8(at) * range) / 127) * length, 4 * at);
    else vector.writeFloatLE(stored[at >> 3] & (1 << (at & 7)) ? 1 : -1, 4 * at);
  }
  return vector;
}
