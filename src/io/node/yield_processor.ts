/** `sched_yield(2)`: lets threads that wait for this processor run first. It returns at once if there are none. */
import { loadKoffi } from './koffi.ts';

/** Returns null where the call is unavailable. Other systems than Linux may idle after it, even if no thread waits. */
export function loadYieldProcessor(): (() => void) | null {
  if (process.platform !== 'linux') return null;
  try {
    return (loadKoffi()?.load(null).func('int sched_yield()') as (() => void) | undefined) ?? null;
  } catch {
    return null;
  }
}
