/** DUMP. It runs the exporter of the key's kind against the keys themselves, and encodes its records as an RDB export does. */

import { EnvelopeError } from '../../base/errors.ts';
import { PeerRevision } from '../../base/peer_revision.ts';
import { size } from '../../base/sizes.ts';
import { concatBytes, utf8 } from '../../codec/bytes.ts';
import { isPoint, runPoint } from '../../kv/operations/operation.ts';
import { kindOfValue } from '../../kv/records/kind.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { isDocument } from '../../kv/records/stored_value.ts';
import { NO_VALUE } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { bytesOfFields, type OfKey, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { isWork, recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { type Commands, DEFAULT_LIMITS } from '../../protocol/command.ts';
import { makeCommand } from '../../protocol/command_table.ts';
import { type Definition, define, type Kind, oneKey, readsKey } from '../../protocol/definition.ts';
import type { Exporting, KindExchange, ReadReply, Words } from '../../protocol/kind_exchange.ts';
import * as encode from './encode.ts';
import { encodeDocument } from './json_value.ts';
import { Checksum, ValueType } from './layout.ts';
import { type ByteQueue, VALUE_WRITERS } from './value_writers.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** Answers the value in Redis' format, or null. */
    'dump-payload': OfKey;
  }
}

/** All kinds and their commands, which include this one. */
export type Installed = () => { readonly kinds: readonly Kind[]; readonly commands: Commands };

/** The first version of the format that has the type; 9, of Redis 5, for the others. Redis refuses a later version than its own. */
const VERSIONS: Readonly<Record<number, number>> = {
  [ValueType.stream2]: 10,
  [ValueType.expiringHash]: 12,
  [ValueType.stream5]: 14,
};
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
        parse: oneKey((key, bucket) => ({ type: 'dump-payload', bucket, key })),
      },
    },
    is: 'point-read',
    fields: field.ofKey,
    peerRevision: PeerRevision.Payloads,
    answersValues: true,
    run: (keys, read) => dump(keys, read, installed()),
  });
}

function* dump(keys: LiveKeys, read: OfKey, { kinds, commands }: ReturnType<Installed>): Work<Result> {
  const found = keys.find(read.bucket, read.key);
  if (found === null) return NO_VALUE;
  const { name } = kindOfValue(found);
  const ask = (words: Words) => answer(keys, read.bucket, commands, words);
  let value: readonly [type: number, ...chunks: Uint8Array[]] | null;
  if (isDocument(found)) value = [ValueType.module, ...encodeDocument(found.copy())];
  else if (name === 'string') {
    const reply = yield* ask(['GET', read.key]);
    if (reply.type !== 'bulk' || reply.value === null) throw new Refused(TOO_LARGE);
    value = [ValueType.string, encode.length(reply.value.length), reply.value];
  } else {
    const exchange = kinds.find((kind) => kind.value?.name === name)?.exchange;
    if (exchange === undefined || !(exchange.marker in VALUE_WRITERS))
      throw new Refused(`DUMP cannot write a ${name}; use envelopedb export`);
    value = yield* encodeCollection(
      exchange,
      read.key,
      Math.floor(Math.max(keys.asOfMs, keys.state.nowMs)),
      ask,
    );
  }
  if (value === null) return NO_VALUE;
  const [type, ...chunks] = value;
  const body = concatBytes([Uint8Array.of(type), ...chunks, Uint8Array.of(VERSIONS[type] ?? 9, 0)]);
  const checksum = new Checksum();
  for (let at = 0; at < body.length; at += SLICE_BYTES.value) {
    const slice = body.subarray(at, at + SLICE_BYTES.value);
    checksum.add(slice);
    yield slice.length / CHECKSUM_BYTES_PER_STEP;
  }
  return { type: 'value', value: concatBytes([body, checksum.finish()]) };
}

function* encodeCollection(
  { marker, exportKey }: KindExchange,
  key: Uint8Array,
  nowMs: number,
  ask: (words: Words) => Work<ReadReply>,
): Work<[type: number, ...chunks: Uint8Array[]] | null> {
  const writer = VALUE_WRITERS[marker]({ nowMs, newQueue });
  const exporting = exportKey(key);
  let bytes = 0;
  for (let next = exporting.next([]); next.done !== true; ) {
    const step = next.value;
    const replies: ReadReply[] = [];
    if ('records' in step) {
      if (step.records.at(0)?.fields[marker] === 'field') writer.endPage?.();
      for (const { fields, words } of step.records) {
        const part = String(fields[marker]);
        if (part === 'begin' || part === 'expire') continue;
        const added = bytesOfFields(words.slice(2));
        bytes += added;
        if (bytes > VALUE_BYTES_MAX) throw new Refused(TOO_LARGE);
        writer.add(part, fields);
        yield 4 * recordCost(0, added);
      }
    } else if (!('warning' in step))
      for (const words of 'ask' in step ? step.ask : step.send) replies.push(yield* ask(words));
    next = resume(exporting, replies);
  }
  const value = writer.finish();
  return value && [value.type, ...value.chunks];
}

/** Any other error would stop the node. */
function resume(exporting: Exporting, replies: readonly ReadReply[]): ReturnType<Exporting['next']> {
  try {
    return exporting.next(replies);
  } catch (error) {
    throw error instanceof EnvelopeError ? new Refused(CANNOT_READ) : error;
  }
}

function newQueue(): ByteQueue {
  const chunks: Buffer[] = [];
  return {
    push: (chunk) => chunks.push(chunk),
    drain: () => chunks.splice(0),
    clear: () => chunks.splice(0),
  };
}

/** @throws Refused with the command's error */
function* answer(keys: LiveKeys, bucket: string, commands: Commands, words: Words): Work<ReadReply> {
  const [verb, ...args] = words.map((word) => (typeof word === 'string' ? utf8(word) : word));
  const commonRevision = (): number => PeerRevision.Payloads;
  const command = makeCommand(verb, args, { ...DEFAULT_LIMITS, commands, bucket, used: [], commonRevision });
  if (command.verb !== 'ask' || !isPoint(command.request)) throw new Refused(CANNOT_READ);
  const started = runPoint(keys, command.request);
  const result = isWork(started) ? yield* started : started;
  if (result.type === 'error') throw new Refused(result);
  return replyOf(result);
}

/** What a client would read in RESP2. */
function replyOf(result: Result): ReadReply {
  switch (result.type) {
    case 'value':
      return { type: 'bulk', value: result.value };
    case 'word':
      return { type: 'simple', text: result.word };
    case 'double':
      return { type: 'bulk', value: utf8(String(result.value).replace('Infinity', 'inf')) };
    case 'count':
      return { type: 'integer', value: result.count };
    case 'integer':
      return { type: 'integer', value: Number(result.value) };
    case 'list':
    case 'map':
      // Names at the start of a map only choose a form for RESP3.
      if (result.type === 'map' && result.items.at(0)?.type === 'names') return replyOf(result.items[1]);
      return { type: 'array', items: result.items.map(replyOf) };
    case 'nothing':
      return { type: 'array', items: null };
    default:
      throw new Refused(CANNOT_READ);
  }
}
