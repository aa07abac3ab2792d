/** Opens what a follower follows, a cluster or a history, on this machine's network and clock. */
import { ClusterSource } from '../backup/follower/cluster_source.ts';
import type { Follower } from '../backup/follower/follower.ts';
import { HistorySource, type HistorySourceOptions } from '../backup/follower/history_source.ts';
import type { Source } from '../backup/follower/source.ts';
import { Waits } from '../backup/waits.ts';
import type { Address } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import type { FollowerName } from '../base/follower_report.ts';
import { type AccessOptions, renewedSeams } from '../client/seams.ts';
import { NodeClock } from '../io/node/clock.ts';
import { openObjectStore } from '../io/node/objects/open_object_store.ts';
import { nodeSecrets } from '../io/node/secrets.ts';

export interface OpenSource {
  readonly source: Source;
  /** Whether the follower has applied at least all that the source had when it was opened. */
  readonly isCaughtUp: (follower: Follower) => boolean;
  /** Call it after the follower is closed. */
  readonly close: () => void;
}

export interface ClusterSettings {
  /** It is called for each connection. */
  readonly access: () => AccessOptions;
  readonly bytesPerSecond: number;
  /** The name under which the nodes show the follower, and keep their log for it. */
  readonly reportAs?: FollowerName;
}

export function openCluster(
  [from, ...others]: readonly Address[],
  { access, ...settings }: ClusterSettings,
): OpenSource {
  const options = {
    ...settings,
    ...renewedSeams(access),
    from,
    others,
    clock: new NodeClock(),
    secrets: nodeSecrets,
  };
  const source = new ClusterSource(options);
  const openedAtMs = performance.now();
  return {
    source,
    isCaughtUp: (follower) => (follower.status().lagMs ?? Infinity) < performance.now() - openedAtMs,
    close: () => source.interrupt(),
  };
}

/** @param encryptionKeyFile Empty without encryption. @throws EnvelopeError `USAGE` */
export async function openHistory(
  address: string,
  encryptionKeyFile: string,
  options: Omit<HistorySourceOptions, 'objects' | 'clock'>,
): Promise<OpenSource> {
  const objects = await openObjectStore(address, { encryptionKeyFile });
  const source = new HistorySource({ ...options, objects, clock: new NodeClock() });
  // Another machine's clock names these moments, so their age proves nothing.
  return { source, isCaughtUp: ({ isDrained }) => isDrained, close: () => objects.close() };
}

/**
 * Takes the place of a source that is lost or no longer wanted.
 * @param stored Whether the follower is to apply the moments that it has fetched earlier.
 */
export function openNoSource(stored: 'apply' | 'leave'): OpenSource {
  const waits = new Waits(new NodeClock());
  const source: Source = {
    address: 'the lost source',
    wallMs: () => Date.now(),
    openBase() {
      throw new EnvelopeError('USAGE', 'the stream has no copy yet, so it has written nothing');
    },
    *follow() {
      for (;;) yield* waits.pause(Infinity);
    },
    interrupt: () => waits.wake(),
  };
  return { source, isCaughtUp: (follower) => stored === 'leave' || !follower.hasStoredMoments, close() {} };
}
