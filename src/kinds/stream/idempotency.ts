/** XCFGSET and XIDMPRECORD, and the idempotency ids that XADD takes or derives. `producers.ts` stores them. */

import { compareBytes } from '../../codec/bytes.ts';
import { VarintReader } from '../../codec/varint.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { finish, type Work } from '../../kv/work.ts';
import {
  checkKeys,
  type Invalid,
  invalid,
  isInvalid,
  isWord,
  NOT_AN_INTEGER,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { xxh3 } from '../string/xxh3.ts';
import { BLIND_WRITE, WRITES } from './command_parts.ts';
import { packFields } from './entry_fields.ts';
import { type Message, Producers } from './producers.ts';
import { idTimeOf, Stream } from './stream.ts';
import { type Id, idField, parseId } from './stream_id.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** A null field stays as it is. */
    'stream-set-retention': OfKey & { readonly seconds: number | null; readonly idsMax: number | null };
    'stream-record-message': OfKey & Message & { readonly id: Id };
  }
}

/** What XADD's `IDMP` or `IDMPAUTO` names. */
export interface Sender {
  readonly producer: Uint8Array;
  /** Null: it is derived from the fields. */
  readonly idempotencyId: Uint8Array | null;
}

const ID_BYTES_MAX = 1024;
/** The cost of hashing a field and its value, besides their bytes. */
const PAIR_COST = 2;
const SETTINGS = [
  { word: 'IDMP-DURATION', max: 86_400, unit: 'seconds' },
  { word: 'IDMP-MAXSIZE', max: 10_000, unit: 'entries' },
];

export const IDEMPOTENCY = [
  define('stream-set-retention', {
    commands: {
      XCFGSET: {
        ...fast(WRITES),
        help: [
          'key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]',
          'Sets how long a stream keeps idempotency ids, and how many of each producer',
        ],
        args: [1, ANY],
        parse: parseSettings,
      },
    },
    ...BLIND_WRITE,
    fields: { ...field.ofKey, seconds: field.numberOrNull, idsMax: field.numberOrNull },
    run: setRetention,
  }),
  define('stream-record-message', {
    commands: {
      XIDMPRECORD: {
        ...fast(WRITES),
        help: ['key producer idempotency-id id', 'Gives an entry an idempotency id, for imports'],
        args: [4, 4],
        parse: parseRecord,
      },
    },
    ...BLIND_WRITE,
    fields: { ...field.ofKey, producer: field.bytes, idempotencyId: field.bytes, id: idField },
    run: recordMessage,
  }),
];

/** @param words `IDMP producer id`, or `IDMPAUTO producer`. */
export function parseSender([, producer, idempotencyId]: readonly Uint8Array[]): Sender | Invalid {
  const option = idempotencyId === undefined ? 'IDMPAUTO' : 'IDMP';
  if (producer.length === 0) return invalid(`syntax error, ${option} requires a non-empty producer ID`);
  if (idempotencyId?.length === 0) return invalid('syntax error, IDMP requires a non-empty idempotent ID');
  const sender = { producer, idempotencyId: idempotencyId ?? null };
  return checkLengths(sender) ?? sender;
}

/** IDMPAUTO's id is the sum of the hashes of the pairs, since their order does not count in Redis either. */
export function* derivedId(fields: Uint8Array): Work<Uint8Array> {
  let sum = 0n;
  for (const reader = new VarintReader(fields); reader.offset < fields.length;) {
    const start = reader.offset;
    for (let words = 0; words < 2; words++) {
      const length = reader.read();
      reader.offset += Math.max(0, length);
    }
    sum += yield* xxh3(fields.subarray(start, reader.offset));
    yield PAIR_COST;
  }
  const derived = new Uint8Array(8);
  new DataView(derived.buffer).setBigUint64(0, sum);
  return derived;
}

export function derivedIdOfWords(fieldsAndValues: readonly Uint8Array[]): Uint8Array {
  return finish(derivedId(packFields(fieldsAndValues, 0)));
}

function checkLengths({ producer, idempotencyId }: Sender): Invalid | null {
  const bytes = Math.max(producer.length, idempotencyId?.length ?? 0);
  if (bytes <= ID_BYTES_MAX) return null;
  return invalid(
    `a producer's or an idempotency id is ${bytes} bytes, the limit is ${ID_BYTES_MAX} (max idempotency id bytes)`,
  );
}

function parseSettings([key, ...words]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  if (words.length === 0) return invalid('At least one parameter must be specified');
  const values: (number | null)[] = [null, null];
  for (let at = 0; at < words.length; at += 2) {
    const which = SETTINGS.findIndex(({ word }) => isWord(words[at], word));
    if (which < 0 || at + 1 === words.length) return SYNTAX_ERROR;
    const { word, max, unit } = SETTINGS[which];
    if (values[which] !== null) return invalid(`${word} specified multiple times`);
    const value = parseIndex(words[at + 1]);
    if (value === null) return NOT_AN_INTEGER;
    if (value < 1 || value > max) return invalid(`${word} must be between 1 and ${max} ${unit}`);
    values[which] = value;
  }
  const [seconds, idsMax] = values;
  return (
    checkKeys([key], context) ??
    ask({ type: 'stream-set-retention', bucket: context.bucket, key, seconds, idsMax })
  );
}

function* setRetention(keys: LiveKeys, write: RequestOf<'stream-set-retention'>): Work<Result> {
  const stream = Stream.require(keys, write);
  const producers = new Producers(stream, idTimeOf(keys));
  const before = producers.retention;
  const [seconds, idsMax] = [write.seconds ?? before.seconds, write.idsMax ?? before.idsMax];
  if (seconds === before.seconds && idsMax === before.idsMax) return OK;
  yield* producers.setRetention({ seconds, idsMax });
  yield* stream.save();
  return OK;
}

function parseRecord(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, producer, idempotencyId] = args;
  const id = parseId(args[3]);
  if (isInvalid(id)) return id;
  if (producer.length === 0) return invalid('producer ID must be non-empty');
  if (idempotencyId.length === 0) return invalid('idempotent ID must be non-empty');
  return (
    checkKeys([key], context) ??
    checkLengths({ producer, idempotencyId }) ??
    ask({ type: 'stream-record-message', bucket: context.bucket, key, producer, idempotencyId, id })
  );
}

/** The entry may be gone: an RDB file keeps the idempotency ids of trimmed entries. */
function* recordMessage(keys: LiveKeys, write: RequestOf<'stream-record-message'>): Work<Result> {
  const stream = Stream.require(keys, write);
  const producers = new Producers(stream, idTimeOf(keys));
  const known = producers.find(write);
  if (known !== null && compareBytes(known, write.id) !== 0)
    throw new Refused('IID already exists for this producer with a different stream ID');
  if (known !== null || producers.isExpired(write.id)) return OK;
  producers.add(write, write.id);
  yield* stream.save();
  return OK;
}
