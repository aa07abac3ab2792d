/** Lists a log segment record by record. See `docs/formats/log.md`. */

import { EnvelopeError } from '../../base/errors.ts';
import { lastNonZero } from '../../codec/zeros.ts';
import { decodeWrite } from '../../kv/operations/write_codec.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import type { Write } from '../../kv/requests/request.ts';
import { BatchReader, EditKind } from '../../kv/requests/write_batch.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import { EntryKind } from '../../log/entry.ts';
import { RECORD_ALIGNMENT_BYTES, RECORD_HEADER_BYTES, RecordKind } from '../../log/record.ts';
import { RecordReader } from '../../log/record_reader.ts';
import { readSegmentHeader, SEGMENT_HEADER_BYTES } from '../../log/segment_header.ts';
import { damageAt, type Field, type Fields, type InspectOptions, type Item, part, record } from './item.ts';
import { nextRecord } from './salvage_log.ts';
import '../../migrate/index.ts';

const KIND_NAMES = ['no-op', 'command', 'configuration'] as const;
const BAD_PAYLOAD = 'the payload does not match its checksum, or is cut off';

/** @param number The segment number from the file's name. If null, the header's is used. */
export function* inspectSegment(
  path: string,
  bytes: Uint8Array,
  number: number | null,
  options: InspectOptions,
): Generator<Item> {
  yield part('file', 0, { path, kind: 'log-segment', bytes: bytes.length });
  const header = readSegmentHeader(path, bytes);
  if (header === null) yield damageAt(0, 'the segment header is not intact');
  else {
    const fields: Fields = { segment: header.segment, previousEnd: header.previousEnd };
    yield part('header', 0, fields);
    if (number !== null && header.segment !== number) {
      yield damageAt(0, `the segment header is that of segment ${header.segment}`);
    }
  }
  // Record checksums depend on the segment number, so nothing can be read without it.
  const segment = number ?? header?.segment ?? null;
  if (segment === null) return;
  const end = lastNonZero(bytes, 0);
  const reader = new RecordReader(bytes, segment, 0);
  let offset = SEGMENT_HEADER_BYTES;
  while (offset < end) {
    const result = reader.read(offset);
    if (result === 'header') {
      const next = nextRecord(bytes, reader, offset + RECORD_ALIGNMENT_BYTES, bytes.length);
      yield damageAt(offset, 'a record that is not intact', { bytes: (next ?? end) - offset });
      if (next === null) break;
      offset = next;
      continue;
    }
    yield* describeRecord(bytes, reader, offset, result === 'intact', options);
    offset += reader.bytes;
  }
  const dataEnd = Math.min(bytes.length, Math.max(offset, end));
  yield part('end', dataEnd, { zerosBehind: bytes.length - dataEnd });
}

function* describeRecord(
  bytes: Uint8Array,
  reader: RecordReader,
  offset: number,
  isIntact: boolean,
  options: InspectOptions,
): Generator<Item> {
  const { recordKind, entryKind, group, index, term, payloadBytes, version } = reader;
  const shard = shardOfGroup(group);
  const owner: Fields = shard === null ? { group } : { group, shard };
  if (recordKind === RecordKind.Marker) {
    yield record('marker', offset, { durableSegment: term, durableBelow: index });
  } else if (recordKind === RecordKind.Reset) yield record('reset', offset, { ...owner, index, term });
  else if (recordKind === RecordKind.Fence && isIntact)
    yield record('fence', offset, { ...owner, index, term });
  else if (recordKind === RecordKind.Fence) yield damageAt(offset, BAD_PAYLOAD, { ...owner, index, term });
  else if (recordKind === RecordKind.Entry || recordKind === RecordKind.Refetch) {
    const kind = KIND_NAMES[entryKind] ?? `unknown-${entryKind}`;
    const identity: Fields = { ...owner, index, term, kind, payloadBytes };
    if (!isIntact) {
      yield damageAt(offset, BAD_PAYLOAD, identity);
      return;
    }
    const start = offset + RECORD_HEADER_BYTES;
    const payload = bytes.subarray(start, start + payloadBytes);
    const details = entryKind === EntryKind.Command ? describeCommand(payload, options) : {};
    yield record(recordKind === RecordKind.Entry ? 'entry' : 'refetch', offset, { ...identity, ...details });
  } else yield damageAt(offset, `a record of unknown kind ${recordKind}, version ${version}`);
}

/** Describes a log entry's write and its keys. */
function describeCommand(payload: Uint8Array, options: InspectOptions): Fields {
  try {
    const { timeMs, write } = decodeWrite(payload);
    return { write: write.type, timeMs, ...describeWrite(write, options) };
  } catch (error) {
    if (!(error instanceof EnvelopeError)) throw error;
    return { write: `not understood: ${error.message}` };
  }
}

function describeWrite(write: Write, options: InspectOptions): Fields {
  const { values } = options;
  if (write.type === 'lane-write') {
    const { session, lane, number, write: inner } = write;
    return { session, lane, number, carries: inner.type, ...describeWrite(inner, options) };
  }
  if (write.type === 'batch') {
    const edits = editsOf(write.edits, values === 'shown');
    return values === 'shown' ? { edits } : { edits: edits.length };
  }
  const fields: Record<string, Field> = {};
  if ('bucket' in write) {
    if ('key' in write) fields.key = storeKey(write.bucket, write.key);
    else if ('keys' in write) fields.keys = write.keys.map((key) => ({ key: storeKey(write.bucket, key) }));
    else fields.bucket = write.bucket;
  }
  if ('session' in write) fields.session = write.session;
  if ('value' in write && typeof write.value !== 'number') {
    fields.valueBytes = write.value.length;
    if (values === 'shown') fields.value = write.value;
  }
  if (write.type === 'delete-range') {
    fields.from = storeKey(write.bucket, write.from);
    if (write.to !== null) fields.to = storeKey(write.bucket, write.to);
  }
  return fields;
}

function editsOf(bytes: Uint8Array, withValues: boolean): Fields[] {
  const edits: Fields[] = [];
  const reader = new BatchReader(bytes);
  while (reader.next()) {
    const key = storeKey(reader.bucket, reader.key);
    if (reader.kind === EditKind.Delete) edits.push({ edit: 'delete', key });
    else if (withValues) edits.push({ edit: 'put', key, value: reader.value });
    else edits.push({ edit: 'put', key });
  }
  return edits;
}
