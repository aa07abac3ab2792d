/**
 * The data of an upgraded cluster may hold documents without a mark, which nothing tells from other strings. When the upgrade
 * finishes, each shard notes its index, so that SCAN suspects only the strings from before it (`kinds/json/document_type.ts`).
 */

import type { Timer } from '../../../io/clock.ts';
import { routeAside } from '../../cluster/pipeline.ts';
import { feature } from '../feature.ts';

const RETRY_MS = 100;
const RETRY_MS_MAX = 10_000;

export const UNMARKED_DOCUMENTS = feature({
  needs: ['clock', 'peers', 'shards'],
  start({ clock, peers: { upgrade }, shards }) {
    const state = { retry: null as Timer | null };
    const note = (waitMs: number): void =>
      routeAside(shards, { type: 'note-unmarked' }, ({ type }) => {
        if (type !== 'error' || shards.calls.isStopped) return;
        state.retry = clock.after(waitMs, () => note(Math.min(2 * waitMs, RETRY_MS_MAX)));
      });
    const onFinished = (): void => {
      upgrade.waiters.delete(onFinished);
      // A node that joins a cluster of this revision gets here with an empty log.
      if (shards.first.log.lastIndex > 0) note(RETRY_MS);
    };
    if (upgrade.mark < 21) upgrade.waiters.add(onFinished);
    return { state };
  },
  on: { stop: ({ state }) => state.retry?.cancel() },
});
