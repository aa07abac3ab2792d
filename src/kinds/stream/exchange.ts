/**
 * Export and import of streams: the entries, the counters, and then each group with its consumers and pending entries.
 *
 * Groups are read before the stream's last id, and entries only up to that id. So the records fit together even if the stream is in
 * use, and an entry may be delivered again after an import, but is not skipped.
 */

import { EnvelopeError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import { printable } from '../../protocol/arguments.ts';
import {
  type Exporting,
  type ExportRecord,
  integerOf,
  itemsOf,
  type ReadReply,
} from '../../protocol/kind_exchange.ts';
import {
  bytesOfReply,
  collectionExchange,
  type MakeRecord,
  Pager,
  type Part,
} from '../collection/exchange.ts';
import { DEFAULT_RETENTION } from './producers.ts';

const PARTS = {
  entry: (key, { word, list }) => ['XADD', key, word('id'), ...list('fields')],
  // No command only creates a stream. `counters` sets the last id back.
  empty: (key) => ['XADD', key, 'MAXLEN', '0', '0-1', '', ''],
  counters: (key, { word, option }) => [
    'XSETID',
    key,
    word('last_id'),
    ...option('ENTRIESADDED', 'entries_added'),
    ...option('MAXDELETEDID', 'max_deleted_id'),
  ],
  retention: (key, { word }) => [
    'XCFGSET',
    key,
    'IDMP-DURATION',
    word('seconds'),
    'IDMP-MAXSIZE',
    word('ids_max'),
  ],
  group: (key, { word, option }) => [
    'XGROUP',
    'CREATE',
    key,
    word('group'),
    word('last_id'),
    ...option('ENTRIESREAD', 'entries_read'),
  ],
  consumer(key, { word, option }) {
    const named = [key, word('group'), word('consumer')];
    // The times are optional.
    return option('IDLE', 'idle_ms').length === 0
      ? ['XGROUP', 'CREATECONSUMER', ...named]
      : ['XGROUP', 'SETCONSUMER', ...named, word('idle_ms'), word('inactive_ms')];
  },
  pending: (key, { word, option }) => [
    'XCLAIM',
    key,
    word('group'),
    word('consumer'),
    '0',
    word('id'),
    ...option('IDLE', 'idle_ms'),
    ...option('RETRYCOUNT', 'deliveries'),
    'FORCE',
    'JUSTID',
  ],
  released: (key, { word, option }) => [
    ...['XNACK', key, word('group'), 'FAIL', 'IDS', '1', word('id')],
    ...option('RETRYCOUNT', 'deliveries'),
    'FORCE',
  ],
} satisfies Record<string, Part>;

type Make = MakeRecord<keyof typeof PARTS>;
/** The fields of a reply of XINFO. Before version 7, Redis has no counters. */
type Info = Readonly<Record<string, ReadReply>>;

/** Each pending entry of a page is read, to see whether it still exists. */
const PENDING_PAGE = size('export-pending-entries', 64, 2);
/** The idle time that XPENDING gives an entry that XNACK has released. */
const RELEASED = -1;
const SEQUENCE_MAX = 2n ** 64n - 1n;
/** The errors for a stream or group that was deleted meanwhile. */
const GONE = /^(NOGROUP |ERR no such key)/;

export const STREAM_EXCHANGE = collectionExchange({
  marker: 'stream',
  sizeVerb: 'XLEN',
  parts: PARTS,
  exportMembers: exportStream,
});

function* exportStream(key: Uint8Array, record: Make): Exporting {
  const [groups, described] = yield { send: ['GROUPS', 'STREAM'].map((part) => ['XINFO', part, key]) };
  if (itemsUnlessGone(described).length === 0) return;
  const info = infoOf(described);
  const lastId = textOf(info['last-generated-id']);
  if ((yield* exportEntries(key, lastId, record)) === 0) yield { records: [record('empty', {})] };
  const counters = record('counters', {
    last_id: lastId,
    ...optional('entries_added', info['entries-added']),
    ...optional('max_deleted_id', info['max-deleted-entry-id']),
  });
  yield { records: [{ ...counters, compared: [lastId] }] };
  yield* exportRetention(key, info, record);
  for (const group of itemsUnlessGone(groups)) yield* exportGroup(key, infoOf(group), lastId, record);
}

/** No command lists the idempotency ids themselves. */
function* exportRetention(key: Uint8Array, info: Info, record: Make): Exporting {
  if (!('idmp-duration' in info)) return;
  const [seconds, idsMax, ids] = ['idmp-duration', 'idmp-maxsize', 'iids-tracked'].map((name) =>
    integerOf(info[name]),
  );
  if (seconds !== DEFAULT_RETENTION.seconds || idsMax !== DEFAULT_RETENTION.idsMax)
    yield { records: [record('retention', { seconds, ids_max: idsMax })] };
  if (ids > 0)
    yield {
      warning: `the stream '${printable(key)}' has idempotency ids (XADD IDMP): no command lists them, so they are neither exported nor compared`,
    };
}

/** Returns the number of entries. */
function* exportEntries(key: Uint8Array, lastId: string, record: Make): Exporting<number> {
  const pager = new Pager();
  let exported = 0;
  for (let from = '-'; ;) {
    const page = yield* pager.read((count) => ['XRANGE', key, from, lastId, 'COUNT', String(count)]);
    const entries = page
      .map(itemsOf)
      .map(([id, fields]) => ({ id: textOf(id), fields: itemsOf(fields).map(bytesOfReply) }));
    yield { records: entries.map((entry) => record('entry', entry)) };
    exported += entries.length;
    const reached = entries.at(-1)?.id ?? lastId;
    if (pager.wasShort || reached === lastId) return exported;
    from = idAfter(reached);
  }
}

function* exportGroup(key: Uint8Array, info: Info, lastId: string, record: Make): Exporting {
  const group = bytesOfReply(info.name);
  const deliveredId = textOf(info['last-delivered-id']);
  const created = record('group', {
    group,
    last_id: deliveredId,
    ...optional('entries_read', info['entries-read']),
  });
  const [listed] = yield { send: [['XINFO', 'CONSUMERS', key, group]] };
  const consumers = itemsUnlessGone(listed).map((one) => {
    // Before version 7.2, `idle` counts from the last delivery.
    const { name, idle, inactive = idle } = infoOf(one);
    const consumer = bytesOfReply(name);
    const times = { idle_ms: Math.max(0, integerOf(idle)), inactive_ms: Math.max(-1, integerOf(inactive)) };
    const redisWords = record('consumer', { group, consumer }).words;
    return { ...record('consumer', { group, consumer, ...times }), redisWords, compared: [group, consumer] };
  });
  yield { records: [{ ...created, compared: [group, deliveredId] }] };
  const dropped = yield* exportPending(key, group, lastId, record);
  // Restoring a pending entry makes its consumer active, so the times come last.
  yield { records: consumers };
  if (dropped === 0) return;
  const place = `the group '${printable(group)}' of the stream '${printable(key)}'`;
  yield { warning: `${place} has ${dropped} pending ids whose entries were deleted: they are left out` };
}

/** XCLAIM cannot restore the pending id of a deleted entry. Returns the number of those. */
function* exportPending(key: Uint8Array, group: Uint8Array, lastId: string, record: Make): Exporting<number> {
  let dropped = 0;
  for (let from = '-'; ;) {
    const [page] = yield { send: [['XPENDING', key, group, from, lastId, String(PENDING_PAGE.value)]] };
    const pending = itemsUnlessGone(page)
      .map(itemsOf)
      .map(([id, consumer, idleMs, deliveries]) => ({
        group,
        consumer: bytesOfReply(consumer),
        id: textOf(id),
        idle_ms: integerOf(idleMs),
        deliveries: textOrNumber(deliveries),
      }));
    if (pending.length === 0) return dropped;
    const entries = yield { ask: pending.map(({ id }) => ['XRANGE', key, id, id]) };
    const kept = pending.filter((_one, at) => itemsOf(entries[at]).length > 0);
    const deleted = pending.filter((_one, at) => itemsOf(entries[at]).length === 0);
    dropped += deleted.length;
    const [records, onlyInPayload] = [kept, deleted].map((some) =>
      some.map((one) => pendingRecord(one, record)),
    );
    yield { records, onlyInPayload };
    const reached = pending[pending.length - 1].id;
    if (pending.length < PENDING_PAGE.value || reached === lastId) return dropped;
    from = idAfter(reached);
  }
}

function pendingRecord(
  one: { group: Uint8Array; consumer: Uint8Array; id: string; idle_ms: number; deliveries: string | number },
  record: Make,
): ExportRecord {
  const { group, consumer, id, deliveries } = one;
  // Redis counts further than a node does.
  const compared = [group, consumer, id, String(Math.min(Number(deliveries), Number.MAX_SAFE_INTEGER))];
  if (one.idle_ms === RELEASED && consumer.length === 0)
    return { ...record('released', { group, id, deliveries }), compared };
  return { ...record('pending', { ...one, idle_ms: Math.max(0, one.idle_ms) }), compared };
}

/** Redis has exclusive ranges only since version 6.2. */
function idAfter(id: string): string {
  const [ms, sequence] = id.split('-').map(BigInt);
  return sequence === SEQUENCE_MAX ? `${ms + 1n}-0` : `${ms}-${sequence + 1n}`;
}

function itemsUnlessGone(reply: ReadReply): readonly ReadReply[] {
  if (reply.type !== 'error') return itemsOf(reply);
  if (GONE.test(reply.text)) return [];
  throw new EnvelopeError('REPLY', reply.text);
}

function infoOf(reply: ReadReply): Info {
  const items = itemsOf(reply);
  return Object.fromEntries(
    items.flatMap((name, at) => (at % 2 === 0 ? [[textOf(name), items[at + 1]]] : [])),
  );
}

function optional(name: string, reply: ReadReply | undefined): Record<string, string | number> {
  const isMissing = reply === undefined || (reply.type === 'bulk' && reply.value === null);
  return isMissing ? {} : { [name]: textOrNumber(reply) };
}

function textOrNumber(reply: ReadReply): string | number {
  return reply.type === 'integer' ? reply.value : textOf(reply);
}

function textOf(reply: ReadReply): string {
  if (reply.type === 'big-integer') return String(reply.value);
  return reply.type === 'simple' ? reply.text : fromUtf8(bytesOfReply(reply));
}
