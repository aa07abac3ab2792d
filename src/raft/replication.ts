/** How a leader sends its log to followers: appends, probes after a rejection or a silence, and snapshot offers. */
import { assert } from '../base/assert.ts';
import { maybe, sometimes } from '../base/rare.ts';
import type { Entry, Index } from '../log/entry.ts';
import type { Core } from './core.ts';
import type { Message, NodeId } from './message.ts';
import type { Progress } from './progress.ts';

type Followers = ReadonlyMap<NodeId, Progress>;

/** Sends each follower as much as flow control allows in one turn. */
export function replicate(core: Core, followers: Followers): void {
  for (let appends = 1; appendToAll(core, followers); appends++) {
    if (appends < core.flow.appendsPerTurnMax) continue;
    core.output.isUnfinished = mayAppendMore(core, followers);
    break;
  }
}

export function onRejected(
  core: Core,
  progress: Progress,
  message: Message & { type: 'append-rejected' },
): void {
  const { log } = core;
  // Skip whole terms: at or before the hint, the follower has no entry with a term above `hintTerm`.
  let retryIndex = Math.min(message.hintIndex, log.lastIndex);
  const base = log.firstIndex - 1;
  while (retryIndex >= base && log.termAt(retryIndex) > message.hintTerm) retryIndex--;
  if (maybe('low-probe')) retryIndex = Math.max(retryIndex >> 1, Math.min(retryIndex, base));
  progress.onRejected(message.rejectedIndex, retryIndex);
}

function mayAppendMore({ log }: Core, followers: Followers): boolean {
  for (const { state, canSend, nextIndex } of followers.values())
    if (state === 'replicate' && canSend && nextIndex <= log.lastIndex) return true;
  return false;
}

/** Sends one append or snapshot offer to each follower that is ready. Returns whether to try another pass. */
function appendToAll(core: Core, followers: Followers): boolean {
  const { log } = core;
  // Followers usually have the same `nextIndex`, and then share one array of entries.
  let shared: readonly Entry[] = [];
  let sharedFrom: Index = 0;
  let isAnySent = false;
  for (const [peer, progress] of followers) {
    const isWanted = progress.nextIndex <= log.lastIndex || progress.state !== 'replicate';
    if (!progress.canSend || !isWanted) continue;
    if (progress.nextIndex < log.firstIndex || offersNeedlessSnapshot(core, progress)) {
      offerSnapshot(core, peer, progress);
      continue;
    }
    if (progress.state === 'probe' && progress.awaitsLongEntries) {
      sendAppend(core, peer, progress, []);
      continue;
    }
    if (progress.nextIndex !== sharedFrom) {
      sharedFrom = progress.nextIndex;
      shared = entriesFrom(core, sharedFrom);
    }
    // The next entry is damaged in our log.
    if (shared.length === 0 && progress.state === 'replicate') continue;
    sendAppend(core, peer, progress, shared);
    isAnySent = true;
  }
  return isAnySent;
}

/** Handles a follower that has not acknowledged its appends for an election timeout. */
export function onSilence(core: Core, peer: NodeId, progress: Progress): void {
  const { log, term, commitIndex, nowMs } = core;
  const prevIndex = progress.nextIndex - 1;
  if (!progress.awaitsLongEntries || progress.nextIndex < log.firstIndex) {
    sometimes('appends without an answer are sent again');
    progress.becomeProbe();
    return;
  }
  progress.progressAtMs = nowMs;
  const prevTerm = log.termAt(prevIndex);
  core.send(peer, { type: 'append', term, prevIndex, prevTerm, commitIndex, entries: [] });
}

/** The entries for one append. They stop before a damaged entry. */
function entriesFrom(core: Core, index: Index): readonly Entry[] {
  const { log, flow } = core;
  if (index > log.lastIndex) return [];
  const count = maybe('short-append') ? 1 : flow.appendEntriesMax;
  return log.entries(index, Math.min(index + count, log.lastIndex + 1), flow.appendBytesMax);
}

function sendAppend(core: Core, peer: NodeId, progress: Progress, entries: readonly Entry[]): void {
  const { log, term, commitIndex, nowMs } = core;
  const prevIndex = progress.nextIndex - 1;
  core.send(peer, {
    type: 'append',
    term,
    prevIndex,
    prevTerm: log.termAt(prevIndex),
    commitIndex,
    entries,
  });
  progress.onSent(prevIndex + entries.length, payloadBytes(entries), nowMs);
}

/**
 * Lets the simulator offer unnecessary snapshots, which are costly but must be safe. Such an offer is withdrawn
 * eventually, because a leader with damaged tables cannot send a snapshot.
 */
function offersNeedlessSnapshot(core: Core, progress: Progress): boolean {
  const { state, matchIndex } = progress;
  if (state === 'snapshot') {
    if (maybe('needless-snapshot')) return true;
    progress.withdrawOffer();
    return false;
  }
  return state === 'probe' && matchIndex < core.snapshots.index && maybe('needless-snapshot');
}

function offerSnapshot(core: Core, peer: NodeId, progress: Progress): void {
  const { log, term, nowMs } = core;
  const { index } = core.snapshots;
  assert(index >= log.firstIndex - 1, 'a snapshot covers all compacted entries', {
    index,
    first: log.firstIndex,
  });
  sometimes('a follower is offered a snapshot');
  core.send(peer, { type: 'snapshot-offer', term, index, snapshotTerm: log.termAt(index) });
  progress.onSnapshotOffered(nowMs);
}

function payloadBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.payload.length;
  return bytes;
}
