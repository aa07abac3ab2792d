/**
 * Checks Raft's safety properties (thesis, figure 3.2) in one group after every event, against the history of all nodes:
 *
 * - election safety: a term has at most one leader;
 * - log matching: logs with the same term at an index are equal up to that index;
 * - leader completeness: a leader's log holds every entry committed before its term;
 * - state machine safety: no two nodes commit or apply different entries at an index;
 * - elections and commits need a durable majority in each half of a joint configuration, and only leaders commit;
 * - a node applies only committed entries that are durable in its log or tables;
 * - a node uses the last configuration in its log, or the last one before the log's start;
 * - a configuration follows a committed one, changes one member (`member_rules.ts`), and reuses no id;
 * - no later term has a leader while a lease holds;
 * - a node that restarts has lost nothing durable;
 * - a write that may have taken effect is not proposed again (`write_ledger.ts`);
 * - a process never lowers its term, commit index or applied index, and votes once per term.
 *
 * The history begins where the log of the first replica does, which for a shard or a restored store is not at index 0.
 * Only the changes since the last event are examined, so a step costs a few comparisons.
 */
import { CorruptionError, DiskError } from '../../../../src/base/errors.ts';
import { equalBytes } from '../../../../src/codec/bytes.ts';
import { crc32 } from '../../../../src/codec/crc32.ts';
import { decodeWrite } from '../../../../src/kv/operations/write_codec.ts';
import { shardOfGroup } from '../../../../src/kv/shard/shard_group.ts';
import { type Entry, EntryKind, type GroupId } from '../../../../src/log/entry.ts';
import type { GroupLog } from '../../../../src/log/group_log.ts';
import type { Store } from '../../../../src/lsm/store.ts';
import {
  type Configuration,
  decodeConfiguration,
  encodeConfiguration,
} from '../../../../src/raft/configuration.ts';
import type { HardStateFile } from '../../../../src/replica/hard_state_file.ts';
import type { Replica } from '../../../../src/replica/replica.ts';
import { FIRST_GROUP } from '../../../../src/server/options/node_options.ts';
import { wrongConfiguration, wrongNumbers } from './member_rules.ts';
import { WriteLedger } from './write_ledger.ts';

export class InvariantViolation extends Error {
  readonly invariant: string;

  constructor(invariant: string, details: Readonly<Record<string, unknown>>) {
    super(`${invariant} violated: ${JSON.stringify(details)}`);
    this.name = 'InvariantViolation';
    this.invariant = invariant;
  }
}

/** The parts of a node that the invariants read. */
export interface FollowedNode {
  readonly replica: Pick<Replica, 'raft' | 'appliedIndex'> &
    Partial<Pick<Replica, 'isStopped' | 'isInstalling'>>;
  readonly log: Pick<
    GroupLog,
    'firstIndex' | 'lastIndex' | 'lastTerm' | 'durableIndex' | 'termAt' | 'entry' | 'damage'
  >;
  readonly hardState: Pick<HardStateFile, 'durable'>;
  /** Absent for a node without tables. */
  readonly store?: Pick<Store, 'flushedIndex'>;
}

/** The properties of an entry that must be equal in all logs. */
interface EntryFingerprint {
  readonly prevTerm: number;
  readonly checksum: number;
}

interface CommittedEntry {
  readonly term: number;
  /** The term in which it was first seen committed, which may be later than its own. */
  readonly inTerm: number;
  /** The virtual time of that moment. */
  readonly atUs: number;
}

/** A configuration, with the position of its log entry. */
interface KnownConfiguration {
  readonly index: number;
  readonly term: number;
  readonly configuration: Configuration;
}

/** A node's state at its last check. */
class LastCheckedState {
  subject: FollowedNode | null = null;
  term = 0;
  vote: number | null = null;
  commitIndex = 0;
  appliedIndex = 0;
  isLeader = false;
  /** Terms of the node's log by index. */
  readonly terms = new Map<number, number>();
  /** The index before the log's first entry. */
  base = 0;
  lastIndex = 0;
  durableIndex = 0;
  /** The term and vote that the node considers durable. */
  durableTerm = 0;
  durableVote: number | null = null;
  /** The configuration that the node uses; `expected` is the one it should use. */
  configuration: Configuration | null = null;
  expected: KnownConfiguration | null = null;
}

export class Invariants {
  readonly #group: GroupId;
  readonly #shadows: LastCheckedState[];
  readonly #leaders = new Map<number, number>();
  /** Every entry seen, by index and then by term. */
  readonly #entries = new Map<number, Map<number, EntryFingerprint>>();
  /** By index. Empty until a replica has shown where the history begins. */
  readonly #committed = new Map<number, CommittedEntry>();
  /** The index before the history's first entry. */
  #origin = 0;
  #commitIndex = 0;
  readonly #writes = new WriteLedger();
  /** Every configuration seen in any log, by ascending index. */
  readonly #configurations: KnownConfiguration[] = [];
  /** Counts the leaders elected before the first commit. */
  #foundingLeaders = 0;
  #founders: Configuration | null = null;
  /** The highest term that has had a leader. */
  #latestTerm = 0;
  elections = 0;
  /** If false, clients may write a value twice, so a repeated write proves nothing. */
  areValuesUnique = true;
  /** A node's monotonic clock, or null if the node is not running. */
  monotonicMsOf: (id: number) => number | null = () => null;
  nowUs: () => number = () => 0;
  /** Called when a node becomes leader. */
  onElection: (id: number) => void = () => {};
  /** True if a fault may have damaged the node's disk. */
  mayBeDamaged: (id: number) => boolean = () => false;
  /** Called when a node casts a vote. */
  onVote: (id: number) => void = () => {};
  /** Called when a leader commits a configuration. */
  onConfiguration: (configuration: Configuration, leader: number) => void = () => {};

  constructor(nodes: number, group: GroupId = FIRST_GROUP) {
    this.#group = group;
    this.#shadows = Array.from({ length: nodes }, () => new LastCheckedState());
  }

  get commitIndex(): number {
    return this.#commitIndex;
  }

  /** How many entries have been committed since the history's beginning. */
  get entries(): number {
    return this.#commitIndex - this.#origin;
  }

  /** The index of the first committed entry that writes this value, or null. */
  committedIndexOf(bucket: string, key: string, value: string): number | null {
    let first: number | null = null;
    for (const { index, term } of this.#writes.placesOf(bucket, key, value)) {
      if (this.committedTermAt(index) === term && (first === null || index < first)) first = index;
    }
    return first;
  }

  /** The uncommitted configurations in the logs of the selected nodes. */
  pendingConfigurations(isHolder: (id: number) => boolean): Configuration[] {
    const pending = this.#configurations.filter(
      ({ index, term }) =>
        index > this.commitIndex &&
        this.#shadows.some(({ terms }, at) => terms.get(index) === term && isHolder(at + 1)),
    );
    return pending.map(({ configuration }) => configuration);
  }

  /** The configuration in force at this committed index, and all later ones seen in any log. */
  configurationsSince(index: number): Configuration[] {
    const later = this.#configurations.filter((known) => known.index > index);
    const inForce =
      this.#configurationIn({ get: this.committedTermAt }, index)?.configuration ?? this.#founders;
    return [...(inForce === null ? [] : [inForce]), ...later.map(({ configuration }) => configuration)];
  }

  /** True if only one leader was elected before the first commit, so the cluster's time started from a single wall clock. */
  get hasOneTime(): boolean {
    return this.commitIndex > this.#origin && this.#foundingLeaders === 1;
  }

  /** True if an entry after the commit index writes this value. */
  mayYetCommit(bucket: string, key: string, value: string): boolean {
    return this.#writes.placesOf(bucket, key, value).some(({ index }) => index > this.commitIndex);
  }

  /**
   * The virtual time at which the write of this value was committed, or null. Null is final only after the cluster has
   * settled.
   */
  committedAtUs(bucket: string, key: string, value: string): number | null {
    const index = this.committedIndexOf(bucket, key, value);
    return index === null ? null : (this.#committed.get(index)?.atUs ?? null);
  }

  /** @param id Starts at 1. */
  check(id: number, subject: FollowedNode): void {
    const shadow = this.#shadows[id - 1];
    const { raft } = subject.replica;
    if (this.#committed.size === 0 && !this.#begin(subject.log)) return;
    const isNew = shadow.subject !== subject;
    if (isNew) this.#onRestart(id, shadow, subject);
    const { term, vote, role, commitIndex } = raft;
    // The node may have stepped down later in this same event.
    const mayHaveLed = role === 'leader' || shadow.isLeader;
    const isOfTerm = term === shadow.term;
    if (term !== shadow.term || vote !== shadow.vote) {
      if (term < shadow.term) this.#fail('terms only rise', { id, from: shadow.term, to: term });
      if (term === shadow.term && shadow.vote !== null) {
        this.#fail('one vote a term', { id, term, first: shadow.vote, second: vote });
      }
      const hasVoted = !isNew && vote !== null && (term > shadow.term || shadow.vote === null);
      shadow.term = term;
      shadow.vote = vote;
      if (hasVoted) this.onVote(id);
    }
    // A leader may have appended the next configuration in this same event.
    const inForce = [shadow.configuration ?? raft.configuration, raft.configuration];
    this.#checkLog(id, shadow, subject.log);
    this.#checkConfiguration(id, shadow, subject);
    const { durable } = subject.hardState;
    shadow.durableIndex = subject.log.durableIndex;
    shadow.durableTerm = durable.term;
    shadow.durableVote = durable.vote;
    if (commitIndex > this.commitIndex && !mayHaveLed)
      this.#fail('only a leader commits', { id, commitIndex, term });
    if (commitIndex > this.commitIndex && isOfTerm && subject.log.termAt(commitIndex) !== term)
      this.#fail('entries of earlier terms are committed by one of this term', { id, commitIndex, term });
    if (commitIndex !== shadow.commitIndex) this.#checkCommit(id, subject, commitIndex, inForce);
    shadow.isLeader = role === 'leader';
    if (role === 'leader' && this.#leaders.get(term) !== id) this.#checkLeader(id, term, subject, inForce);
    const { appliedIndex: applied, isStopped = false, isInstalling = false } = subject.replica;
    // Raft's commit index can trail an installed snapshot in two cases: the node stops during the installation, or it must
    // install again because the snapshot's configuration is unreadable.
    if (applied > commitIndex && !isStopped && !isInstalling)
      this.#fail('only committed entries are applied', { id, applied, commitIndex });
    if (applied < shadow.appliedIndex) {
      this.#fail('what is applied stays so', { id, from: shadow.appliedIndex, to: applied });
    }
    shadow.appliedIndex = applied;
    // A snapshot is installed as durable tables; the log may be behind them for a while.
    const keptIndex = Math.max(shadow.durableIndex, subject.store?.flushedIndex ?? 0);
    if (applied > keptIndex && !this.mayBeDamaged(id)) {
      this.#fail('only durable entries are applied', { id, applied, durableIndex: shadow.durableIndex });
    }
    if (term < this.#latestTerm && role === 'leader') this.#checkLease(id);
  }

  /** Returns false for the empty replica of a shard, which waits for a snapshot. */
  #begin(log: FollowedNode['log']): boolean {
    if (this.#group !== FIRST_GROUP && log.lastIndex === 0) return false;
    this.#origin = log.firstIndex - 1;
    this.#commitIndex = this.#origin;
    this.#committed.set(this.#origin, { term: log.termAt(this.#origin), inTerm: 0, atUs: 0 });
    return true;
  }

  #onRestart(id: number, shadow: LastCheckedState, subject: FollowedNode): void {
    this.#checkKept(id, shadow, subject);
    shadow.subject = subject;
    shadow.commitIndex = 0;
    shadow.appliedIndex = 0;
    shadow.isLeader = false;
    shadow.vote = null;
    // A crash may lower the term, because a term that was not durable was never sent.
    shadow.term = 0;
    shadow.terms.clear();
    shadow.base = 0;
    shadow.lastIndex = 0;
  }

  #checkKept(id: number, shadow: LastCheckedState, { log, hardState }: FollowedNode): void {
    const { durableIndex, durableTerm, durableVote } = shadow;
    const { term, vote } = hardState.durable;
    if (term < durableTerm || (term === durableTerm && durableVote !== null && vote !== durableVote)) {
      this.#fail('term and vote are kept', { id, durableTerm, durableVote, term, vote });
    }
    // A node that knows it lost entries is fenced: it no longer votes or acknowledges as if it had them.
    // So is a shard that returns to a node, unless its earlier replica never had a term.
    if ((log.damage.isFenced || term === 0) && (this.mayBeDamaged(id) || this.#group !== FIRST_GROUP)) return;
    const { firstIndex, lastIndex } = log;
    // A restart may finish installing a snapshot that replaces an uncommitted entry. By log matching, the entries after that
    // one were not committed either.
    const base = firstIndex - 1;
    const replaced = this.committedTermAt(base);
    if (base <= durableIndex && replaced !== null && replaced !== (shadow.terms.get(base) ?? replaced))
      return;
    for (let index = firstIndex; index <= durableIndex; index++) {
      const found = index <= lastIndex ? log.termAt(index) : null;
      const before = shadow.terms.get(index);
      if (found !== before)
        this.#fail('durable entries are kept', { id, index, term: before, found, lastIndex });
    }
  }

  #checkLog(id: number, shadow: LastCheckedState, log: FollowedNode['log']): void {
    const { terms } = shadow;
    const last = log.lastIndex;
    const base = log.firstIndex - 1;
    // Entries before the log's start are committed, even if a snapshot replaced different ones.
    for (let index = Math.max(shadow.base + 1, this.#origin); index <= base; index++)
      terms.set(index, this.committedTermAt(index) ?? log.termAt(base));
    shadow.base = base;
    if (shadow.lastIndex === last && terms.get(last) === log.lastTerm) return;
    let from = Math.max(base, Math.min(last, shadow.lastIndex));
    while (from > base && terms.get(from) !== log.termAt(from)) from--;
    for (let index = shadow.lastIndex; index > from; index--) terms.delete(index);
    shadow.lastIndex = last;
    terms.set(from, log.termAt(from));
    for (let index = from + 1; index <= last; index++) {
      const entry = this.#read(id, log, index);
      if (entry !== null)
        this.#checkEntry(id, entry, { prevTerm: log.termAt(index - 1), checksum: crc32(entry.payload) });
      terms.set(index, log.termAt(index));
    }
  }

  /** Returns null for an unreadable entry on a node whose disk may be damaged. */
  #read(id: number, log: FollowedNode['log'], index: number): Entry | null {
    try {
      return log.entry(index);
    } catch (error) {
      if (this.mayBeDamaged(id) && (error instanceof CorruptionError || error instanceof DiskError))
        return null;
      throw error;
    }
  }

  #checkEntry(id: number, entry: Entry, mark: EntryFingerprint): void {
    const { index, term } = entry;
    const byTerm = this.#entries.get(index) ?? new Map<number, EntryFingerprint>();
    const known = byTerm.get(term);
    if (known === undefined) {
      this.#entries.set(index, byTerm.set(term, mark));
      // A shard may refuse an entry whose key is locked, and the write is then proposed again.
      if (entry.kind === EntryKind.Command && this.#group === FIRST_GROUP) this.#checkWrite(id, entry);
      else if (entry.kind === EntryKind.Configuration) this.#onConfigurationEntry(id, entry);
    } else if (known.checksum !== mark.checksum || known.prevTerm !== mark.prevTerm) {
      this.#fail('log matching', { id, index, term, known, found: mark });
    }
  }

  #checkWrite(id: number, { index, term, payload }: Entry): void {
    const { write } = decodeWrite(payload);
    const problem = this.#writes.onEntry(index, term, write, this.committedTermAt, this.commitIndex);
    if (problem !== null && this.areValuesUnique) this.#fail('each write is proposed once', { id, problem });
  }

  /** Checks a configuration entry when it first appears in any log. */
  #onConfigurationEntry(id: number, { index, term, payload }: Entry): void {
    const configuration = decodeConfiguration(payload);
    const { subject, terms } = this.#shadows[id - 1];
    const known = this.#configurationIn(terms, index - 1);
    if (known !== null && subject !== null) {
      const { role, term: current, commitIndex } = subject.replica.raft;
      // Check only the leader that appended the entry. After a restart, its commit index of that time is lost.
      const isByLeader = role === 'leader' && current === term;
      if (isByLeader && known.index > commitIndex)
        this.#fail('one configuration is changed at a time', { id, index, before: known.index, commitIndex });
    }
    const before = known?.configuration ?? this.#founders;
    if (before !== null) {
      // Shards take their members' ids from the first group.
      const why =
        wrongConfiguration(before, configuration) ??
        (this.#group === FIRST_GROUP ? wrongNumbers(before, configuration) : null);
      if (why !== null)
        this.#fail('one member is changed at a time', { id, index, why, before, configuration });
    }
    this.#noteConfiguration(index, term, configuration);
  }

  #noteConfiguration(index: number, term: number, configuration: Configuration): void {
    const after = this.#configurations.findIndex((known) => known.index > index);
    const at = after < 0 ? this.#configurations.length : after;
    this.#configurations.splice(at, 0, { index, term, configuration });
  }

  #checkConfiguration(id: number, shadow: LastCheckedState, { replica, log }: FollowedNode): void {
    const expected = this.#configurationIn(shadow.terms, log.lastIndex);
    const { configuration } = replica.raft;
    if (configuration === shadow.configuration && expected === shadow.expected) return;
    shadow.configuration = configuration;
    shadow.expected = expected;
    // Before the first change, even a damaged node can only know the founding configuration.
    if (this.#configurations.length === 0 && configuration.members.length > 0)
      this.#founders ??= configuration;
    if (this.mayBeDamaged(id)) return;
    // A joining node starts with an empty configuration.
    if (expected === null && configuration.members.length > 0) this.#founders ??= configuration;
    const { index, configuration: said } = expected ?? { index: 0, configuration: this.#founders };
    if (said === null || sameConfiguration(configuration, said)) return;
    if (expected === null && configuration.members.length === 0) return;
    this.#fail('a node goes by the last configuration of its log', { id, index, said, found: configuration });
  }

  /** The last configuration entry up to `lastIndex`, or null if the founding one applies. */
  #configurationIn(
    terms: { get(index: number): number | null | undefined },
    lastIndex: number,
  ): KnownConfiguration | null {
    for (let at = this.#configurations.length - 1; at >= 0; at--) {
      const known = this.#configurations[at];
      if (known.index <= lastIndex && terms.get(known.index) === known.term) return known;
    }
    return null;
  }

  /** The term of the committed entry at `index`, or null if there is none yet. */
  readonly committedTermAt = (index: number): number | null => this.#committed.get(index)?.term ?? null;

  #checkCommit(
    id: number,
    subject: FollowedNode,
    commitIndex: number,
    inForce: readonly Configuration[],
  ): void {
    const shadow = this.#shadows[id - 1];
    if (commitIndex < shadow.commitIndex) {
      this.#fail('the commit index only rises', { id, from: shadow.commitIndex, to: commitIndex });
    }
    const first = Math.max(shadow.commitIndex + 1, subject.log.firstIndex - 1, this.#origin);
    for (let index = first; index <= commitIndex; index++) {
      const term = subject.log.termAt(index);
      if (index > this.#commitIndex) {
        this.#checkQuorum(id, index, term, inForce);
        this.#committed.set(index, { term, inTerm: subject.replica.raft.term, atUs: this.nowUs() });
        this.#commitIndex = index;
        this.#reportConfiguration(id, index, term);
      } else if (this.committedTermAt(index) !== term) {
        this.#fail('state machine safety', { id, index, term, committedTerm: this.committedTermAt(index) });
      }
    }
    shadow.commitIndex = commitIndex;
  }

  #reportConfiguration(id: number, index: number, term: number): void {
    const known = this.#configurations.find((one) => one.index === index && one.term === term);
    if (known !== undefined) this.onConfiguration(known.configuration, id);
  }

  /** A newly committed entry must be durable on a majority. */
  #checkQuorum(id: number, index: number, term: number, inForce: readonly Configuration[]): void {
    const has = (voter: number): boolean => this.#holds(voter, index, term);
    if (inForce.some((configuration) => isMajority(configuration, has))) return;
    const { voters, outgoing } = inForce[0];
    this.#fail('what is committed is durable on a majority', {
      id,
      index,
      term,
      voters,
      outgoing,
      copies: [...new Set([...voters, ...outgoing])].filter(has),
    });
  }

  #holds(id: number, index: number, term: number): boolean {
    const { durableIndex, terms } = this.#shadows[id - 1];
    return (durableIndex >= index && terms.get(index) === term) || this.mayBeDamaged(id);
  }

  #checkVotes(id: number, term: number, inForce: readonly Configuration[]): void {
    const has = (voter: number): boolean => this.#mayHaveVoted(voter, term, id);
    if (inForce.some((configuration) => isMajority(configuration, has))) return;
    const { voters, outgoing } = inForce[0];
    this.#fail('a leader has durable votes of a majority', {
      id,
      term,
      voters,
      outgoing,
      votes: [...new Set([...voters, ...outgoing])].filter(has),
    });
  }

  #mayHaveVoted(id: number, term: number, candidate: number): boolean {
    const { durableTerm, durableVote } = this.#shadows[id - 1];
    // A node that has moved on to a later term no longer shows its vote in `term`, so assume that it voted.
    return (durableTerm === term && durableVote === candidate) || durableTerm > term || this.mayBeDamaged(id);
  }

  #checkLease(id: number): void {
    const nowMs = this.monotonicMsOf(id);
    const raft = this.#shadows[id - 1].subject?.replica.raft;
    if (nowMs === null || raft === undefined || raft.term >= this.#latestTerm || !raft.holdsLeaseAt(nowMs))
      return;
    this.#fail('the holder of a lease is the only leader', {
      id,
      term: raft.term,
      laterTerm: this.#latestTerm,
    });
  }

  #checkLeader(id: number, term: number, { log }: FollowedNode, inForce: readonly Configuration[]): void {
    const other = this.#leaders.get(term);
    if (other !== undefined) this.#fail('election safety', { term, leaders: [other, id] });
    this.elections++;
    this.#leaders.set(term, id);
    if (this.commitIndex === this.#origin) this.#foundingLeaders++;
    this.#latestTerm = Math.max(this.#latestTerm, term);
    this.#checkVotes(id, term, inForce);
    for (let node = 1; node <= this.#shadows.length; node++) this.#checkLease(node);
    for (let index = Math.max(this.#origin, log.firstIndex - 1); index <= this.#commitIndex; index++) {
      const committed = this.#committed.get(index);
      // Skip entries committed in this or later terms: an election can finish after a later leader has committed more.
      if (committed === undefined || committed.inTerm >= term) continue;
      if (index > log.lastIndex || log.termAt(index) !== committed.term)
        this.#fail('leader completeness', { id, term, index, committedTerm: committed.term });
    }
    this.onElection(id);
  }

  #fail(invariant: string, details: Readonly<Record<string, unknown>>): never {
    const shard = shardOfGroup(this.#group);
    throw new InvariantViolation(invariant, shard === null ? details : { shard, ...details });
  }
}

/** A joint configuration needs a majority in each half. */
function isMajority({ voters, outgoing }: Configuration, has: (voter: number) => boolean): boolean {
  return [voters, outgoing].every((half) => half.length === 0 || 2 * half.filter(has).length > half.length);
}

function sameConfiguration(a: Configuration, b: Configuration): boolean {
  return equalBytes(encodeConfiguration(a), encodeConfiguration(b));
}
