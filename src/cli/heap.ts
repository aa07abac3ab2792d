/** Tunes V8's heap for a server. The heap's sizes are fixed when Node starts, but V8 reads these flags anew. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { HEAP_GROWTH } from '../server/options/memory_plan.ts';

/**
 * V8 counts buffers as heap growth when it schedules full collections. A node's heap starts at about 12 MB, and its sockets
 * allocate that much in a fraction of a second. With V8's default, a busy follower would run five full collections a second.
 * With more growth than this, a node with 10,000 busy connections would use more than 400 MB.
 */
export function spaceOutCollections(): void {
  setFlagsFromString(`--heap-growing-percent=${100 * (HEAP_GROWTH - 1)}`);
  letBuffersGrow('fast');
}

/** A few health checks and a full collection could otherwise make every later session a dictionary: see `base/object_layout.ts`. */
export function keepObjectsFast(): void {
  setFlagsFromString('--fast-properties-soft-limit=128');
}

/**
 * A change stream's events wait in a batch, so V8 takes them for long-lived and allocates them in the old generation. There each
 * dead one keeps its strings and bytes alive through every scavenge, which cost a seventh of the processor time.
 */
export function allocateYoung(): void {
  setFlagsFromString('--no-allocation-site-pretenuring');
}

/** V8 also runs full collections for new buffers alone. That is up to a fifth of the cost of large writes. */
function letBuffersGrow(size: 'small' | 'fast'): void {
  setFlagsFromString(`--${size === 'small' ? 'no-' : ''}external-memory-accounted-in-global-limit`);
}

/**
 * V8 grows its young generation to 128 MiB, which saves processor time. With `small`, full collections give that back, and
 * the old generation grows in small steps.
 */
export function sizeHeap(size: 'small' | 'fast'): void {
  setFlagsFromString(
    size === 'small' ? '--optimize-for-size' : '--no-optimize-for-size --max-semi-space-size=0',
  );
  letBuffersGrow(size);
}

let collect: (() => void) | null = null;

/** Runs a full collection. */
export function collectGarbage(): void {
  if (collect === null) {
    setFlagsFromString('--expose-gc');
    collect = runInNewContext('gc') as () => void;
    setFlagsFromString('--no-expose-gc');
  }
  collect();
}
