/** Divides a node's memory budget. Memtables and caches have bounds of their own; clients and vector indexes share the rest. */
import { EnvelopeError } from '../base/errors.ts';
import { CACHE_BYTES_DEFAULT } from '../log/log.ts';
import { blockCacheBytesOf, DEFAULTS } from '../lsm/store_options.ts';
import { SCRIPT_CACHE_BYTES } from '../script/script_cache.ts';
import { CURSOR_BYTES_MAX } from './front/cursor_table.ts';
import type { NodeOptions } from './node_options.ts';

const MIB = 1024 * 1024;
export const MEMORY_BYTES = 1024 * MIB;
/** Enough for one client with the longest transaction and the longest answer. */
export const CLIENT_BYTES_MIN = 96 * MIB;

export type MemoryPlan = Readonly<
  Record<'memtables' | 'block_cache' | 'log_cache' | 'cursors' | 'scripts' | 'clients', number>
>;
type Planned = Pick<NodeOptions, 'memoryBytes' | 'store' | 'log' | 'groups'>;

/** @throws EnvelopeError `INVALID` when the budget leaves too little for clients. */
export function memoryPlan({ memoryBytes, store = {}, log, groups }: Planned): MemoryPlan {
  const { memtableBytes, immutableMemtablesMax } = { ...DEFAULTS, ...store };
  const stores = groups?.length ?? 1;
  const fixed = {
    memtables: stores * memtableBytes * (immutableMemtablesMax + 1),
    block_cache: stores * blockCacheBytesOf(store),
    log_cache: log?.cacheBytes ?? CACHE_BYTES_DEFAULT,
    cursors: CURSOR_BYTES_MAX,
    scripts: SCRIPT_CACHE_BYTES,
  };
  const taken = Object.values(fixed).reduce((sum, bytes) => sum + bytes);
  // Without an explicit budget clients get a fixed share, so that large memtables never prevent a start.
  const clients = memoryBytes === undefined ? MEMORY_BYTES : memoryBytes - taken;
  if (clients >= CLIENT_BYTES_MIN) return { ...fixed, clients };
  throw new EnvelopeError(
    'INVALID',
    `memtables and caches leave too little for clients: raise memory-bytes by ${Math.ceil((CLIENT_BYTES_MIN - clients) / MIB)} MiB or more`,
  );
}
