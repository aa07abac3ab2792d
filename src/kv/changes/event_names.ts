/** Which keyspace events each write sends, with Redis' names. A write that is not listed sends none. */

import type { Expiry, PointWrite, RequestOf } from '../requests/request.ts';
import type { EventClass } from './event_flags.ts';

export type KeyEvent = readonly [eventClass: EventClass, name: string];

/** A key that a write has changed. */
export interface Written {
  /** Its place among the keys that the write names. */
  readonly at: number;
  readonly isGone: boolean;
  /** The write's time, on the scale of the wall clocks. */
  readonly wallMs: number;
}

export type Rule<Write> = (write: Write, key: Written) => readonly KeyEvent[];
type Naming<Write> = string | ((write: Write, key: Written) => string);

const DEL: KeyEvent = ['g', 'del'];

/** A write that changes a value. If nothing is left of it, `del` follows. */
function edits<Write>(eventClass: EventClass, name: Naming<Write>): Rule<Write> {
  if (typeof name !== 'string') return (write, key) => edits<Write>(eventClass, name(write, key))(write, key);
  const events: readonly KeyEvent[] = [[eventClass, name]];
  return (_write, { isGone }) => (isGone ? [...events, DEL] : events);
}

/** A write that gives the key a value, or deletes it instead. */
function replaces<Write>(eventClass: EventClass, name: Naming<Write>): Rule<Write> {
  const rule = edits(eventClass, name);
  return (write, key) => (key.isGone ? [DEL] : rule(write, key));
}

function moves(from: string, to: string): Rule<unknown> {
  return (_write, { at }) => [['g', at === 0 ? from : to]];
}

export function isPast(expiry: Expiry, wallMs: number): boolean {
  return (expiry.type === 'after' && expiry.ms <= 0) || (expiry.type === 'at' && expiry.ms <= wallMs);
}

function nameOfFieldExpiry({ expiry }: { readonly expiry: Expiry | null }, { wallMs }: Written): string {
  if (expiry === null || isPast(expiry, wallMs)) return 'hdel';
  return expiry.type === 'never' ? 'hpersist' : 'hexpire';
}

function isTime({ type }: Expiry): boolean {
  return type === 'after' || type === 'at';
}

const setWithExpiry: Rule<{ readonly expiry: Expiry }> = ({ expiry }, { isGone }) =>
  isGone ? [DEL] : [['$', 'set'], ...(isTime(expiry) ? [['g', 'expire'] as const] : [])];
const listPop = edits<{ readonly end: string }>('l', ({ end }) => `${end[0]}pop`);
const sortedPop = edits<{ readonly end: string }>('z', ({ end }) => `zpop${end}`);
const STORES = { union: 'unionstore', intersection: 'interstore', difference: 'diffstore' } as const;
const jsonEdit: Rule<{ readonly action: string }> = ({ action }) => [['d', `json.${action}`]];

/** The write has only the events that it notes itself, with `noteEvent`. */
const noted: Rule<unknown> = () => [];

const RULES: { readonly [Type in PointWrite['type']]?: Rule<RequestOf<Type>> } = {
  set: replaces('$', 'set'),
  'set-if': setWithExpiry,
  'set-compared': setWithExpiry,
  'set-many-expiring': (write, key) => setWithExpiry(write, key).toReversed(),
  'set-many': replaces('$', 'set'),
  'undo-set': replaces('$', 'set'),
  'bitmap-set-range': edits('$', 'setrange'),
  append: edits('$', 'append'),
  'set-range': edits('$', 'setrange'),
  add: edits('$', 'incrby'),
  'add-decimal': edits('$', 'incrbyfloat'),
  'bit-set': edits('$', 'setbit'),
  'bit-fields-change': edits('$', 'setbit'),
  'bit-combine': replaces('$', 'set'),
  'bit-select': replaces('$', 'set'),
  'bitmap-build': replaces('$', 'set'),
  'sketch-add': edits('$', 'pfadd'),
  'sketch-merge': edits('$', 'pfadd'),

  delete: () => [DEL],
  'get-delete': () => [DEL],
  'delete-compared': () => [DEL],
  'get-expire': replaces('g', ({ expiry }) => (isTime(expiry) ? 'expire' : 'persist')),
  expire: replaces('g', 'expire'),
  persist: replaces('g', 'persist'),
  rename: moves('rename_from', 'rename_to'),
  move: moves('move_from', 'move_to'),
  copy: replaces('g', 'copy_to'),
  'restore-payload': replaces('g', 'restore'),
  'restore-packed': replaces('g', 'restore'),
  'named-write': ({ event }) => [['g', event]],

  'json-set': edits('d', 'json.set'),
  'json-delete': edits('d', 'json.del'),
  'json-add': edits('d', 'json.numincrby'),
  'json-put': edits('d', ({ mode }) => (mode === 'merge' ? 'json.merge' : 'json.set')),
  'json-put-many': edits('d', 'json.mset'),
  'json-change': jsonEdit,
  'json-remove': jsonEdit,

  'hash-set': edits('h', 'hset'),
  'hash-delete': edits('h', 'hdel'),
  'hash-add': edits('h', 'hincrby'),
  'hash-add-decimal': edits('h', 'hincrbyfloat'),
  'hash-expire': edits('h', nameOfFieldExpiry),
  'hash-get-expire': edits('h', nameOfFieldExpiry),
  'hash-set-expire': (write, key) => [
    ['h', 'hset'],
    ...(isTime(write.expiry) ? edits('h', nameOfFieldExpiry)(write, key) : []),
  ],

  'list-push': edits('l', ({ end }) => `${end[0]}push`),
  'list-pop': listPop,
  'list-pop-first': listPop,
  'list-move': edits('l', ({ from, to }, { at }) => (at === 0 ? `${from[0]}pop` : `${to[0]}push`)),
  'list-set': edits('l', 'lset'),
  'list-insert': edits('l', 'linsert'),
  'list-remove': edits('l', 'lrem'),
  'list-trim': edits('l', 'ltrim'),
  'sort-store': replaces('l', 'sortstore'),

  'set-add': edits('s', 'sadd'),
  'set-remove': edits('s', 'srem'),
  'set-pop': edits('s', 'spop'),
  'set-move': edits('s', (_write, { at }) => (at === 0 ? 'srem' : 'sadd')),
  'set-store': replaces('s', ({ combination }) => `s${STORES[combination]}`),

  'zset-add': edits('z', ({ mode }) => (mode === 'increment' ? 'zincr' : 'zadd')),
  'zset-remove': edits('z', 'zrem'),
  'zset-remove-range': edits('z', ({ range }) => `zremrangeby${range.type}`),
  'zset-pop': sortedPop,
  'zset-pop-first': sortedPop,
  'zset-store-range': replaces('z', 'zrangestore'),
  'zset-store-combined': replaces('z', ({ operator }) => `z${STORES[operator]}`),
  'geo-store': replaces('z', ({ isRadius }) => (isRadius === true ? 'georadiusstore' : 'geosearchstore')),

  'stream-add': edits('t', 'xadd'),
  'stream-trim': edits('t', 'xtrim'),
  'stream-add-by-policy': edits('t', 'xadd'),
  'stream-add-once': edits('t', 'xadd'),
  'stream-trim-by-policy': edits('t', 'xtrim'),
  'stream-delete': edits('t', 'xdel'),
  'stream-delete-each': noted,
  'stream-set-id': edits('t', 'xsetid'),
  'stream-create-group': edits('t', 'xgroup-create'),
  'stream-move-group': edits('t', 'xgroup-setid'),
  'stream-destroy-group': edits('t', 'xgroup-destroy'),
  'stream-create-consumer': edits('t', 'xgroup-createconsumer'),
  'stream-delete-consumer': edits('t', 'xgroup-delconsumer'),
  'stream-deliver': noted,
  'stream-claim': noted,
  'stream-auto-claim': noted,

  'bloom-reserve': noted,
  'bloom-add': noted,
  'bloom-load': noted,
  'bloom-set-head': noted,
  'cuckoo-reserve': noted,
  'cuckoo-add': noted,
  'cuckoo-load': noted,
  'cuckoo-set-head': noted,
  'cms-create': noted,
  'count_min-set-head': noted,
  'top-create': noted,
  'top_k-set-head': noted,
  'digest-create': noted,
  'digest-merge': noted,
  'digest-set-state': noted,

  'series-create': edits('d', 'ts.create'),
  'series-alter': edits('d', 'ts.alter'),
  'series-add': edits('d', 'ts.add'),
  'series-add-many': edits('d', 'ts.add'),
  'series-load': edits('d', 'ts.add'),
  'series-set-links': edits('d', 'ts.alter'),
  'series-increment': edits('g', ({ isDecrement }) => (isDecrement ? 'ts.decrby' : 'ts.incrby')),
  'series-delete': edits('d', 'ts.del'),
};

export function ruleOf(write: PointWrite): Rule<PointWrite> | undefined {
  return RULES[write.type] as Rule<PointWrite> | undefined;
}

/**
 * Where Redis departs from "each changed key has its events once, in the order named":
 * - `target-first`: the last key comes first, and a key that is named twice has the events of both places;
 * - `each-mention`: a key has its events as often as it is named;
 * - `recreates`: the target is `new` even if it replaces a key, and that event comes first;
 * - `even-unchanged`: the first key has its events whenever it exists and the write succeeds.
 */
export type Manner = 'target-first' | 'each-mention' | 'recreates' | 'even-unchanged';

const MANNERS: { readonly [Type in PointWrite['type']]?: Manner } = {
  'list-move': 'target-first',
  'set-many': 'each-mention',
  'set-many-expiring': 'each-mention',
  'series-add-many': 'each-mention',
  rename: 'recreates',
  move: 'recreates',
  copy: 'recreates',
  'named-write': 'recreates',
  'restore-payload': 'recreates',
  'restore-packed': 'recreates',
  'list-trim': 'even-unchanged',
  'sketch-merge': 'even-unchanged',
  'stream-set-id': 'even-unchanged',
  'stream-move-group': 'even-unchanged',
};

export function mannerOf(write: PointWrite): Manner | undefined {
  return MANNERS[write.type];
}
