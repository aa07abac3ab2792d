/**
 * RESTORE of a payload that is too large to parse in one turn of the event loop. The log holds the payload itself, and each replica
 * turns it into writes while it applies the entry, in slices.
 *
 * So the limits below, and the commands that the readers yield for these types, decide what an entry writes. They must not change:
 * another encoding or a correction needs a new `revision`.
 */

import { toError } from '../../base/errors.ts';
import { mayUse, PeerRevision } from '../../base/peer_revision.ts';
import { size } from '../../base/sizes.ts';
import { isPointWrite, runPoint } from '../../kv/operations/operation.ts';
import { nested } from '../../kv/operations/request_codec.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import {
  bytesOfFields,
  type PointWrite,
  type RequestOf,
  VALUE_BYTES_MAX,
} from '../../kv/requests/request.ts';
import { isWork, recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { type Invalid, invalid, isInvalid, isWord } from '../../protocol/arguments.ts';
import { type CommandContext, type Commands, DEFAULT_LIMITS } from '../../protocol/command.ts';
import { type Definition, define } from '../../protocol/definition.ts';
import { withoutAnswers } from '../json/command_parts.ts';
import { type KeyPart, KeyWrites, toBuffer } from './key_writes.ts';
import { CHECKSUM_BYTES, Checksum, LENGTH_64, ValueType } from './layout.ts';
import { LONG_PIECE_BYTES, readLongString } from './long_string.ts';
import { formatOfType } from './module_format.ts';
import { ENDS_EARLY, openPayload } from './payload.ts';
import { MORE, OVER_BUDGET, RdbError, RdbInput, type Reading } from './rdb_input.ts';
import { moduleName, WHOLE_REVISION } from './read_module.ts';
import { readValue } from './read_value.ts';
import { BAD_FORMAT, describeDamage, notWhole, replaceKey, writeOf } from './restored_key.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** The writes follow those of the payload, and set the expiry. */
    'restore-packed': PointWrites['restore-payload'] & {
      readonly payload: Uint8Array;
      /** The peer revision by whose rules the payload is read, for the types whose rules depend on it. */
      readonly revision?: number | undefined;
    };
  }
}

type Restore = RequestOf<'restore-packed'>;

/** The most bytes in the arguments of a payload's commands. It leaves room for all that DUMP writes, and for Redis' compression. */
const BYTES_MAX = 4 * VALUE_BYTES_MAX;
/** What a reader may go through without a pause. A stream's entry with the most fields is below it. */
const STEP_ITEMS_MAX = 200_000;
const TOO_LARGE = `a restored value expands to at most ${BYTES_MAX} bytes, and a document or node in it has at most ${STEP_ITEMS_MAX} items; use envelopedb import (max restored bytes)`;
const MODULES = ['ReJSON-RL 2', 'ReJSON-RL 3', 'ReJSON-RL 4', 'vectorset 0'];
/** The request for one of these types always has a `revision`. */
const REDIS_8_TYPES: readonly number[] = [
  ValueType.stream4,
  ValueType.stream5,
  ValueType.templateListpack,
  ValueType.templateArray,
];
const REDIS_8_REVISION = 20;
/** The types whose rules changed with `WHOLE_REVISION`. */
const WHOLE_TYPES: readonly number[] = [
  ValueType.string,
  ValueType.module,
  ValueType.stream1,
  ValueType.stream2,
  ValueType.stream3,
  ValueType.stream4,
  ValueType.stream5,
];
const CHUNK_BYTES = size('payload-chunk-bytes', 16 * 1024, 7);
/** Summing or expanding this many bytes takes about a microsecond, as does reading an item. */
const BYTES_PER_STEP = 128;
const COMMAND_STEPS = 10;

export function restorePacked(commands: () => Commands): Definition {
  return define('restore-packed', {
    tag: 'restore-payload-v2',
    is: 'point-write',
    fields: {
      ...field.ofKey,
      replaces: field.flag,
      writes: field.list(nested(isPointWrite, 'RESTORE')),
      payload: field.bytes,
      revision: field.optional(field.number),
    },
    peerRevision: ({ revision }) => revision ?? 0,
    isBlind: () => true,
    wholeValueBytes: (_keys, { payload }) => payload.length,
    run: (keys, restore) => replaceKey(keys, restore, (drafted) => build(drafted, restore, commands())),
  });
}

/** Keeps out of the log what this release would refuse, and a later one that replays the entry might read. */
export function checkType(payload: Uint8Array, context: CommandContext): Invalid | null {
  const [type] = payload;
  if (type !== ValueType.module && laterRevision(payload) !== null) return null;
  if (type >= ValueType.bitmap && type <= ValueType.expiringSet && mayUse(context, PeerRevision.Redis812))
    return null;
  if (type > ValueType.stream5) return invalid(describeDamage(`the type ${type} is not supported`));
  if (type !== ValueType.module) return null;
  if (payload[1] !== LENGTH_64) return invalid(BAD_FORMAT);
  const id = toBuffer(payload).readBigUInt64BE(2);
  const [name, version] = [moduleName(id), Number(id & 1023n)];
  return MODULES.includes(`${name} ${version}`) ||
    formatOfType(name, version, context.commonRevision?.() ?? 0) !== undefined
    ? null
    : invalid(notWhole(`its type ${name} (version ${version}) is not supported`));
}

/** The request's `revision`, if the payload needs one. */
export function laterRevision([type]: Uint8Array): { revision: number } | null {
  if (WHOLE_TYPES.includes(type)) return { revision: WHOLE_REVISION };
  return REDIS_8_TYPES.includes(type) ? { revision: REDIS_8_REVISION } : null;
}

/** @throws Refused */
export function* build(keys: LiveKeys, restore: Restore, commands: Commands, parse = writeOf): Work<void> {
  const { bucket, key, payload, writes, revision = REDIS_8_REVISION } = restore;
  const context = {
    ...DEFAULT_LIMITS,
    commands,
    bucket,
    used: [],
    commonRevision: () => revision,
  };
  let [bytes, isEmpty] = [0, true];
  for (const part of partsOf(toBuffer(key), toBuffer(payload), revision)) {
    if (typeof part === 'number') {
      yield part;
      continue;
    }
    if (part.type === 'omission') throw new Refused(notWhole(part.why));
    bytes += bytesOfFields(part.words) - key.length - part.words[0].length;
    if (bytes > BYTES_MAX) throw new Refused(TOO_LARGE);
    const write = parse(part.words, context);
    if (isInvalid(write)) throw new Refused(write.message);
    isEmpty &&= isWord(part.words[0], 'DEL');
    yield COMMAND_STEPS + part.words.length + recordCost(key.length, 0);
    // An entry of revision 20 stores a document with its numbers spelled as they are given.
    const isAsGiven = write.type === 'json-put' && revision < WHOLE_REVISION;
    yield* run(keys, isAsGiven ? (withoutAnswers(write) as PointWrite) : write);
  }
  if (isEmpty) throw new Refused(BAD_FORMAT);
  for (const write of writes) yield* run(keys, write);
  keys.touchedBytes = bytes;
}

function* run(keys: LiveKeys, write: PointWrite): Work<void> {
  // Each write reads the key's record again, which must not add up to the limit of one command.
  keys.touchedBytes = 0;
  const started = runPoint(keys, write);
  const result = isWork(started) ? yield* started : started;
  if (result.type === 'error') throw new Refused(describeDamage(result.message));
}

/** Yields the parts of the value, and between them the cost of reading. @throws Refused */
function* partsOf(key: Buffer, payload: Buffer, revision: number): Generator<KeyPart | number> {
  try {
    const checksum = new Checksum();
    for (const chunk of chunksOf(payload.subarray(0, -CHECKSUM_BYTES))) {
      checksum.add(chunk);
      yield chunk.length / BYTES_PER_STEP;
    }
    const { body, version } = openPayload(payload, checksum);
    const budget = { expandedBytes: BYTES_MAX, items: STEP_ITEMS_MAX };
    const [input, chunks] = [new RdbInput(budget), chunksOf(body.subarray(1))];
    const head = { type: body[0], version, expiresAtMs: null, nowMs: null, revision };
    let { expandedBytes } = budget;
    const writes = new KeyWrites(key);
    const isLong = revision >= WHOLE_REVISION && isLongString(body);
    for (const part of isLong ? longStringParts(input, writes) : readValue(input, head, writes)) {
      yield STEP_ITEMS_MAX - budget.items + (expandedBytes - budget.expandedBytes) / BYTES_PER_STEP;
      [budget.items, expandedBytes] = [STEP_ITEMS_MAX, budget.expandedBytes];
      if (part !== MORE) yield part;
      else {
        const next = chunks.next();
        if (next.done === true) throw new RdbError(ENDS_EARLY);
        input.push(next.value);
      }
    }
  } catch (error) {
    // Reading touches no store, so any error is the payload's. If it escaped, the entry would stop every replica.
    const { message } = toError(error);
    throw new Refused(message === OVER_BUDGET ? TOO_LARGE : describeDamage(message));
  }
}

function isLongString(body: Buffer): boolean {
  if (body[0] !== ValueType.string) return false;
  const input = new RdbInput();
  input.push(body.subarray(1));
  const head = input.stringHead().next();
  return head.done === true && head.value.plainBytes > VALUE_BYTES_MAX;
}

function* longStringParts(input: RdbInput, writes: KeyWrites): Reading<void, KeyPart | number> {
  for (const parts of readLongString(input, yield* input.stringHead(), writes))
    yield* parts === MORE ? [parts] : [...parts, LONG_PIECE_BYTES / BYTES_PER_STEP];
}

function* chunksOf(bytes: Buffer): Generator<Buffer, void> {
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES.value)
    yield bytes.subarray(at, at + CHUNK_BYTES.value);
}
