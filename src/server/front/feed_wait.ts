/**
 * FEED ... WAIT. Asks again, each time from where it has come to, until there is a change or it is time to answer: as soon as this
 * node has applied something more, and now and then in any case. So a group that has nothing new is hardly asked.
 */
import type { Clock } from '../../io/clock.ts';
import type { LongRead } from '../../kv/request.ts';
import type { Result } from '../../kv/result.ts';
import type { HostedGroup } from '../hosted_group.ts';
import type { Pause } from '../router.ts';
import type { Requester } from '../router_job.ts';

/** Between two looks whether this node has applied something that a client may wait for. */
const FEED_PAUSE_MS = 20;
/** So long a waiting feed rests on what this node applies: one that lags or is cut off learns of no change. */
const FEED_ASK_MS = 1000;

export interface FeedWait {
  readonly group: HostedGroup;
  readonly clock: Clock;
  readonly deadlineMs: number;
  readonly isEnding: () => boolean;
  /** The caller cancels it when the connection closes. */
  readonly onPause: (pause: Pause) => void;
  readonly done: (results: readonly Result[]) => void;
}

/** @param requester Null: the feed has been read before, and a wait for a leader would begin now. */
export function waitForFeed(
  request: Extract<LongRead, { type: 'feed' }>,
  requester: Requester | null,
  wait: FeedWait,
): void {
  const { clock, deadlineMs } = wait;
  const { router, store } = wait.group;
  const appliedIndex = store.appliedIndex;
  const onResults = (results: readonly Result[]): void => {
    const through = emptyFeedThrough(results[0]);
    if (through === null || clock.monotonicMs() >= deadlineMs || wait.isEnding()) {
      wait.done(results);
      return;
    }
    const next = { ...request, since: through };
    const askMs = Math.min(deadlineMs, clock.monotonicMs() + FEED_ASK_MS);
    const look = (): void => {
      const isDue = store.appliedIndex > appliedIndex || clock.monotonicMs() >= askMs;
      if (isDue || router.isStopped) waitForFeed(next, null, wait);
      else wait.onPause(router.pause(FEED_PAUSE_MS, look));
    };
    wait.onPause(router.pause(FEED_PAUSE_MS, look));
  };
  router.route([request], onResults, 'nearest', requester);
}

/** Up to where a feed has come that tells no change; null when it tells one, or is an error. */
function emptyFeedThrough(result: Result): number | null {
  if (result.type !== 'list') return null;
  const [through, changes] = result.items;
  if (through?.type !== 'count' || changes?.type !== 'list') return null;
  return changes.items.length === 0 ? through.count : null;
}
