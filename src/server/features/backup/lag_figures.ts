/** The lag of those that follow this node's cluster, and of the node itself if it is a standby, as metrics and as fields. */

import { FOLLOWER_USES, followerFields, type ShownFollower } from '../../../base/follower_report.ts';
import type { StandbyStatus } from '../../options/standby_options.ts';
import type { Families } from '../families.ts';
import type { Fields } from '../fields.ts';

const SUBJECTS = { standby: 'a standby', changes: 'a change stream', undo: 'an undo' } as const;

/** A standby's own series has no `name`. */
export function lagMetrics(out: Families, followers: readonly ShownFollower[], own?: StandbyStatus): void {
  const seconds = (lagMs: number | null): number => (lagMs ?? Number.POSITIVE_INFINITY) / 1000;
  for (const use of FOLLOWER_USES) {
    const series = followers
      .filter((one) => one.use === use)
      .map(({ name, lagMs }) => [{ name }, seconds(lagMs)] as const);
    const help = `How far ${SUBJECTS[use]} is behind the cluster that it follows`;
    out.gauge(`${use}_lag_seconds`, help, use === 'standby' && own ? seconds(own.lagMs) : series);
  }
  out.gauge(
    'standby_failing',
    '1 while this standby gets nothing from its source',
    own ? Number(own.trouble !== null) : [],
  );
  out.gauge(
    'standby_progress_ratio',
    'How far this standby has come with a base or with catching up',
    own ? (own.progressShare ?? 1) : [],
  );
}

export function lagFields(followers: readonly ShownFollower[], own?: StandbyStatus): Fields {
  if (own === undefined) return followerFields(followers);
  const oneLine = (text: string): string => text.replace(/\s+/g, ' ');
  return {
    standby_source: oneLine(own.source),
    standby_lag_ms: Math.round(own.lagMs ?? -1),
    ...(own.trouble !== null && { standby_trouble: oneLine(own.trouble) }),
    ...(own.progress !== null && { standby_progress: oneLine(own.progress) }),
  };
}
