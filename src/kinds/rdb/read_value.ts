/**
 * Reads one value of an RDB file or of a DUMP payload, in any encoding, and yields the commands that restore it.
 * Log entries depend on those commands: read `restore_packed.ts` before you change them.
 */

import { knows, PEER_REVISION, PeerRevision } from '../../base/peer_revision.ts';
import { DEADLINE_MS_MAX } from '../../kv/records/wall_time.ts';
import type { KeyReading, KeyWrites } from './key_writes.ts';
import { FIRST_VALKEY_VERSION, ValueType } from './layout.ts';
import {
  intsetItems,
  listpackItems,
  nextItem,
  type Unpack,
  ziplistItems,
  zipmapItems,
} from './packed_lists.ts';
import { RdbError, type RdbInput, type Reading, TOO_LONG } from './rdb_input.ts';
import { readBitmap } from './read_bitmap.ts';
import { readModuleValue } from './read_module.ts';
import { readStream } from './read_stream.ts';
import { readTemplateArray, readTemplateListpack, type Templates } from './read_template.ts';

export interface ValueHead {
  readonly type: number;
  /** The version of the format. */
  readonly version: number;
  readonly expiresAtMs: number | null;
  /** For the idle times of a stream's consumers. Null resets them. */
  readonly nowMs: number | null;
  /** The commands may use what this peer revision has. Default: the latest. */
  readonly revision?: number;
  /** Those of the file. */
  readonly templates?: Templates;
}

type ReadMembers = (input: RdbInput, writes: KeyWrites, head: ValueHead) => KeyReading;
/** Gets the first item of a member, and takes its others from `items`. */
type AddMember = (
  writes: KeyWrites,
  first: Buffer,
  items: Iterator<Buffer, void>,
) => ReturnType<KeyWrites['member']>;

/** A node of a quicklist that is one long element. */
const PLAIN_NODE = 1;
const PACKED_NODE = 2;
/** Lengths that stand for a score without text. */
const SPECIAL_SCORES: Readonly<Record<number, string>> = { 253: 'nan', 254: 'inf', 255: '-inf' };

export const LASTING_MEMBERS = 'members of the set have an expiry: in the copy they never expire';

const element: AddMember = (writes, item) => writes.member('RPUSH', item);
const member: AddMember = (writes, item) => writes.member('SADD', item);
const expiringMember: AddMember = (writes, item, items) => [
  ...writes.member('SADD', item),
  ...(String(nextItem(items)) === '0' ? [] : writes.omit(LASTING_MEMBERS)),
];
const scored: AddMember = (writes, item, items) => writes.member('ZADD', nextItem(items), item);
const field: AddMember = (writes, name, items) => writes.field(name, nextItem(items), null);
const expiringField: AddMember = (writes, name, items) =>
  writes.field(name, nextItem(items), Number(String(nextItem(items))) || null);

const READERS: Readonly<Record<number, ReadMembers>> = {
  [ValueType.list]: repeated(function* (input, writes) {
    yield* writes.member('RPUSH', yield* input.string());
  }),
  [ValueType.listZiplist]: packed(ziplistItems, element),
  [ValueType.quicklistOfZiplists]: repeated(packed(ziplistItems, element)),
  [ValueType.quicklist]: repeated(function* (input, writes) {
    const form = yield* input.length();
    if (form === PLAIN_NODE) yield* writes.member('RPUSH', yield* input.string());
    else if (form === PACKED_NODE) yield* packed(listpackItems, element)(input, writes);
    else throw new RdbError(`a list has a node of the unknown form ${form}`);
  }),

  [ValueType.set]: repeated(function* (input, writes) {
    yield* writes.member('SADD', yield* input.string());
  }),
  [ValueType.intset]: packed(intsetItems, member),
  [ValueType.setListpack]: packed(listpackItems, member),

  [ValueType.sortedSet]: repeated(function* (input, writes) {
    const name = yield* input.string();
    const score = String((yield* input.bytes(8)).readDoubleLE()).replace('Infinity', 'inf');
    yield* writes.member('ZADD', Buffer.from(score), name);
  }),
  [ValueType.sortedSetWithText]: repeated(function* (input, writes) {
    const [name, length] = [yield* input.string(), yield* input.byte()];
    const score = length in SPECIAL_SCORES ? Buffer.from(SPECIAL_SCORES[length]) : yield* input.bytes(length);
    yield* writes.member('ZADD', score, name);
  }),
  [ValueType.sortedSetZiplist]: packed(ziplistItems, scored),
  [ValueType.sortedSetListpack]: packed(listpackItems, scored),

  [ValueType.hash]: repeated(function* (input, writes) {
    yield* writes.field(yield* input.string(), yield* input.string(), null);
  }),
  [ValueType.hashZipmap]: packed(zipmapItems, field),
  [ValueType.hashZiplist]: packed(ziplistItems, field),
  [ValueType.hashListpack]: packed(listpackItems, field),
  *[ValueType.expiringHash](input, writes) {
    const earliestMs = yield* input.time();
    for (let left = yield* input.length(); left > 0; left--) {
      // 0 is a lasting field, and 1 the earliest expiry.
      const later = yield* input.length();
      const expiresAtMs = later === 0 ? null : earliestMs + later - 1;
      yield* writes.field(yield* input.string(), yield* input.string(), expiresAtMs);
    }
  },
  *[ValueType.expiringHashListpack](input, writes) {
    yield* input.time();
    yield* packed(listpackItems, expiringField)(input, writes);
  },
  [ValueType.templateListpack]: (input, writes) => readTemplateListpack(input, writes, null),
  [ValueType.templateListpackById]: (input, writes, { templates = new Map() }) =>
    readTemplateListpack(input, writes, templates),
  [ValueType.templateArray]: (input, writes) => readTemplateArray(input, writes, null),
  [ValueType.templateArrayById]: (input, writes, { templates = new Map() }) =>
    readTemplateArray(input, writes, templates),
  [ValueType.valkeyExpiringHash]: repeated(function* (input, writes) {
    const [name, value, expiresAtMs] = [yield* input.string(), yield* input.string(), yield* input.time()];
    yield* writes.field(name, value, expiresAtMs < 0 ? null : expiresAtMs);
  }),

  [ValueType.stream1]: stream(1),
  [ValueType.stream2]: stream(2),
  [ValueType.stream3]: stream(3),
  [ValueType.stream4]: stream(4),
  [ValueType.stream5]: stream(5),
  [ValueType.module]: readModuleValue,
  *[ValueType.array](input, writes) {
    yield* skipArray(input);
    yield* writes.omit('its type array is not supported');
  },
};

/** The types that Redis 8.12 and Valkey 9.2 have added. */
const LATER_READERS: Readonly<Record<number, ReadMembers>> = {
  [ValueType.bitmap]: readBitmap,
  *[ValueType.expiringSet](input, writes) {
    yield* input.time();
    for (let left = yield* input.length(); left > 0; left--) {
      if ((yield* input.length()) !== 0) yield* writes.omit(LASTING_MEMBERS);
      yield* writes.member('SADD', yield* input.string());
    }
  },
  *[ValueType.expiringSetListpack](input, writes) {
    yield* input.time();
    yield* packed(listpackItems, expiringMember)(input, writes);
  },
  *[ValueType.valkeyPathHash](input, writes) {
    for (let paths = yield* input.length(); paths > 0; paths--) {
      yield* input.string();
      for (let left = 2 * (yield* input.length()); left > 0; left--) yield* input.string();
    }
    yield* writes.omit('its type pathhash is not supported');
  },
};

/** @throws RdbError */
export function* readValue(input: RdbInput, head: ValueHead, writes: KeyWrites): KeyReading {
  const { key } = writes;
  const { expiresAtMs } = head;
  const expiry = expiresAtMs === null ? null : String(Math.max(1, Math.min(expiresAtMs, DEADLINE_MS_MAX)));
  writes.takesFarFields = knows(head.revision ?? PEER_REVISION, PeerRevision.FarDeadlines);
  if (head.type === ValueType.string) {
    yield* writes.command('SET', key, yield* input.string(), ...(expiry === null ? [] : ['PXAT', expiry]));
    return;
  }
  const read = readerOf(head);
  yield* writes.command('DEL', key);
  yield* read(input, writes, head);
  yield* expiry === null ? writes.flush() : writes.command('PEXPIREAT', key, expiry);
}

/** A value does not state its length, so one of an unknown type cannot be skipped. */
function readerOf({ type, version, revision = PEER_REVISION }: ValueHead): ReadMembers {
  const isOnlyValkeys = type === ValueType.valkeyExpiringHash || type === ValueType.valkeyPathHash;
  const isForeign = version >= FIRST_VALKEY_VERSION ? type > ValueType.valkeyPathHash : isOnlyValkeys;
  const read = READERS[type] ?? (knows(revision, PeerRevision.Redis812) ? LATER_READERS[type] : undefined);
  if (read !== undefined && !isForeign) return read;
  throw new RdbError(`a value has the unknown type ${type}: the input is damaged, or from a newer server`);
}

function stream(version: number): ReadMembers {
  return (input, writes, { nowMs }) => readStream(input, writes, { version, nowMs });
}

function repeated(read: ReadMembers): ReadMembers {
  return function* (input, writes, head) {
    for (let left = yield* input.length(); left > 0; left--) yield* read(input, writes, head);
  };
}

function packed(unpack: Unpack, add: AddMember): (input: RdbInput, writes: KeyWrites) => KeyReading {
  return function* (input, writes) {
    const bytes = yield* input.string();
    if (bytes === TOO_LONG) return yield* writes.omitLongValue();
    const items = input.counted(unpack(bytes));
    for (const item of items) yield* add(writes, item, items);
  };
}

/** A count, an optional cursor, and for each element its index, a tag and its value. Tags 1 and 2 are numbers of 8 bytes. */
function* skipArray(input: RdbInput): Reading {
  const count = yield* input.length();
  if ((yield* input.length()) !== 0) yield* input.length();
  for (let left = count; left > 0; left--) {
    yield* input.length();
    const tag = yield* input.length();
    if (tag === 1 || tag === 2) yield* input.skip(8);
    else yield* input.string();
  }
}
