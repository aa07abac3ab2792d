/**
 * Checks what a reader of Redis may have seen. Each key must have a value that it has had in the model. And no key may have a
 * transaction's write while another still lacks its own. A value that several versions of a key have counts as any of them.
 */

import { isLive, type Records, type Stored } from '../../../model/database.ts';
import type { Timeline } from '../../oracle/timeline.ts';
import { contentOf, hasTimedFields } from './redis_content.ts';

/** Redis' records under the model's names, and its time. */
export interface Sight {
  readonly records: Records;
  readonly nowMs: number;
  readonly atUs: number;
}

interface Version {
  /** The position in the timeline at which it was written. */
  readonly from: number;
  /** Null stands for any. */
  readonly content: string | null;
  /** Redis may let it expire early, and then gets the key's later writes only at the next moment. */
  readonly expires: boolean;
}

const MISSING = 'nothing';

/** Says what is wrong with the first wrong sight, or returns null. @param names Those of the keys that Redis gets. */
export function problemOfSights(
  timeline: Timeline,
  names: readonly string[],
  sights: readonly Sight[],
): string | null {
  if (timeline.oldest > 0) return null;
  const versions = new Map(names.map((name) => [name, versionsOf(timeline, name)]));
  const writes = [...versions].flatMap(([name, all]) => all.slice(1).map(({ from }) => ({ name, from })));
  const transactions = [...Map.groupBy(writes, ({ from }) => from)].filter(([, { length }]) => length > 1);
  for (const { records, nowMs, atUs } of sights) {
    const [earliest, latest] = [new Map<string, number>(), new Map<string, number>()];
    for (const [name, all] of versions) {
      const stored = records.get(name);
      const shown = isLive(stored, nowMs) ? contentOf(stored) : MISSING;
      const fits = ({ content, expires }: Version): boolean =>
        content === null || content === shown || (expires && shown === MISSING);
      const fitting = all.filter(fits);
      if (fitting.length === 0) return `at ${atUs} us, ${name} is ${shown}, which it never was`;
      const next = fitting.some(({ expires }) => expires) ? undefined : all[all.findLastIndex(fits) + 1];
      earliest.set(name, fitting[0].from);
      latest.set(name, (next?.from ?? Number.POSITIVE_INFINITY) - 1);
    }
    for (const [position, parts] of transactions) {
      const ahead = parts.find(({ name }) => Number(earliest.get(name)) >= position);
      const behind = parts.find(({ name }) => Number(latest.get(name)) < position);
      if (ahead && behind)
        return `at ${atUs} us, ${ahead.name} has the transaction of ${timeline.at(position).atUs} us, and ${behind.name} lacks it`;
    }
  }
  return null;
}

function versionsOf(timeline: Timeline, name: string): Version[] {
  const versions: Version[] = [{ from: 0, content: MISSING, expires: false }];
  let last: Stored | undefined;
  for (let from = 1; from <= timeline.position; from++) {
    const stored = timeline.at(from).records.get(name);
    if (stored === last) continue;
    last = stored;
    const content = stored === undefined ? MISSING : hasTimedFields(stored) ? null : contentOf(stored);
    versions.push({
      from,
      content,
      expires: stored !== undefined && (stored.expiresAtMs !== null || hasTimedFields(stored)),
    });
  }
  return versions;
}
