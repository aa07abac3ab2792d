/**
 * Reads a stream of an RDB file: its nodes of entries, its counters, and its groups.
 *
 * Version 2 (Redis 7.0) added counters, 3 (7.2) a consumer's last activity, 4 (8.6) idempotency ids, and 5 (8.8) released entries.
 * A node is a listpack whose ids are relative to the node's:
 *
 *     live entries | deleted entries | n | n common fields | 0 | entry...
 *     entry   flags | ms | sequence | n values, or: m | m fields with values | the number of its items
 */

import { DEFAULT_RETENTION } from '../stream/producers.ts';
import type { KeyReading, KeyWrites } from './key_writes.ts';
import { STREAM_ID_BYTES } from './layout.ts';
import { listpackItems, nextItem } from './packed_lists.ts';
import { RdbError, type RdbInput, type Reading, TOO_LONG } from './rdb_input.ts';

const DELETED = 1n;
const HAS_COMMON_FIELDS = 2n;
/** An entry with more fields would not fit into a command. */
const FIELDS_MAX = 60_000;

interface StreamForm {
  readonly version: number;
  readonly nowMs: number | null;
}

export function* readStream(input: RdbInput, writes: KeyWrites, form: StreamForm): KeyReading {
  const { version } = form;
  const { key } = writes;
  let entries = 0;
  for (let left = yield* input.length(); left > 0; left--) entries += yield* readNode(input, writes);
  if (entries === 0) yield* writes.command('XADD', key, 'MAXLEN', '0', '0-1', '', '');
  yield* input.length();
  const lastId = yield* readId(input);
  let added = Number.POSITIVE_INFINITY;
  if (version === 1) yield* writes.command('XSETID', key, lastId, 'ENTRIESADDED', String(entries));
  else {
    const [_firstId, deletedId] = [yield* readId(input), yield* readId(input)];
    added = yield* input.length();
    yield* writes.command('XSETID', key, lastId, 'ENTRIESADDED', String(added), 'MAXDELETEDID', deletedId);
  }
  for (let left = yield* input.length(); left > 0; left--) {
    const [group, deliveredId] = [yield* input.string(), yield* readId(input)];
    // An unknown count is stored as 2^64 - 1.
    const read = version === 1 ? null : yield* input.length();
    const option = read === null || read > added ? [] : ['ENTRIESREAD', String(read)];
    yield* writes.command('XGROUP', 'CREATE', key, group, deliveredId, ...option);
    yield* readConsumers(input, writes, group, form);
  }
  if (version >= 4) yield* readIdempotency(input, writes);
}

/** Returns the number of entries. */
function* readNode(input: RdbInput, writes: KeyWrites): KeyReading<number> {
  const [base, bytes] = [yield* input.string(), yield* input.string()];
  if (base.length !== STREAM_ID_BYTES) throw new RdbError("the id of a stream's node is damaged");
  if (bytes === TOO_LONG) {
    yield* writes.omitLongValue();
    return 0;
  }
  const items = input.counted(listpackItems(bytes));
  const integer = (): bigint => {
    const text = nextItem(items).toString('latin1');
    if (!/^-?\d{1,19}$/.test(text)) throw new RdbError("a stream's node has text in place of a number");
    return BigInt(text);
  };
  /** Keeps no more than a command could hold. */
  const some = (count: number): Buffer[] => {
    const taken: Buffer[] = [];
    for (let left = count; left > 0; left--) {
      const item = nextItem(items);
      if (taken.length <= 2 * FIELDS_MAX) taken.push(item);
    }
    return taken;
  };
  const total = integer() + integer();
  const commonCount = Number(integer());
  const common = some(commonCount);
  integer();
  let entries = 0;
  for (let left = total; left > 0n; left--) {
    const flags = integer();
    const id = [0, 8].map((at) => BigInt.asUintN(64, base.readBigUInt64BE(at) + integer())).join('-');
    const fields =
      flags & HAS_COMMON_FIELDS
        ? some(commonCount).flatMap((value, at) => [common[at], value])
        : some(2 * Number(integer()));
    integer();
    if (flags & DELETED) continue;
    entries++;
    if (fields.length > 2 * FIELDS_MAX) yield* writes.omit(`an entry has over ${FIELDS_MAX} fields`);
    else yield* writes.commandOf(['XADD', writes.key, id, ...fields]);
  }
  if (items.next().done !== true) throw new RdbError("a stream's node has more entries than it states");
  return entries;
}

/** The group lists its pending entries before the consumers say whose they are, so that list is held in memory. */
function* readConsumers(
  input: RdbInput,
  writes: KeyWrites,
  group: Buffer,
  { version, nowMs }: StreamForm,
): KeyReading {
  const pending = new Map<string, readonly [deliveredAtMs: number, deliveries: bigint]>();
  for (let left = yield* input.length(); left > 0; left--)
    pending.set(yield* readRawId(input), [yield* input.time(), yield* input.exactLength()]);
  /** @param consumer Null releases the entry. */
  function* claim(consumer: Buffer | null): KeyReading {
    const id = yield* readRawId(input);
    const delivery = pending.get(id);
    if (delivery === undefined) throw new RdbError(`a consumer holds the entry ${id}, which is not pending`);
    const forced = ['RETRYCOUNT', String(delivery[1]), 'FORCE'];
    yield* consumer === null
      ? writes.command('XNACK', writes.key, group, 'FAIL', 'IDS', '1', id, ...forced)
      : writes.command(
          'XCLAIM',
          writes.key,
          group,
          consumer,
          '0',
          id,
          'TIME',
          String(delivery[0]),
          ...forced,
          'JUSTID',
        );
  }
  for (let left = yield* input.length(); left > 0; left--) {
    const [consumer, seenAtMs] = [yield* input.string(), yield* input.time()];
    const activeAtMs = version >= 3 ? yield* input.time() : seenAtMs;
    for (let held = yield* input.length(); held > 0; held--) yield* claim(consumer);
    const named = [writes.key, group, consumer];
    if (nowMs === null) yield* writes.command('XGROUP', 'CREATECONSUMER', ...named);
    else {
      const since = (ms: number): string => String(Math.max(0, nowMs - Math.max(0, ms)));
      yield* writes.command(
        'XGROUP',
        'SETCONSUMER',
        ...named,
        since(seenAtMs),
        activeAtMs < 0 ? '-1' : since(activeAtMs),
      );
    }
  }
  for (let left = version >= 5 ? yield* input.length() : 0; left > 0; left--) yield* claim(null);
}

/** Two settings, the ids of each producer, and two counters. */
function* readIdempotency(input: RdbInput, writes: KeyWrites): KeyReading {
  const { key } = writes;
  const [seconds, idsMax, producers] = [yield* input.length(), yield* input.length(), yield* input.length()];
  const isDefault = seconds === DEFAULT_RETENTION.seconds && idsMax === DEFAULT_RETENTION.idsMax;
  // With the default settings it changes nothing. It shows that the stream has producers, which may have no ids.
  if (!isDefault || producers > 0)
    yield* writes.command('XCFGSET', key, 'IDMP-DURATION', String(seconds), 'IDMP-MAXSIZE', String(idsMax));
  for (let left = producers; left > 0; left--) {
    const producer = yield* input.string();
    for (let ids = yield* input.length(); ids > 0; ids--) {
      const [idempotencyId, id] = [yield* input.string(), yield* readId(input)];
      yield* writes.command('XIDMPRECORD', key, producer, idempotencyId, id);
    }
  }
  yield* input.length();
  yield* input.length();
}

function* readId(input: RdbInput): Reading<string> {
  return `${yield* input.exactLength()}-${yield* input.exactLength()}`;
}

function* readRawId(input: RdbInput): Reading<string> {
  const bytes = yield* input.bytes(STREAM_ID_BYTES);
  return `${bytes.readBigUInt64BE(0)}-${bytes.readBigUInt64BE(8)}`;
}
