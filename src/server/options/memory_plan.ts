/**
 * Divides a node's memory budget, which is the private memory of its process. Memtables, caches and the resident set have bounds of their own; clients and vector indexes
 * share the rest.
 */
import { EnvelopeError } from '../../base/errors.ts';
import { CACHE_BYTES_DEFAULT } from '../../log/log.ts';
import { blockCacheBytesOf, DEFAULTS } from '../../lsm/store_options.ts';
import { SCRIPT_CACHE_BYTES } from '../../script/script_cache.ts';
import type { NodeOptions } from './node_options.ts';

const MIB = 1024 * 1024;
export const MEMORY_BYTES = 1024 * MIB;
export const CURSOR_BYTES_MAX = 16 * MIB;
/** Enough for one client with the longest transaction and the longest answer. */
export const CLIENT_BYTES_MIN = 96 * MIB;
/** Node itself, its threads, and the garbage that `cli/memory_guard.ts` allows. */
const RUNTIME_BYTES = 160 * MIB;
/** The least budget that a proxy keeps. */
export const PROXY_BYTES_MIN = CLIENT_BYTES_MIN + RUNTIME_BYTES;
/** The rest of a container's limit is for sockets, and for the system's cache of the tables. */
const CONTAINER_SHARE = 0.75;

/** V8 lets the heap grow to this multiple of its live objects (`cli/heap.ts`), so resident records are planned with it. */
export const HEAP_GROWTH = 3;
/** A larger resident set must be asked for, since garbage collections pause longer with it. */
const DERIVED_RESIDENT_BYTES_MAX = 128 * MIB;

export type MemoryPlan = Readonly<
  Record<
    | 'memtables'
    | 'block_cache'
    | 'log_cache'
    | 'cursors'
    | 'scripts'
    | 'resident_set'
    | 'runtime'
    | 'clients',
    number
  >
>;
type Planned = Pick<NodeOptions, 'memoryBytes' | 'store' | 'log'>;

/** What clients get of the bytes that they share with the runtime. In a small budget the runtime gets less than it needs. */
export function clientShareOf(bytes: number): number {
  return Math.max(bytes - RUNTIME_BYTES, Math.min(bytes, CLIENT_BYTES_MIN));
}

/** The default budget in a container with that limit. */
export function budgetWithin(limitBytes: number): number {
  return MIB * Math.floor((CONTAINER_SHARE * limitBytes) / MIB);
}

/** The least budget, from the given one upwards, with which the node `starts`, or which it also `keeps`. */
export function leastBudget(
  options: Planned & { readonly memoryBytes: number },
  aim: 'starts' | 'keeps',
): number {
  for (let { memoryBytes } = options; ;) {
    const { taken, residentSet } = fixedShares({ ...options, memoryBytes });
    const needed = taken + residentSet + CLIENT_BYTES_MIN + (aim === 'keeps' ? RUNTIME_BYTES : 0);
    if (needed <= memoryBytes) return memoryBytes;
    memoryBytes = needed;
  }
}

/** @throws EnvelopeError `INVALID` when the budget leaves too little for clients. */
export function memoryPlan(options: Planned): MemoryPlan {
  const { memoryBytes } = options;
  const { fixed, taken, residentSet } = fixedShares(options);
  // Without an explicit budget clients get a fixed share, so that large memtables never prevent a start.
  const rest = memoryBytes === undefined ? MEMORY_BYTES + RUNTIME_BYTES : memoryBytes - taken - residentSet;
  const clients = clientShareOf(rest);
  if (clients >= CLIENT_BYTES_MIN)
    return { ...fixed, resident_set: residentSet, runtime: rest - clients, clients };
  throw new EnvelopeError(
    'INVALID',
    `memtables and caches leave too little for clients: raise memory-bytes by ${Math.ceil((CLIENT_BYTES_MIN - clients) / MIB)} MiB or more`,
  );
}

function fixedShares({ memoryBytes, store = {}, log }: Planned) {
  const { memtableBytes, immutableMemtablesMax } = { ...DEFAULTS, ...store };
  const fixed = {
    memtables: memtableBytes * (immutableMemtablesMax + 1),
    block_cache: blockCacheBytesOf(store),
    log_cache: log?.cacheBytes ?? CACHE_BYTES_DEFAULT,
    cursors: CURSOR_BYTES_MAX,
    scripts: SCRIPT_CACHE_BYTES,
  };
  const taken = Object.values(fixed).reduce((sum, bytes) => sum + bytes);
  const residentSet = HEAP_GROWTH * (store.residentBytes ?? derivedResidentBytes(memoryBytes, taken));
  return { fixed, taken, residentSet };
}

/** In proportion to the budget, and in whole MiB. It takes at most half of what clients can spare, so it never prevents a start. */
function derivedResidentBytes(memoryBytes: number | undefined, takenBytes: number): number {
  if (memoryBytes === undefined) return DEFAULTS.residentBytes;
  const spareBytes = Math.max(0, memoryBytes - takenBytes - CLIENT_BYTES_MIN);
  const bytes = Math.min(
    (memoryBytes / MEMORY_BYTES) * DEFAULTS.residentBytes,
    spareBytes / 2 / HEAP_GROWTH,
    DERIVED_RESIDENT_BYTES_MAX,
  );
  return MIB * Math.floor(bytes / MIB);
}
