/** Finds the line of writes and the moment at which an undo begins, and checks that they are the cluster's. */

import { chooseMoment, type Formats } from '../../backup/history/choose_moment.ts';
import type { Burst } from '../../backup/history/contents.ts';
import { readConfirmedOutline } from '../../backup/history/damage.ts';
import type { HistoryStore } from '../../backup/history/history_store.ts';
import { firstMsOf, linesOf } from '../../backup/history/lines.ts';
import { readBursts } from '../../backup/history/listing.ts';
import { clusterOf, FOLDERS, logName, parseBurstsName, timeInName } from '../../backup/history/names.ts';
import { descendsFrom } from '../../backup/history/switches.ts';
import { EnvelopeError } from '../../base/errors.ts';
import type { Steps } from '../../io/steps.ts';
import type { Bound } from './window.ts';

export interface Times {
  readonly atMs: number;
  /** Null unless the user has said when the accident ended. */
  readonly untilMs: number | null;
  /** Null unless the user has named one. */
  readonly history: string | null;
}

export interface Start {
  readonly line: string;
  /** The newest moment that is not after `at`, and the newest of all. */
  readonly momentMs: number;
  readonly endMs: number;
  readonly at: Bound;
  readonly until: Bound | null;
  /** Those that were reported after that moment. */
  readonly bursts: readonly Burst[];
}

/** @param target Null if any cluster will do. @throws EnvelopeError `OTHER_HISTORY`, and as `chooseMoment` */
export function* findStart(
  store: HistoryStore,
  options: Times & Formats,
  target: { readonly history: string; readonly address: string } | null,
): Steps<Start> {
  const { atMs, untilMs, formatTime, formatBytes } = options;
  const outline = yield* readConfirmedOutline(store);
  const lines = yield* linesOf(store, outline);
  const own = lines.filter(({ end }) => clusterOf(end.first.history) === target?.history);
  const isPromoted = outline.switches.some(({ successor }) => successor === target?.history);
  const isOwn = own.length === 1 && (!isPromoted || firstMsOf(own[0]) <= atMs);
  const history = options.history ?? (isOwn ? own[0].name : null);
  const cluster = target !== null && isPromoted ? { cluster: target.history } : {};
  const query = { historyOption: '--history', formatTime, formatBytes, ...cluster };
  const { log, line } = yield* chooseMoment(store, outline, { ...query, history, timeMs: atMs });
  // No log leads from an ancestor to the successor's first base.
  if (target !== null && descendsFrom(outline, target.history, clusterOf(log.history))) {
    const later = own.map(
      (one) => `. For later losses, run it again with --at ${formatTime(firstMsOf(one))}`,
    );
    throw new EnvelopeError(
      'OTHER_HISTORY',
      `${formatTime(atMs)} is before the promotion of the cluster at ${target.address}. With --any-cluster, the keys that were lost until then come back, also if they were deleted on purpose afterwards${later[0] ?? ''}`,
    );
  }
  if (target !== null && clusterOf(log.history) !== target.history)
    throw new EnvelopeError(
      'OTHER_HISTORY',
      `history ${line.name} in ${store.objects.address} is not that of the cluster at ${target.address}, which has history ${target.history}. To put its lost keys there all the same, give --any-cluster`,
    );
  // Reading an object proves the key, before anything is written to the cluster.
  yield* store.get(logName(log));
  let until: Bound | null = null;
  if (untilMs !== null) {
    const last = yield* chooseMoment(store, outline, { ...query, history: line.name, timeMs: untilMs });
    until = { timeMs: untilMs, isMoment: last.log.timeMs === untilMs };
  }
  const stamps = yield* store.list(FOLDERS.bursts, parseBurstsName, FOLDERS.bursts + timeInName(log.timeMs));
  const bursts = yield* readBursts(
    store,
    stamps.filter((stamp) => stamp.history === log.history),
  );
  return {
    line: line.name,
    momentMs: log.timeMs,
    endMs: line.end.lastMoment.timeMs,
    at: { timeMs: atMs, isMoment: log.timeMs === atMs },
    until,
    bursts: bursts.filter((burst) => 'deletions' in burst),
  };
}
