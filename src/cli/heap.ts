/** Tunes V8's garbage collector for a server. The heap's sizes are fixed when Node starts, but V8 reads these flags anew. */
import { PerformanceObserver } from 'node:perf_hooks';
import { setFlagsFromString } from 'node:v8';
import type { ClientMemory } from '../server/connection/client_memory.ts';
import { HEAP_GROWTH } from '../server/options/memory_plan.ts';

/** Early enough that the heap has shrunk when the clients' memory is full. */
const PRESSURE_SHARE = 0.4;
const RECOUNT_MS = 1000;

/**
 * V8 counts buffers as heap growth when it schedules full collections. A node's heap starts at about 12 MB, and its sockets
 * allocate that much in a fraction of a second. With V8's default, a busy follower would run five full collections a second.
 * With more growth than this, a node with 10,000 busy connections would use more than 400 MB.
 */
export function spaceOutCollections(): void {
  setFlagsFromString(`--heap-growing-percent=${100 * (HEAP_GROWTH - 1)}`);
}

/**
 * Node 24 grows its young generation to 128 MiB. That saves processor time, and fits into the budget while clients leave their
 * share unused. While they need it, full collections give that memory back.
 * @returns A function that ends the watch.
 */
export function shrinkHeapUnderPressure(
  clients: Pick<ClientMemory, 'bytes' | 'bytesMax' | 'recount'>,
): () => void {
  let wasPressed = false;
  let recountAtMs = 0;
  const observer = new PerformanceObserver(() => {
    // The running total may include replies that have left.
    if (wasPressed && performance.now() >= recountAtMs) {
      recountAtMs = performance.now() + RECOUNT_MS;
      clients.recount();
    }
    const isPressed = clients.bytes > PRESSURE_SHARE * clients.bytesMax;
    // On Node 20 the first flag also caps the young generation of threads that start later.
    if (isPressed !== wasPressed)
      setFlagsFromString(
        isPressed ? '--optimize-for-size' : '--no-optimize-for-size --max-semi-space-size=0',
      );
    wasPressed = isPressed;
  });
  observer.observe({ type: 'gc' });
  return () => observer.disconnect();
}
