/**
 * Raises the **common revision**, which decides what nodes may write and send. That cannot be undone.
 *
 * 1. The leader decides once every member answers with the new revision, unless a **hold** stands. `finish` decides despite a
 *    hold. Nodes store a hold and pass it on, so it outlasts the node that was started with it.
 * 2. The deciding node writes the revision into its files as their **mark**, which earlier releases refuse. It then reports the
 *    mark, and every node that hears of one writes it too. A marked node refuses earlier peers.
 * 3. A node uses the revision once its reachable peers are marked, or one of them uses it, or after a restart.
 *
 * A node that joins or was down is unmarked while others use the revision. A report precedes all newer entries on a link, so
 * that node knows in time, and ignores Raft until its mark is durable. The wait in step 3 spares all other nodes that pause.
 *
 * A new founder presumes its own revision, but marks only when a majority is as new. Otherwise a founder that starts late would
 * end the hold of a running cluster.
 *
 * The common revision is never below `OLDEST_PEER_REVISION`, whatever the files say. A node with a lower mark raises it once it
 * has met a peer, or needs none. So a node that was started among peers that are too old can still go back to their version.
 */

import { OLDEST_PEER_REVISION } from '../../base/peer_revision.ts';
import { sometimes } from '../../base/rare.ts';
import type { Logger } from '../../io/logger.ts';
import type { NodeId } from '../../raft/message.ts';

/** What a node stores and reports. Each field is a peer revision, or 0. */
export interface UpgradeState {
  /** The common revision. Only a new founder's is above both `mark` and `OLDEST_PEER_REVISION`. */
  readonly common: number;
  readonly mark: number;
  readonly hold: number;
}

export interface UpgradeOptions {
  /** This node's own revision. */
  readonly own: number;
  readonly founders: number;
  /** The revision of each other member, or 0 while it does not answer. */
  readonly peers: () => readonly { readonly id: NodeId; readonly revision: number }[];
  readonly isLeader: () => boolean;
  /** Whether this node is the only voter of one of its groups. */
  readonly leadsAlone: () => boolean;
  /** Calls `done` when the mark is durable. */
  readonly saveMark: (revision: number, done: () => void) => void;
  readonly saveHold: (revision: number) => void;
  /** The peers must get a new report, before any other frame. */
  readonly onChange: () => void;
  readonly logger: Logger;
}

export function isFounding({ common, mark }: UpgradeState): boolean {
  return common > Math.max(mark, OLDEST_PEER_REVISION);
}

/** The revision that the sender of a report uses or is held at, if that is too old. A node that joins reports 0. */
export function outdatedRevision({ common, hold }: UpgradeState): number | null {
  return [hold, common].find((revision) => revision > 0 && revision < OLDEST_PEER_REVISION) ?? null;
}

export class Upgrade implements UpgradeState {
  common: number;
  /** Durable. */
  mark: number;
  hold: number;
  /** The mark that is durable or being written. Peers of a lower revision are refused. */
  decided: number;
  /** The highest revision that a peer uses. */
  #usedByPeers = 0;
  readonly #options: UpgradeOptions;
  readonly #reports = new Map<NodeId, UpgradeState>();
  /** Called when `common` has reached this node's own revision. */
  readonly waiters = new Set<() => void>();

  constructor(options: UpgradeOptions, stored: UpgradeState) {
    this.#options = options;
    this.mark = stored.mark;
    this.decided = stored.mark;
    this.hold = stored.hold < OLDEST_PEER_REVISION ? 0 : stored.hold;
    const isNew = isFounding(stored) && stored.common <= options.own;
    this.common = isNew ? stored.common : Math.max(stored.mark, OLDEST_PEER_REVISION);
  }

  /** False while entries or raft snapshots could bring something newer than this node's mark. */
  get mayReplicate(): boolean {
    return this.mark >= this.common && this.mark >= this.#usedByPeers;
  }

  /** The peer's files refuse a release that could not read this node's entries. */
  isMarked(peer: NodeId): boolean {
    return (this.#reports.get(peer)?.mark ?? 0) >= this.mark;
  }

  /** The lowest hold counts, and one below the mark has no effect. */
  holdAt(revision: number): void {
    if (revision < Math.max(this.decided, OLDEST_PEER_REVISION)) return;
    if (this.hold !== 0 && this.hold <= revision) return;
    this.hold = revision;
    this.onPeerRevision(revision);
    this.#options.saveHold(revision);
    this.#options.logger.log('info', 'upgrade-held', { revision });
    this.#options.onChange();
  }

  /** A peer knows or uses no more than this revision. If this node is a new founder, its cluster may be running already. */
  onPeerRevision(revision: number): void {
    if (!isFounding(this) || this.decided >= this.common || revision >= this.common) return;
    this.common = OLDEST_PEER_REVISION;
    this.decide(this.common);
    this.#options.onChange();
  }

  onReport(from: NodeId, report: UpgradeState): void {
    this.#reports.set(from, report);
    this.onPeerRevision(report.common);
    if (!isFounding(report)) this.#usedByPeers = Math.max(this.#usedByPeers, report.common);
    if (report.mark <= this.#options.own) this.decide(report.mark);
    this.holdAt(report.hold);
    this.review();
  }

  /** The peer may return with a hold, so the leader waits for a new report. */
  onLinkDown(peer: NodeId): void {
    if (this.decided < this.#options.own) this.#reports.delete(peer);
    this.review();
  }

  /** Call it whenever the leader, the members or their revisions have changed. */
  review(): void {
    const { own, founders, peers, isLeader, leadsAlone } = this.#options;
    if (isFounding(this)) {
      if (2 * (1 + [...this.#reports.values()].filter(isFounding).length) > founders)
        this.decide(this.common);
    } else if (this.decided < OLDEST_PEER_REVISION) {
      if (this.#reports.size > 0 || leadsAlone()) this.decide(OLDEST_PEER_REVISION);
    } else if (this.common < this.mark) {
      const areMarked = peers().every(({ id, revision }) => revision === 0 || this.isMarked(id));
      if (areMarked || this.#usedByPeers >= this.mark) this.#use();
    } else if (this.decided < own && isLeader()) {
      const known = peers().map(({ id, revision }) => (this.#reports.has(id) ? revision : 0));
      this.decide(Math.min(own, this.hold || own, ...known));
    }
  }

  /** Ends a hold. Returns why it cannot, or null. The caller must know the current members. */
  finish(): string | null {
    const { own, peers } = this.#options;
    const behind = this.decided < own ? peers().find(({ revision }) => revision < own) : undefined;
    if (behind?.revision === 0)
      return `node ${behind.id} is unreachable: start it with this version, or remove it`;
    if (behind !== undefined) return `node ${behind.id} runs an earlier version: upgrade all nodes first`;
    this.decide(own);
    return null;
  }

  decide(revision: number): void {
    if (revision <= this.decided || revision < OLDEST_PEER_REVISION) return;
    this.decided = revision;
    if (this.hold < revision) this.hold = 0;
    this.#options.saveMark(revision, () => {
      this.mark = revision;
      this.#options.onChange();
      this.review();
    });
  }

  #use(): void {
    sometimes('a node finishes an upgrade');
    this.common = this.mark;
    this.#options.logger.log('info', 'upgrade-finished', { revision: this.common });
    this.#options.onChange();
    if (this.common === this.#options.own) for (const waiter of this.waiters) waiter();
  }
}
