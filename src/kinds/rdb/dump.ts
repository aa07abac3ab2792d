/** DUMP. It runs the exporter of the key's kind against the keys themselves, and encodes its records as an RDB export does. */

import { mayUse, PeerRevision } from '../../base/peer_revision.ts';
import { size } from '../../base/sizes.ts';
import { concatBytes } from '../../codec/bytes.ts';
import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import { stringLength } from '../../kv/records/chunked_strings.ts';
import { kindOfValue } from '../../kv/records/kind.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { isDocument } from '../../kv/records/stored_value.ts';
import { toWallMs } from '../../kv/records/wall_time.ts';
import { NO_VALUE } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { bytesOfFields, type OfKey, type RequestOf, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys } from '../../protocol/arguments.ts';
import { ask } from '../../protocol/command.ts';
import { type Definition, define, readsKey } from '../../protocol/definition.ts';
import type { KindExchange, ReadReply } from '../../protocol/kind_exchange.ts';
import { AnswerList } from '../collection/answer_list.ts';
import { addBytes, isLongerThanAValue } from '../string/long_ranges.ts';
import type { ByteQueue } from './byte_queue.ts';
import * as encode from './encode.ts';
import { encodeDocument } from './json_value.ts';
import { CHECKSUM_BYTES, Checksum, ValueType } from './layout.ts';
import { type Installed, OwnReads } from './own_reads.ts';
import { versionOfPayload } from './payload.ts';
import { newValueWriter, type ValueWriter } from './value_writers.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** Answers the value in Redis' format, or null. */
    'dump-payload': OfKey &
      InPieces & {
        /** A stream keeps the pending ids whose entries were deleted. */
        readonly isWhole?: boolean | undefined;
        /** Without it they are `short`. A logged transaction stores the answer, so that must not change. */
        readonly backLengths?: encode.BackLengths | undefined;
      };
  }
}

const SLICE_BYTES = size('payload-slice-bytes', 16 * 1024, 64);
const CHECKSUM_BYTES_PER_STEP = 64;
const CANNOT_READ = 'DUMP cannot read this value; use envelopedb export';
const TOO_LARGE = `a dumped value has at most ${VALUE_BYTES_MAX} bytes; use envelopedb export (max value bytes)`;

export function dumpCommand(installed: Installed): Definition {
  return define('dump-payload', {
    commands: {
      DUMP: {
        ...readsKey('keyspace', 'keyspace'),
        help: ['key', "A value in Redis' format, for RESTORE"],
        args: [1, 1],
        parse: ([key], context) =>
          checkKeys([key], context) ??
          ask({
            type: 'dump-payload',
            bucket: context.bucket,
            key,
            isWhole: true,
            ...(mayUse(context, PeerRevision.Redis812) && { backLengths: 'usual' }),
          }),
      },
    },
    is: 'point-read',
    fields: {
      ...field.ofKey,
      isWhole: field.optional(field.flag),
      ...IN_PIECES,
      backLengths: field.optional(field.oneOf('usual', 'short')),
    },
    peerRevision: ({ backLengths }) => (backLengths === undefined ? 0 : PeerRevision.Redis812),
    answersValues: true,
    run: (keys, read) => dump(keys, read, installed()),
    *list(keys, read) {
      const found = keys.find(read.bucket, read.key);
      if (found !== null && isLongerThanAValue(found))
        return yield* dumpInPieces(keys, read, stringLength(found));
      // The exporter's own reads must not add to the answer.
      keys.listing = null;
      return yield* dump(keys, read, installed());
    },
  });
}

/** A bitmap that is longer than a value. */
function* dumpInPieces(keys: LiveKeys, read: OfKey, length: number): Work<Result> {
  const head = concatBytes([Uint8Array.of(ValueType.string), encode.length(length)]);
  const version = versionOfPayload(ValueType.string);
  const answer = AnswerList.whole(keys, head.length + length + version.length + CHECKSUM_BYTES, 'bytes');
  const checksum = new Checksum().add(head);
  answer.add(head);
  yield* addBytes(answer, keys, read, 0, length, (bytes) => addInSlices(checksum, bytes));
  answer.add(concatBytes([version, checksum.add(version).finish()]));
  return answer.result();
}

function* addInSlices(checksum: Checksum, bytes: Uint8Array): Work<void> {
  for (let at = 0; at < bytes.length; at += SLICE_BYTES.value) {
    const slice = bytes.subarray(at, at + SLICE_BYTES.value);
    checksum.add(slice);
    yield slice.length / CHECKSUM_BYTES_PER_STEP;
  }
}

function* dump(
  keys: LiveKeys,
  read: RequestOf<'dump-payload'>,
  { kinds, commands }: ReturnType<Installed>,
): Work<Result> {
  const found = keys.find(read.bucket, read.key);
  if (found === null) return NO_VALUE;
  const { name } = kindOfValue(found);
  const reads = new OwnReads(keys, {
    bucket: read.bucket,
    commands,
    cannotRead: CANNOT_READ,
  });
  let value: readonly [type: number, ...chunks: Uint8Array[]] | null;
  if (isDocument(found)) value = [ValueType.module, ...encodeDocument(found.copy())];
  else if (name === 'string') {
    const reply = yield* reads.ask(['GET', read.key]);
    if (reply.type !== 'bulk' || reply.value === null) throw new Refused(TOO_LARGE);
    value = [ValueType.string, encode.length(reply.value.length), reply.value];
  } else {
    const exchange = kinds.find((kind) => kind.value?.name === name)?.exchange;
    const nowMs = toWallMs(keys.state, Math.floor(Math.max(keys.asOfMs, keys.state.nowMs)));
    const { key, backLengths = 'short' } = read;
    const writer = exchange && newValueWriter(exchange.marker, { key, nowMs, newQueue, backLengths });
    if (!exchange || !writer) throw new Refused(`DUMP cannot write a ${name}; use envelopedb export`);
    value = yield* encodeCollection(exchange, read, writer, reads);
  }
  if (value === null) return NO_VALUE;
  const [type, ...chunks] = value;
  const body = concatBytes([Uint8Array.of(type), ...chunks, versionOfPayload(type)]);
  const checksum = new Checksum();
  yield* addInSlices(checksum, body);
  return { type: 'value', value: concatBytes([body, checksum.finish()]) };
}

function* encodeCollection(
  { marker, exportKey }: KindExchange,
  { key, isWhole }: RequestOf<'dump-payload'>,
  writer: ValueWriter,
  reads: OwnReads,
): Work<[type: number, ...chunks: Uint8Array[]] | null> {
  const exporting = exportKey(key);
  let bytes = 0;
  for (let next = exporting.next([]); next.done !== true;) {
    const step = next.value;
    const replies: ReadReply[] = [];
    if ('records' in step) {
      if (step.records.at(0)?.fields[marker] === 'field') writer.endPage?.();
      const records = isWhole === true ? step.records.concat(step.onlyInPayload ?? []) : step.records;
      for (const { fields, words } of records) {
        const part = String(fields[marker]);
        if (part === 'begin' || part === 'expire') continue;
        const added = bytesOfFields(words.slice(2));
        bytes += added;
        if (bytes > VALUE_BYTES_MAX) throw new Refused(TOO_LARGE);
        writer.add(part, fields);
        yield 4 * recordCost(0, added);
      }
    } else if (!('warning' in step))
      for (const words of 'ask' in step ? step.ask : step.send) replies.push(yield* reads.ask(words));
    next = reads.resume(exporting, replies);
  }
  const value = writer.finish();
  if (value?.module === undefined) return value && [value.type, ...value.chunks];
  // The records leave out zeros, so they do not bound the value.
  const chunks: Buffer[] = [];
  bytes = 0;
  for (const chunk of value.chunks) {
    bytes += chunk.length;
    if (bytes > VALUE_BYTES_MAX) throw new Refused(TOO_LARGE);
    chunks.push(chunk);
    yield recordCost(0, chunk.length);
  }
  return [value.type, ...chunks];
}

function newQueue(): ByteQueue {
  const chunks: Buffer[] = [];
  return {
    push: (chunk) => chunks.push(chunk),
    drain: () => chunks.splice(0),
    clear: () => chunks.splice(0),
  };
}
