/**
 * The state that all Raft roles share: id, term and vote, log, commit index, time and pending output. Roles change it only
 * through its methods, which enforce the rules that hold in every role.
 */
import { assert } from '../base/assert.ts';
import { maybe } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Random } from '../io/random.ts';
import { type Entry, EntryKind, type Index, type Term } from '../log/entry.ts';
import {
  type Addresses,
  type Configuration,
  decodeConfiguration,
  foundingConfiguration,
  isVoter,
} from './configuration.ts';
import type { FlowLimits } from './flow.ts';
import { Memberships } from './memberships.ts';
import type { Message, NodeId } from './message.ts';
import type { Output } from './output.ts';
import type { RaftLog } from './raft_log.ts';

/** No entry is unread. It is above every index, so that the lowest unread one is a minimum. */
const NONE = Number.POSITIVE_INFINITY;

export interface RaftTiming {
  /** Interval between a leader's heartbeats. */
  readonly heartbeatMs: number;
  /**
   * A follower campaigns when it has heard no leader for a random time between one and two timeouts. The timeout must span
   * several heartbeats, or one lost message causes an election.
   */
  readonly electionTimeoutMs: number;
  /** The shortest election timeout on any node, which bounds leases. Default: this node's timeout. */
  readonly electionTimeoutMsMin?: number;
}

/**
 * With these values a crashed leader is replaced within half a second: one election timeout plus the election. A leader that
 * goes silent with its connections still open takes up to twice as long.
 */
export const DEFAULT_TIMING: RaftTiming = { heartbeatMs: 50, electionTimeoutMs: 400 };

/**
 * One per cent, which nearly all clocks meet. Leases are only as safe as this bound. Use `null` (no leases) if a clock may
 * drift further, or stop while the process runs.
 */
export const DEFAULT_CLOCK_DRIFT_PPM_MAX = 10_000;

/** Hints about slow disks. They affect only which node campaigns or takes over, and when. */
export interface DiskAdvice {
  /** This node does not campaign. */
  readonly abstains: boolean;
  /** Peers that must not receive a leadership transfer. */
  readonly unfitPeers: ReadonlySet<NodeId>;
  /** Extra time that a peer may need for one step of an election. */
  readonly stepWaitMs: number;
}

export interface CoreOptions {
  readonly id: NodeId;
  /** The initial voters. Empty on a node that waits to join a group. */
  readonly voters: readonly NodeId[];
  /** The configuration at `appliedIndex`, if it differs from the initial one. Later log entries override it. */
  readonly configuration?: Configuration | null;
  /** Address overrides: see `readdressed`. */
  readonly addresses?: Addresses;
  readonly log: RaftLog;
  readonly random: Random;
  readonly timing: RaftTiming;
  readonly flow: FlowLimits;
  /** Maximum drift of any node's monotonic clock, in parts per million. Null disables leases. */
  readonly clockDriftPpmMax: number | null;
  /** The latest index that a raft snapshot can cover; at least `log.firstIndex - 1`. */
  readonly snapshots: { readonly index: Index };
}

/** Candidates campaign one step apart. The election timeout divided by these numbers gives the step and its jitter. */
const STEP_PART = 8;
const STEP_JITTER_PART = 32;
/** Payload bytes per read when the log is scanned for configurations. */
const SCAN_BYTES = size('raft-configuration-scan-bytes', 1024 * 1024, 1);
const NO_ADDRESSES: Addresses = new Map();

export class Core {
  readonly id: NodeId;
  readonly log: RaftLog;
  readonly timing: RaftTiming;
  readonly flow: FlowLimits;
  /** How long a lease lasts, counted from when the acknowledged heartbeat was sent. Null if leases are disabled. */
  readonly leaseMs: number | null;
  readonly random: Random;
  readonly snapshots: { readonly index: Index };
  readonly #founders: Configuration;
  readonly #addresses: Addresses;
  #memberships: Memberships;
  /** The first damaged entry that may hold a configuration, when the log was last read. `NONE` if all could be read. */
  #unreadIndex: Index = NONE;

  /** Never decreases. It is durable before any message of this term is sent. */
  term: Term;
  /** The node that got this node's vote in `term`. Set at most once per term. */
  vote: NodeId | null;
  /** Highest index known to be committed. Never decreases and never exceeds `log.lastIndex`. */
  commitIndex: Index;
  /** Monotonic time of the current step. */
  nowMs = 0;
  /**
   * When this node last heard from a leader of any term. It grants no vote for one election timeout after that (thesis,
   * section 4.2.3), even if its role or term changes. Leases depend on this.
   */
  heardLeaderAtMs = Number.NEGATIVE_INFINITY;
  diskAdvice: DiskAdvice = { abstains: false, unfitPeers: new Set(), stepWaitMs: 0 };
  output: Output = emptyOutput();

  constructor(options: CoreOptions, term: Term, vote: NodeId | null, commitIndex: Index) {
    assert(commitIndex <= options.log.lastIndex, 'committed entries are in the log', { commitIndex });
    this.id = options.id;
    this.log = options.log;
    this.random = options.random;
    this.snapshots = options.snapshots;
    this.timing = options.timing;
    this.flow = options.flow;
    this.leaseMs = leaseMs(options);
    this.term = term;
    this.vote = vote;
    this.commitIndex = commitIndex;
    this.#founders = foundersOf(options.voters);
    this.#addresses = options.addresses ?? NO_ADDRESSES;
    const configuration = options.configuration ?? this.#founders;
    this.#memberships = new Memberships(configuration, commitIndex, this.#addresses);
    this.#readConfigurations(commitIndex + 1);
  }

  /** The active configuration: the latest in the log, committed or not. */
  get configuration(): Configuration {
    return this.#memberships.current;
  }

  /** Index of the entry that holds the active configuration. */
  get configurationIndex(): Index {
    return this.#memberships.currentIndex;
  }

  /** The last committed configuration and all later ones. */
  get configurations(): readonly Configuration[] {
    return this.#memberships.all;
  }

  /**
   * A removed node keeps campaigning until it knows that its removal is committed, because it may have the only up-to-date
   * log (thesis, section 4.2.2).
   */
  get mayCampaign(): boolean {
    if (this.diskAdvice.abstains) return false;
    // A node that lost entries must not lead, and a node that does not know the members cannot count votes.
    return this.#memberships.mayVote(this.id) && !this.log.damage.isFenced && this.#unreadIndex === NONE;
  }

  /** Appends an entry, replacing a conflicting suffix if there is one. @throws EnvelopeError `FORMAT` */
  append(entry: Entry): void {
    const configuration = entry.kind === EntryKind.Configuration ? decodeConfiguration(entry.payload) : null;
    const replaces = entry.index <= this.log.lastIndex;
    this.#memberships.truncate(entry.index);
    this.log.append(entry);
    if (configuration !== null) this.#memberships.add(entry.index, configuration);
    // The replaced suffix may have contained damaged entries.
    if (replaces) this.onDamageRepaired();
  }

  send(to: NodeId, message: Message): void {
    this.output.messages.push({ to, message });
  }

  /** Sends to all other voters, old and new. */
  askVoters(message: Message): void {
    const { configuration } = this;
    for (const { id } of configuration.members) {
      if (id !== this.id && isVoter(configuration, id)) this.send(id, message);
    }
  }

  takeOutput(): Output {
    const output = this.output;
    this.output = emptyOutput();
    return output;
  }

  /** Enters a later term, in which this node has not voted. */
  enterTerm(term: Term): void {
    assert(term > this.term, 'terms only rise', { from: this.term, to: term });
    this.term = term;
    this.vote = null;
    this.#persist();
  }

  voteFor(candidate: NodeId): void {
    assert(this.vote === null || this.vote === candidate, 'one vote a term', {
      term: this.term,
      vote: this.vote,
    });
    if (this.vote === candidate) return;
    this.vote = candidate;
    this.#persist();
  }

  /** This node heard from a leader within the last election timeout, so it ignores candidates. */
  get isSticky(): boolean {
    return this.nowMs - this.heardLeaderAtMs < this.timing.electionTimeoutMs;
  }

  /** The election restriction (section 5.4.1): a candidate's log must be at least as up to date as ours. */
  isUpToDate(lastIndex: Index, lastTerm: Term): boolean {
    const { isFenced, fenceTerm } = this.log.damage;
    // The entries that this node lost may have had terms up to `fenceTerm`.
    if (isFenced && lastTerm <= fenceTerm) return false;
    const ownTerm = this.log.lastTerm;
    return lastTerm > ownTerm || (lastTerm === ownTerm && lastIndex >= this.log.lastIndex);
  }

  /** Drops the log from `index` on. These entries must be certain never to commit. */
  discard(index: Index): void {
    assert(index > this.commitIndex, 'committed entries are never dropped', {
      index,
      commit: this.commitIndex,
    });
    this.#memberships.truncate(index);
    this.log.damage.discard(index);
  }

  /** Called when damaged entries may have been restored or replaced, since one of them may hold a configuration. */
  onDamageRepaired(): void {
    const { log } = this;
    const index = this.#unreadIndex;
    if (index === NONE) return;
    // An entry that was compacted unread is in a snapshot, whose configuration `learn` will bring.
    if (index > this.#memberships.firstIndex && (index < log.firstIndex || log.damage.isDamaged(index)))
      return;
    // Earlier entries may have been applied, and new damage to them must not count.
    this.#memberships.truncate(index);
    this.#readConfigurations(index);
    this.#memberships.onCommit(this.commitIndex);
  }

  advanceCommit(index: Index): void {
    if (index <= this.commitIndex) return;
    assert(index <= this.log.lastIndex, 'committed entries are in the log', {
      index,
      last: this.log.lastIndex,
    });
    this.commitIndex = index;
    this.#memberships.onCommit(index);
  }

  /**
   * Called after a snapshot up to `index` was installed. The log is kept only if it contains the snapshot's last entry.
   *
   * @param configuration The configuration at `index`; null for the initial one.
   */
  restore(index: Index, term: Term, configuration: Configuration | null): void {
    assert(index > this.commitIndex, 'a snapshot is only installed over an older state', {
      index,
      commit: this.commitIndex,
    });
    const holdsEntry = index <= this.log.lastIndex && this.log.termAt(index) === term;
    if (!holdsEntry) {
      this.log.reset(index, term);
      this.#memberships = new Memberships(configuration ?? this.#founders, index, this.#addresses);
    }
    this.commitIndex = index;
    this.#memberships.onCommit(index);
  }

  /** See `Raft.learn`. */
  learn(configuration: Configuration, index: Index): void {
    this.#memberships.learn(configuration);
    if (this.#unreadIndex === NONE || index < this.#memberships.firstIndex) return;
    // The damaged entries up to `index` will be compacted away, and never be read.
    this.#memberships = new Memberships(configuration, index, this.#addresses);
    this.#readConfigurations(index + 1);
    this.#memberships.onCommit(this.commitIndex);
  }

  /** A random delay that keeps candidates apart: `steps` times an eighth of the election timeout, plus jitter. */
  drawStepsMs(steps: number): number {
    const timeout = this.timing.electionTimeoutMs;
    return (steps * timeout) / STEP_PART + this.random.below(Math.ceil(timeout / STEP_JITTER_PART));
  }

  drawElectionDeadline(): number {
    const timeout = this.timing.electionTimeoutMs;
    // Lets the simulator provoke split votes, which randomised timeouts make rare.
    if (maybe('equal-election-timeout')) return this.nowMs + timeout;
    return this.nowMs + timeout + this.random.below(timeout);
  }

  /** Reads the configurations of the log from `start` on, skipping damaged entries. */
  #readConfigurations(start: Index): void {
    const { log } = this;
    this.#unreadIndex = NONE;
    for (
      let from = Math.max(start, this.#memberships.firstIndex + 1, log.firstIndex);
      from <= log.lastIndex;
    ) {
      if (log.damage.isDamaged(from)) {
        if (log.damage.mayBeConfiguration(from)) this.#unreadIndex = Math.min(this.#unreadIndex, from);
        from++;
        continue;
      }
      const end = Math.min(log.lastIndex + 1, log.damage.damagedFrom(from));
      const entries = log.entries(from, end, SCAN_BYTES.value);
      for (const { index, kind, payload } of entries) {
        if (kind === EntryKind.Configuration) this.#memberships.add(index, decodeConfiguration(payload));
      }
      from += entries.length;
    }
  }

  #persist(): void {
    this.output.hardState = { term: this.term, vote: this.vote };
  }
}

/**
 * A follower withholds its vote for one election timeout on its own clock, which is at least `timeout / (1 + drift)` of real
 * time. A duration on the leader's clock lasts at most `1 / (1 - drift)` times as long in real time.
 */
function leaseMs({ clockDriftPpmMax, timing }: CoreOptions): number | null {
  if (clockDriftPpmMax === null) return null;
  const drift = clockDriftPpmMax / 1_000_000;
  const timeoutMs = timing.electionTimeoutMsMin ?? timing.electionTimeoutMs;
  return Math.floor((timeoutMs * (1 - drift)) / (1 + drift));
}

/** Raft needs only the ids of the initial voters, so their addresses stay empty. */
function foundersOf(voters: readonly NodeId[]): Configuration {
  return foundingConfiguration(voters.map((id) => ({ id, address: '', identity: 0 })));
}

function emptyOutput(): Output {
  return { hardState: null, messages: [], reads: [], snapshot: null, isUnfinished: false };
}
