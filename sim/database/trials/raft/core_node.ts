/**
 * One node of the core trial: a Raft core with an in-memory log and hard state, a clock, and its pending writes and
 * messages.
 */
import { EntryKind } from '../../../../src/log/entry.ts';
import { type Configuration, decodeConfiguration } from '../../../../src/raft/configuration.ts';
import type { FlowLimits } from '../../../../src/raft/flow.ts';
import type { Message, NodeId } from '../../../../src/raft/message.ts';
import type { HardState } from '../../../../src/raft/output.ts';
import { Raft } from '../../../../src/raft/raft.ts';
import { Proposals } from '../../../../src/replica/proposals.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { FollowedNode } from '../../world/checks/invariants.ts';
import { CoreLog } from './core_log.ts';
import { ELECTION_TIMEOUT_MS, US_PER_MS } from './core_weather.ts';

export interface CoreNodeOptions {
  readonly id: NodeId;
  readonly voters: readonly NodeId[];
  readonly clock: { readonly offsetMs: number; readonly rate: number };
  readonly clockDriftPpmMax: number | null;
  readonly heartbeatMs: number;
  readonly flow: FlowLimits;
  readonly random: SimRandom;
}

export class CoreNode {
  readonly #options: CoreNodeOptions;
  readonly log = new CoreLog();
  readonly hardState: { durable: HardState } = { durable: { term: 0, vote: null } };
  /** Stands in for a raft snapshot: its index, term and configuration. A null configuration means the founders. */
  readonly snapshots: { index: number; term: number; configuration: Configuration | null } = {
    index: 0,
    term: 0,
    configuration: null,
  };
  proposals = new Proposals();
  /** Stands in for the store. */
  appliedIndex = 0;
  saves: HardState[] = [];
  heldBack: { readonly to: NodeId; readonly message: Message }[] = [];
  isSyncing = false;
  /** The id of the last read that was confirmed since the node started. */
  lastRead = 0;
  /** When the node last answered a heartbeat, by its own clock. This survives restarts. */
  #promisedAtMs = Number.NEGATIVE_INFINITY;
  /** The sender of the last request for a vote, if its log was behind. */
  #unfitCandidate: NodeId | null = null;
  isUp = false;
  /** The node is the only voter in its configuration. */
  isLastVoter = false;
  life = 0;
  /** The deadline for which a tick is scheduled. */
  watchedMs: number | null = null;
  raft: Raft;
  observed: FollowedNode;

  constructor(options: CoreNodeOptions) {
    this.#options = options;
    this.raft = this.#make(0);
    this.observed = this.#observe();
  }

  get id(): NodeId {
    return this.#options.id;
  }

  nowMs(trueUs: number): number {
    const { offsetMs, rate } = this.#options.clock;
    return offsetMs + (trueUs * rate) / US_PER_MS;
  }

  /** Converts a time on the node's clock to true time in microseconds, rounding up. */
  usAt(nowMs: number): number {
    const { offsetMs, rate } = this.#options.clock;
    return Math.ceil(((nowMs - offsetMs) * US_PER_MS) / rate);
  }

  start(nowMs: number): void {
    this.isUp = true;
    this.life++;
    this.lastRead = 0;
    this.proposals = new Proposals();
    this.appliedIndex = this.snapshots.index;
    // A snapshot may be ahead of the durable log. The real node handles this in `finishInstall`.
    const { index, term } = this.snapshots;
    if (index > this.log.lastIndex) this.log.reset(index, term);
    this.raft = this.#make(nowMs);
    this.observed = this.#observe();
  }

  /** Call it before the core sees the request. */
  onCandidate(from: NodeId, { lastTerm, lastIndex }: Message & { type: 'vote' }): void {
    const isBehind = (lastTerm - this.log.lastTerm || lastIndex - this.log.lastIndex) < 0;
    this.#unfitCandidate = isBehind ? from : null;
  }

  /**
   * A node votes for no log that is behind its own. Leases require that it backs no other candidate for an election timeout after
   * it answers a leader.
   */
  checkSent(to: NodeId, message: Message, nowMs: number): void {
    if (message.type === 'vote-reply' && message.granted && to === this.#unfitCandidate)
      throw new Error(`node ${this.id} votes for node ${to}, whose log is behind its own`);
    if (this.#options.clockDriftPpmMax === null) return;
    if (message.type === 'heartbeat-reply' && message.sentAtMs !== null) this.#promisedAtMs = nowMs;
    if (
      message.type === 'pre-vote-reply' &&
      message.granted &&
      nowMs - this.#promisedAtMs < ELECTION_TIMEOUT_MS
    ) {
      throw new Error(
        `node ${this.id} grants a pre-vote ${nowMs - this.#promisedAtMs} ms after it has answered a leader`,
      );
    }
  }

  crash(): void {
    this.isUp = false;
    this.life++;
    this.log.crash();
    this.saves = [];
    this.heldBack = [];
    this.isSyncing = false;
    this.watchedMs = null;
  }

  /** Compacts the committed and durable entries, except for the last `tail`. */
  compact(tail: number): void {
    if (!this.isUp) return;
    const index = Math.min(this.raft.commitIndex, this.log.durableIndex);
    for (let at = this.snapshots.index + 1; at <= index; at++) {
      const { kind, payload } = this.log.entry(at);
      if (kind === EntryKind.Configuration) this.snapshots.configuration = decodeConfiguration(payload);
    }
    if (index > this.snapshots.index) {
      this.snapshots.index = index;
      this.snapshots.term = this.log.termAt(index);
    }
    this.log.compact(index - tail);
  }

  #make(nowMs: number): Raft {
    const { id, voters, clockDriftPpmMax, heartbeatMs, flow, random } = this.#options;
    return new Raft({
      id,
      voters,
      configuration: this.snapshots.configuration,
      log: this.log,
      random,
      timing: { heartbeatMs, electionTimeoutMs: ELECTION_TIMEOUT_MS },
      flow,
      clockDriftPpmMax,
      snapshots: this.snapshots,
      hardState: this.hardState.durable,
      appliedIndex: this.snapshots.index,
      nowMs,
    });
  }

  #observe(): FollowedNode {
    const { raft, log, hardState } = this;
    return { replica: { raft, appliedIndex: 0 }, log, hardState };
  }
}
