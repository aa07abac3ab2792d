/**
 * Refetches damaged log entries from other nodes, after Alagappan et al., "Protocol-Aware Recovery for Consensus-Based
 * Storage" (FAST '18), section 3.4. See "Damage" in docs/consensus.md for the rules and their proof.
 *
 * A follower asks its leader first and then all members; any other node asks all members. Any member may answer, because
 * index and term identify an entry.
 *
 * Only a leader may conclude that an entry was never committed. If a majority reports, in the leader's term, that it lacks
 * the entry, no earlier leader has committed it or ever can. `Raft` then steps down and drops that entry and all later ones.
 */
import { rarely, sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Entry, Index, Term } from '../log/entry.ts';
import type { Core } from './core.ts';
import type { Message, NodeId } from './message.ts';
import { isQuorum } from './quorum.ts';

/** Entries per request. */
const REQUEST_ENTRIES = size('raft-refetch-entries', 256, 2);
/** The retry interval is the election timeout divided by this number. */
const RETRY_PART = 4;

/** Shown to operators in INFO and in the node's log. */
export interface RefetchStatus {
  readonly damaged: number;
  /** The lowest damaged index. */
  readonly index: Index;
  /** Members that have not answered about that entry in this term. */
  readonly unheard: readonly NodeId[];
  /** Members whose copy is damaged too, or that have lost entries. */
  readonly cannotSay: readonly NodeId[];
}

export class Refetch {
  readonly #core: Core;
  /** When the next request is due. */
  #nextAskMs = Number.NEGATIVE_INFINITY;
  /** The lowest damaged index in the last request. */
  #askedIndex: Index = 0;
  /** How many requests were sent since an entry was last restored. The first one goes only to the leader. */
  #asked = 0;
  /** The damaged entry that the peers' answers below are about, and the term in which they were given. */
  #index: Index = 0;
  #term: Term = 0;
  readonly #absent = new Set<NodeId>();
  readonly #cannotSay = new Set<NodeId>();

  constructor(core: Core) {
    this.#core = core;
  }

  /** When `ask` is next due; infinity if no entry is damaged. */
  get deadlineMs(): number {
    const { damagedCount, firstDamaged } = this.#core.log.damage;
    if (damagedCount === 0) return Number.POSITIVE_INFINITY;
    // Request a newly found damaged entry at once.
    return firstDamaged === this.#askedIndex ? this.#nextAskMs : Number.NEGATIVE_INFINITY;
  }

  /** Null if no entry is damaged. */
  get status(): RefetchStatus | null {
    const { log, configuration, id: self } = this.#core;
    const { damagedCount, firstDamaged } = log.damage;
    if (damagedCount === 0) return null;
    this.#review();
    const unheard: NodeId[] = [];
    for (const { id } of configuration.members) {
      if (id !== self && !this.#absent.has(id) && !this.#cannotSay.has(id)) unheard.push(id);
    }
    return { damaged: damagedCount, index: firstDamaged, unheard, cannotSay: [...this.#cannotSay] };
  }

  /** Requests the damaged entries. `leader` is the current leader, if known. */
  ask(leader: NodeId | null): void {
    const { log, nowMs, timing, configuration, id: self, term } = this.#core;
    this.#nextAskMs = nowMs + timing.electionTimeoutMs / RETRY_PART;
    const indices: Index[] = [];
    const terms: Term[] = [];
    const { damage } = log;
    let index = damage.firstDamaged;
    this.#askedIndex = index;
    while (index <= log.lastIndex && indices.length < REQUEST_ENTRIES.value) {
      indices.push(index);
      terms.push(log.termAt(index));
      index = damage.damagedFrom(index + 1);
    }
    if (indices.length === 0) return;
    const isFirst = this.#asked++ === 0;
    const message: Message = { type: 'refetch-request', term, indices, terms };
    if (isFirst && leader !== null && leader !== self) this.#core.send(leader, message);
    else for (const { id } of configuration.members) if (id !== self) this.#core.send(id, message);
  }

  onRequest(from: NodeId, { indices, terms }: Message & { type: 'refetch-request' }): void {
    const { log, flow, term, snapshots } = this.#core;
    const { damage } = log;
    const entries: Entry[] = [];
    const absent: Index[] = [];
    const cannotSay: Index[] = [];
    let bytes = 0;
    let isCompacted = false;
    for (const [at, index] of indices.entries()) {
      if (index < log.firstIndex) {
        isCompacted = true;
      } else if (index > log.lastIndex || log.termAt(index) !== terms[at]) {
        // A node that lost entries must not claim that it never had this one.
        (damage.isFenced ? cannotSay : absent).push(index);
      } else if (damage.isDamaged(index)) {
        cannotSay.push(index);
      } else if (bytes < flow.appendBytesMax) {
        const [entry] = log.entries(index, index + 1, Number.POSITIVE_INFINITY);
        // The read found that our copy is damaged too.
        if (entry === undefined) {
          cannotSay.push(index);
          continue;
        }
        entries.push(entry);
        bytes += entry.payload.length;
      }
    }
    const snapshotIndex = isCompacted ? snapshots.index : 0;
    this.#core.send(from, {
      type: 'refetch-reply',
      term,
      entries,
      absent,
      cannotSay,
      snapshotIndex,
      snapshotTerm: isCompacted ? log.termAt(snapshotIndex) : 0,
    });
  }

  /** Restores the received entries. On a leader, returns the index of a damaged entry that can never commit. */
  onReply(
    from: NodeId,
    message: Message & { type: 'refetch-reply' },
    role: 'leads' | 'does-not-lead',
  ): Index | null {
    const { log, output } = this.#core;
    const { damage } = log;
    for (const entry of message.entries) {
      const { index, term } = entry;
      if (!damage.isDamaged(index) || log.termAt(index) !== term) continue;
      sometimes('a damaged entry is refetched');
      if (role === 'leads') rarely('a leader refetches an entry before it serves');
      damage.repair(entry);
    }
    const { firstDamaged } = damage;
    const { snapshotIndex: index, snapshotTerm: term } = message;
    if (index >= firstDamaged) {
      rarely('a damaged entry was compacted elsewhere: its effects are fetched');
      output.snapshot = { from, index, term };
    }
    this.#review();
    if (message.cannotSay.includes(firstDamaged)) this.#cannotSay.add(from);
    if (message.absent.includes(firstDamaged)) this.#absent.add(from);
    return role === 'leads' && this.#wasNeverCommitted ? firstDamaged : null;
  }

  /** An entry was restored: request the remaining ones at once. */
  onDamageRepaired(): void {
    this.#asked = 0;
    this.#nextAskMs = Number.NEGATIVE_INFINITY;
  }

  /** Forgets the answers when the term or the lowest damaged entry has changed. */
  #review(): void {
    const { log, term } = this.#core;
    const { firstDamaged } = log.damage;
    if (firstDamaged === this.#index && term === this.#term) return;
    this.#index = firstDamaged;
    this.#term = term;
    this.#absent.clear();
    this.#cannotSay.clear();
  }

  /** Whether a majority of every possibly active configuration reports that it lacks the entry. This node does not count. */
  get #wasNeverCommitted(): boolean {
    const { configurations, id: self } = this.#core;
    return configurations.every((configuration) =>
      isQuorum(configuration, (id) => id !== self && this.#absent.has(id)),
    );
  }
}
