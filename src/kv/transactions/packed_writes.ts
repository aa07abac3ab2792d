/**
 * The log entry for the writes of a large script. The leader packs them while the script runs, and replicas unpack them while
 * they apply the entry, so neither holds the event loop. Unlike a transaction it has no limits of its own: the leader has
 * checked the script's.
 *
 * Such a script repeats a few commands on similar keys. So each write is stored as its difference from the previous write of
 * its type. A chunk is a sequence of
 *
 *     distance  prefix  suffix  length  bytes
 *
 * with four varints. The write's MessagePack is the first `prefix` bytes of the write `distance` places earlier in the chunk,
 * then `length` new bytes, then that write's last `suffix` bytes. A distance of 0 refers to nothing.
 */

import { assert } from '../../base/assert.ts';
import { toError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { concatBytes } from '../../codec/bytes.ts';
import { packIntoSharedBuffer } from '../../codec/message_pack.ts';
import { unpack } from '../../codec/message_pack_reader.ts';
import { joinInSlab, slabCopy } from '../../codec/slab.ts';
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../../codec/varint.ts';
import { Drafted } from '../changes/drafted.ts';
import { recorderOf } from '../changes/recorder.ts';
import { PACKED_TALLIES, SpaceTally } from '../operations/needs_space.ts';
import { isPointWrite, peerRevisionNeeded, runPoint } from '../operations/operation.ts';
import { decodeRequest, encodeRequest } from '../operations/request_codec.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { decodeList, malformed } from '../requests/field_codecs.ts';
import type { PointWrite, RequestOf } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { isWork, recordCost } from '../slices.ts';
import type { Work } from '../work.ts';
import { aborted, branchOf } from './transaction.ts';

declare module '../requests/request.ts' {
  interface OtherWrites {
    /** Executes the writes if the guards hold. `peerRevision` is the highest that one of them needs. */
    'packed-writes': {
      readonly guards: readonly Guard[];
      readonly chunks: readonly Uint8Array[];
      readonly peerRevision: number;
    };
  }
}

export type PackedWrites = RequestOf<'packed-writes'>;

/** A chunk ends when its writes have this many bytes unpacked. */
const CHUNK_BYTES = size('packed-chunk-bytes', 64 * 1024, 100);
/** The estimated cost of unpacking one write, in microseconds. */
const UNPACK_COST = 4;
const EMPTY = new Uint8Array(0);

export class WritePacker {
  /** The packed size so far. */
  bytes = 0;
  #peerRevision = 0;
  readonly #chunks: Uint8Array[] = [];
  /** The current chunk: its parts, two for each write, and the latest write of each type. */
  #parts: Uint8Array[] = [];
  readonly #latest = new Map<string, { readonly at: number; readonly bytes: Uint8Array }>();
  #unpackedBytes = 0;
  readonly #tally = new SpaceTally();

  add(write: PointWrite): void {
    this.#tally.add(write);
    const bytes = slabCopy(packIntoSharedBuffer(encodeRequest(write)));
    const at = this.#parts.length / 2;
    const earlier = this.#latest.get(write.type) ?? { at, bytes: EMPTY };
    const [prefix, suffix] = commonEnds(earlier.bytes, bytes);
    const middle = bytes.subarray(prefix, bytes.length - suffix);
    const header = new Uint8Array(4 * VARINT_BYTES_MAX);
    let end = 0;
    for (const number of [at - earlier.at, prefix, suffix, middle.length])
      end = writeVarint(header, end, number);
    this.#parts.push(header.slice(0, end), middle);
    this.#latest.set(write.type, { at, bytes });
    this.#peerRevision = Math.max(this.#peerRevision, peerRevisionNeeded(write));
    this.bytes += end + middle.length;
    this.#unpackedBytes += bytes.length;
    if (this.#unpackedBytes >= CHUNK_BYTES.value) this.#endChunk();
  }

  finish(): PackedWrites {
    if (this.#parts.length > 0) this.#endChunk();
    PACKED_TALLIES.set(this.#chunks, this.#tally);
    return { type: 'packed-writes', guards: [], chunks: this.#chunks, peerRevision: this.#peerRevision };
  }

  #endChunk(): void {
    this.#chunks.push(concatBytes(this.#parts));
    this.#parts = [];
    this.#latest.clear();
    this.#unpackedBytes = 0;
  }
}

/** The lengths of the common prefix and suffix. They do not overlap. */
function commonEnds(one: Uint8Array, other: Uint8Array): [prefix: number, suffix: number] {
  const most = Math.min(one.length, other.length);
  let [prefix, suffix] = [0, 0];
  while (prefix < most && one[prefix] === other[prefix]) prefix++;
  while (prefix + suffix < most && one[one.length - 1 - suffix] === other[other.length - 1 - suffix])
    suffix++;
  return [prefix, suffix];
}

/** @throws EnvelopeError `FORMAT` */
export function* unpackWrites({ chunks }: PackedWrites): Generator<PointWrite> {
  for (const chunk of chunks) {
    const unpacked: Uint8Array[] = [];
    for (const reader = new VarintReader(chunk); reader.offset < chunk.length;) {
      const [distance, prefix, suffix, length] = [reader.read(), reader.read(), reader.read(), reader.read()];
      const earlier = distance === 0 ? EMPTY : unpacked[unpacked.length - distance];
      const isWhole = Math.min(prefix, suffix, length) >= 0 && reader.offset + length <= chunk.length;
      if (earlier === undefined || !isWhole || prefix + suffix > earlier.length)
        throw malformed('a packed write is cut short');
      const middle = chunk.subarray(reader.offset, reader.offset + length);
      reader.offset += length;
      const parts = [earlier.subarray(0, prefix), middle, earlier.subarray(earlier.length - suffix)];
      const bytes = distance === 0 ? middle : joinInSlab(parts);
      unpacked.push(bytes);
      yield decodePointWrite(bytes);
    }
  }
}

function decodePointWrite(bytes: Uint8Array): PointWrite {
  let fields: unknown;
  try {
    fields = unpack(bytes);
  } catch (error) {
    throw malformed(toError(error).message);
  }
  const request = decodeRequest(decodeList(fields));
  if (!isPointWrite(request)) throw malformed(`'${request.type}' among packed writes`);
  return request;
}

/** Answers like a transaction, without the results of its commands. @throws CorruptionError, DiskError as writes do. */
export function* applyPackedWrites(keys: LiveKeys, packed: PackedWrites): Work<Result> {
  const branch = yield* branchOf(keys, packed.guards);
  if (typeof branch !== 'string') return branch;
  if (branch === 'failure') return { type: 'transaction', branch, results: [] };
  // Without guards, the leader has executed these writes on this very state.
  const drafted = new Drafted(keys, packed.guards.length === 0 ? 'sure commands' : 'commands');
  const { draft, keys: inner } = drafted;
  const recorder = recorderOf(inner);
  let at = 0;
  for (const write of unpackWrites(packed)) {
    // Each command has its limits to itself, as it had on the leader.
    inner.touchedBytes = 0;
    const before = draft.writtenBytes;
    recorder?.beginCommand(inner);
    const started = runPoint(inner, write);
    const result = isWork(started) ? yield* started : started;
    if (result.type === 'error') {
      assert(!drafted.isRead, 'the writes of a script succeed where they have succeeded at the leader');
      return aborted(at, result.message);
    }
    if (recorder?.values) yield* recorder.endCommand(inner, write);
    at++;
    const bytes = inner.touchedBytes + draft.writtenBytes - before;
    yield UNPACK_COST + 2 * recordCost('key' in write ? write.key.length : 0, bytes);
  }
  yield* drafted.commit();
  return { type: 'transaction', branch, results: [] };
}
