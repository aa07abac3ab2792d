/**
 * Tells the change stream where one command of a log entry ends and the next begins. A replica's store has no watcher. Each call
 * is work, which pauses while the stream's sink is busy.
 */

import type { Point } from '../requests/request.ts';
import type { Work } from '../work.ts';
import type { LiveKeys } from './live_keys.ts';

export interface CommandWatcher {
  /** One of the entry's several writes has ended. @param nowMs The time as of which it was executed. */
  onWriteEnded(nowMs: number): Work<void>;
  /** These commands have succeeded on a draft over `keys`. Their net effect is written next. */
  beforeCommit(keys: LiveKeys, points: Iterable<Point>): Work<void>;
  /** @param bucket Null: all buckets of clients. */
  beforeDrop(bucket: string | null): Work<void>;
}
