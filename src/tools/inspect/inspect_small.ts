/** Lists the small files: the manifest, `CURRENT`, votes, identities, markers, a fetched snapshot and a backup's list. */
import { CorruptionError, EnvelopeError, toError } from '../../base/errors.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import { crc32 } from '../../codec/crc32.ts';
import { FRAME_HEADER_BYTES } from '../../codec/frame.ts';
import { VarintReader } from '../../codec/varint.ts';
import { decodeList } from '../../directory/file_list.ts';
import type { Disk } from '../../io/disk.ts';
import { readUint32 } from '../../lsm/bytes.ts';
import {
  decodeEdit,
  isEdit,
  ManifestRecord,
  readManifest,
  recordAt,
  type TableEntry,
} from '../../lsm/manifest.ts';
import { readCurrent } from '../../lsm/store_files.ts';
import { readVotes } from '../../replica/hard_state_file.ts';
import { readKeyring } from '../../replica/keyring_file.ts';
import { RecordUnpacker } from '../../replica/transfer/codec.ts';
import { FrameKind } from '../../replica/transfer/snapshot_file.ts';
import { damageAt, damaged, type Fields, type InspectOptions, type Item, part, record } from './item.ts';
import {
  BROKEN_DIVERGED_MARK,
  BROKEN_IDENTITY,
  decodeAgreeingNodes,
  decodeIdentityFile,
} from './mark_files.ts';

/** @param number The manifest's number, on which its checksums depend. See `docs/formats/manifest.md`. */
export function* inspectManifest(path: string, bytes: Uint8Array, number: number): Generator<Item> {
  yield part('file', 0, { path, kind: 'manifest', number, bytes: bytes.length });
  let at = 0;
  while (at < bytes.length) {
    const found = recordAt(bytes, at, number);
    if (found === null) {
      let next = at + 1;
      while (next < bytes.length && recordAt(bytes, next, number) === null) next++;
      yield damageAt(at, 'a record that is not intact', { bytes: next - at });
      at = next;
      continue;
    }
    if (found.kind === ManifestRecord.Seal) yield record('seal', at, {});
    else if (isEdit(found.kind)) yield inspectEdit(found.kind, found.payload, path, at);
    else yield damageAt(at, `a record of unknown kind ${found.kind}`);
    at = found.end;
  }
  try {
    const { tables, ...numbers } = readManifest(bytes, path, number);
    yield part('state', bytes.length, { ...numbers, tables: tables.map(tableFields) });
  } catch (error) {
    if (!(error instanceof EnvelopeError)) throw error;
    yield error instanceof CorruptionError ? damaged(error) : damageAt(0, error.message);
  }
}

function inspectEdit(kind: number, payload: Uint8Array, path: string, at: number): Item {
  try {
    const { added, removed, ...numbers } = decodeEdit(payload, path, at, kind);
    const changes = { added: added.map(tableFields), removed: removed.map((table) => ({ table })) };
    return record('edit', at, { ...numbers, ...changes });
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    return damaged(error);
  }
}

function tableFields({ number, level, run, low, end }: TableEntry): Fields {
  return { table: number, level, run, from: low, to: end };
}

export function* inspectCurrent(path: string, bytes: Uint8Array): Generator<Item> {
  yield part('file', 0, { path, kind: 'current', bytes: bytes.length });
  yield part('current', 0, { manifest: readCurrent(bytes, path) });
}

export function* inspectVotes(path: string, bytes: Uint8Array): Generator<Item> {
  yield part('file', 0, { path, kind: 'term-and-vote', bytes: bytes.length });
  for (const { offset, record: found } of readVotes(bytes, path)) {
    if (found === null) {
      yield damageAt(offset, 'a record of term and vote is not intact');
      continue;
    }
    const { group, node, generation, term, vote, mark, hold } = found;
    const upgrade = { ...(mark > 0 && { mark }), ...(hold > 0 && { hold }) };
    yield record('vote', offset, { group, node, generation, term, vote: vote ?? 'none', ...upgrade });
  }
}

/** @param member The node id from the file's name. */
export function* inspectIdentity(path: string, bytes: Uint8Array, member: number): Generator<Item> {
  yield part('file', 0, { path, kind: 'identity-of-member', bytes: bytes.length });
  const identity = decodeIdentityFile(bytes, member);
  yield identity === null ? damageAt(0, BROKEN_IDENTITY) : part('identity', 0, { node: member, identity });
}

export function* inspectDiverged(path: string, bytes: Uint8Array): Generator<Item> {
  yield part('file', 0, { path, kind: 'odd-one-out', bytes: bytes.length });
  const agreeing = decodeAgreeingNodes(bytes);
  yield agreeing === null
    ? damageAt(0, BROKEN_DIVERGED_MARK)
    : part('odd', 0, { agreeing: agreeing.map((node) => ({ node })) });
}

/** Lists a snapshot fetched from another node, frame by frame. The listing ends at the first damaged frame. */
export function* inspectSnapshot(path: string, bytes: Uint8Array, options: InspectOptions): Generator<Item> {
  yield part('file', 0, { path, kind: 'fetched-snapshot', bytes: bytes.length });
  let checksum = 0;
  let at = 0;
  while (at < bytes.length) {
    const length = at + FRAME_HEADER_BYTES <= bytes.length ? readUint32(bytes, at) : 0;
    const start = at + FRAME_HEADER_BYTES;
    const body = bytes.subarray(start, start + length);
    if (length === 0 || start + length > bytes.length || crc32(body) !== readUint32(bytes, at + 4)) {
      yield damageAt(at, 'a frame that is not intact, or cut off', { bytes: bytes.length - at });
      return;
    }
    const content = body.subarray(1);
    if (body[0] === FrameKind.Head) {
      const reader = new VarintReader(content);
      yield part('head', at, { index: reader.read(), term: reader.read() });
    } else if (body[0] === FrameKind.Records) {
      yield part('records', at, { bytes: content.length });
      yield* inspectRecords(content, at, options);
    } else if (body[0] === FrameKind.End) {
      const isRight = content.length === 4 && readUint32(content, 0) === checksum;
      if (isRight) yield part('end', at);
      else yield damageAt(at, 'the checksum of all frames does not match: one is missing');
    } else yield damageAt(at, `a frame of unknown kind ${body[0]}`);
    checksum = crc32(body, checksum);
    at = start + length;
  }
}

function* inspectRecords(packed: Uint8Array, at: number, { values }: InspectOptions): Generator<Item> {
  try {
    const records = new RecordUnpacker(packed);
    while (records.next()) {
      const { key, sequence, value } = records;
      const fields: Fields = { sequence, key, valueBytes: value.length };
      yield record('put', at, values === 'shown' ? { ...fields, value } : fields);
    }
  } catch (error) {
    if (!(error instanceof EnvelopeError)) throw error;
    yield damageAt(at, error.message);
  }
}

export function* inspectList(path: string, bytes: Uint8Array): Generator<Item> {
  yield part('file', 0, { kind: 'list', bytes: bytes.length });
  const text = fromUtf8(bytes);
  let offset = text.indexOf('\n') + 1;
  for (const [name, file] of decodeList(bytes, path)) {
    yield record('listed', offset, { name, bytes: file.bytes, crc: file.checksum });
    offset = text.indexOf('\n', offset) + 1;
  }
}

/** Shows only what is public. */
export function* inspectKeyring(disk: Disk, directory: string, bytes: number): Generator<Item> {
  yield part('file', 0, { kind: 'peer-keys', bytes });
  for (const [member, key] of readKeyring({ disk, directory })?.keys ?? [])
    yield record('key', 0, { member, key });
}

export function* inspectJson(bytes: Uint8Array): Generator<Item> {
  yield part('file', 0, { kind: 'json', bytes: bytes.length });
  try {
    const fields = Object.entries(JSON.parse(fromUtf8(bytes)) as object).map(([name, value]) => [
      name,
      typeof value === 'number' ? value : JSON.stringify(value),
    ]);
    yield part('identity', 0, Object.fromEntries(fields));
  } catch (error) {
    yield damageAt(0, `it is not JSON: ${toError(error).message}`);
  }
}
