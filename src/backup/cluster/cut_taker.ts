/**
 * Takes **cuts**: for each group an index, such that the entries up to there are the cluster at one instant. No clock is used.
 *
 * 1. MARK asks every leader for its last index, committed or not.
 * 2. When all have answered, CONFIRM asks whether any later entry has been committed yet.
 *
 * If none has, then at an instant between the two steps every write in the cut had begun, and no other one had been
 * acknowledged or read. So the cut has every write that one of its writes came after, and every step of a transaction that one
 * of its steps relies on. It is a state in which a power cut could have left the cluster.
 *
 * Writes go on meanwhile, and may overtake the cut, which is then tried again. If they keep doing so, MARK makes the leaders put
 * off later commits until CONFIRM. That takes one round trip, during which those entries replicate as usual. Leaders that
 * share no follower have no other way to order their writes. A single group needs none of this, since any index is a cut.
 *
 * The tool may be far away, so with CUT it has one of the leaders take both steps.
 */

import { type Address, formatAddress, parseAddress } from '../../base/address.ts';
import { EnvelopeError, type Outcome } from '../../base/errors.ts';
import { assertKnownMark } from '../../base/peer_revision.ts';
import { sometimes } from '../../base/rare.ts';
import { primaryIn } from '../../base/retirement.ts';
import { SLOTS } from '../../codec/slots.ts';
import type { Clock } from '../../io/clock.ts';
import { runSteps, type Steps } from '../../io/steps.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { GroupId } from '../../log/entry.ts';
import {
  COMMIT_DELAY_MS_MAX,
  type Confirmed,
  type CutAttempt,
  type GroupSlots,
  type Marked,
  type MarkedAncestor,
  type MarkedEntry,
  type NO_MOMENT,
} from '../../wire/backup/history_transfer.ts';
import type { TransferAnswer } from '../../wire/backup/table_transfer.ts';
import type { Waits } from '../waits.ts';
import { isLoginRefusal, type RemoteOptions, RemoteTables } from './remote_tables.ts';
import { SuccessorSearch } from './successor_search.ts';

/** For how long each attempt at one cut may put off commits. */
const DELAYS_MS = [0, 0, 0, 20, COMMIT_DELAY_MS_MAX];
/** If this machine's clock differs by more from the nodes', theirs names the moments. */
export const CLOCK_DIFFERENCE_MS_MAX = 10_000;
const REPLY_MS = 3000;
/** A node that has not answered MARK by then may hang, and another may lead in its place. */
const MARK_MS = 1000;
const REPORT_MS = 100;
/** Stands for the history of a node that has become a standby. */
const OF_STANDBY = 'standby';
/** A cluster that has given no cut for this long is left for its successor, or for another one at the named address. */
const GONE_MS = 3000;

export interface Cut {
  readonly history: string;
  /** On the wall clock. No write of the cut began later. */
  readonly timeMs: number;
  /** How far that clock is ahead of the one that stamps the first group's entries. */
  readonly aheadOfLeaderMs: number;
  /** The largest difference between the clocks of two nodes. */
  readonly clockSpreadMs: number;
  /** On the monotonic clock. The cut has every write that was acknowledged before. */
  readonly beganAtMs: number;
  /** See `ManifestState`. */
  readonly mark: number;
  /** In the order of the groups, so parents come before their children. */
  readonly entries: readonly MarkedEntry[];
  readonly members: Marked['members'];
  /** The addresses of the cluster that served in this one's place before the cut began. Mostly there are none. */
  readonly successor: readonly string[];
  /** Where a follower that restarts looks for the cluster or its successor, beside `members`. */
  readonly standbys: readonly string[];
  readonly ancestors: readonly MarkedAncestor[];
}

export interface Replica {
  readonly node: number;
  readonly address: Address;
  readonly leads: boolean;
}

type IsKnown = (history: string, entries: readonly MarkedEntry[]) => boolean;
type Writes = 'may wait' | 'never wait';

export interface CutTakerOptions extends RemoteOptions {
  readonly clock: Clock;
  /** Whether it goes on with the successor of a cluster that is gone or has retired. The latter first gives one cut with all writes. */
  readonly followsSuccessor?: boolean;
}

interface Member {
  readonly link: RemoteTables;
  isBusy: boolean;
  /** The last answer to MARK, or why there was none. */
  marked: Outcome<Marked> | null;
  /** How far this machine's clock was ahead of the node's then. */
  aheadMs: number;
  /** As it has last reported it. */
  history: string | null;
}

type Answered = Member & { readonly marked: { readonly value: Marked } };

interface Marks {
  readonly history: string;
  readonly leaders: Answered[];
  readonly entries: MarkedEntry[];
}

interface Successor {
  readonly address: string;
  readonly marked: Marked;
  /** The position of the followed cluster among its ancestors. */
  readonly generation: number;
}

export class CutTaker {
  /** As the node that the user named has last reported it. */
  history: string | null = null;
  /** The nearest comes first. */
  ancestors: readonly MarkedAncestor[] = [];
  /** The history that it has left for a successor. Its log can still be read. */
  leftHistory: string | null = null;
  /** The caller has got a cut with all writes of a retired cluster. One that may have failed to store it sets this back. */
  hasLastCut = false;
  /** Whether it may go on with an unrelated cluster at the named address. Otherwise that is only the `stranger`. */
  takesStranger = true;
  /** When a node of the cluster last answered, on the monotonic clock. */
  heardAtMs = Number.NEGATIVE_INFINITY;
  readonly #options: CutTakerOptions;
  readonly #waits: Waits;
  /** The node that the user named. It may be a service that leads to any member. */
  readonly #seed: Member;
  /** The other members, by address. */
  readonly #members = new Map<string, Member>();
  #known: Marked['members'];
  /** Where the search has found the cluster. That stays, since a standalone server lists no address that works. */
  #foundAt: string | null = null;
  #standbys: readonly string[] = [];
  readonly #search: SuccessorSearch;
  #successor: Successor | null = null;
  #isRetired = false;
  #left: readonly Pick<Answered, 'link' | 'marked'>[] = [];
  #failingSinceMs: number | null = null;

  constructor(options: CutTakerOptions, waits: Waits) {
    this.#options = options;
    this.#waits = waits;
    this.#seed = this.#memberAt(options.from);
    this.#known = (options.others ?? []).map((address) => ({ id: 0, address: formatAddress(address) }));
    this.#search = new SuccessorSearch(options, (address, outcome) => {
      this.#consider(address, outcome);
      if (
        outcome.ok &&
        outcome.value.history !== null &&
        outcome.value.history === (this.history ?? outcome.value.history)
      )
        this.#foundAt ??= this.#answered(this.#all).length === 0 ? address : null;
      waits.wake();
    });
  }

  /** The followed cluster among the ancestors of its successor, once it has retired and that one has answered. */
  get parting(): MarkedAncestor | null {
    if (!this.#isRetired) return null;
    return this.#successor?.marked.ancestors?.[this.#successor.generation] ?? null;
  }

  /** The history of an unrelated cluster at the named address, if the followed one is gone and was never left for a successor. */
  get stranger(): string | null {
    const { marked } = this.#seed;
    if (!marked?.ok || !this.#isGone || this.leftHistory !== null || this.#answered(this.#all).length > 0)
      return null;
    const { history, successor, ancestors = [] } = marked.value;
    const lineage = [...this.ancestors, ...ancestors].map((one) => one.history);
    const isRelated =
      successor !== undefined || lineage.some((one) => one === history || one === this.history);
    return isRelated ? null : history;
  }

  get #isGone(): boolean {
    return this.#options.clock.monotonicMs() >= (this.#failingSinceMs ?? Number.POSITIVE_INFINITY) + GONE_MS;
  }

  /** See `Cut`. */
  get standbys(): readonly string[] {
    return this.#foundAt === null ? this.#standbys : [this.#foundAt, ...this.#standbys];
  }

  get members(): Marked['members'] {
    return this.#known;
  }

  get #all(): Member[] {
    return [this.#seed, ...this.#members.values()];
  }

  /** Takes what a follower's copy knows, since the node that the user named may be down. An answer counts for more. */
  recall(history: string, members: Marked['members'], standbys: readonly string[] = []): void {
    if (this.#options.followsSuccessor) {
      const addresses = history === this.history ? [] : members.map(({ address }) => address);
      this.#search.add([...standbys, ...addresses]);
    }
    if (this.history !== null) return;
    this.history = history;
    this.#known = [...this.#known, ...members];
    this.#standbys = standbys;
  }

  /** The connection that asks that node for cuts. */
  linkTo(address: Address): RemoteTables | undefined {
    return this.#all.find(({ link }) => link.address === address)?.link;
  }

  /** How far this machine's clock is ahead of the median of the nodes'. */
  get clockAheadMs(): number {
    const all = this.#answered(this.#all).map(({ aheadMs }) => aheadMs);
    return all.sort((a, b) => Math.abs(a) - Math.abs(b))[(all.length - 1) >> 1] ?? 0;
  }

  /** The node that the user named, and the other members as far as they are known. It leaves out those of another cluster. */
  get addresses(): Address[] {
    const all = this.#all;
    return all.flatMap(({ link, history }) =>
      (history ?? this.history) === this.history ? link.address : [],
    );
  }

  /** The nodes that have answered the last MARK. */
  get answering(): Address[] {
    return this.#answered(this.#all).map(({ link }) => link.address);
  }

  /** The clock that names the moments. */
  wallMs(): number {
    const aheadMs = this.clockAheadMs;
    return this.#options.clock.wallMs() - (Math.abs(aheadMs) > CLOCK_DIFFERENCE_MS_MAX ? aheadMs : 0);
  }

  /** Asks the leaders which groups there are. @throws As `take`. */
  *findGroups(): Steps<{ readonly history: string; readonly groups: readonly GroupId[] }> {
    const { history, entries } = yield* this.#markLatest(true);
    return { history, groups: entries.map(({ group }) => group) };
  }

  /**
   * @param isKnown Whether the marked entries are those of the last cut, so that no new one is needed.
   * @param writes With `never wait`, it gives up where it would put off commits.
   * @throws EnvelopeError `CONNECTION` if a later call may succeed; `REPLY`
   */
  take(): Steps<Cut>;
  take(isKnown: IsKnown): Steps<Cut | 'unchanged'>;
  take(isKnown: IsKnown, writes: Writes): Steps<Cut | 'unchanged' | 'overtaken'>;
  *take(isKnown: IsKnown = () => false, writes: Writes = 'may wait'): Steps<Cut | 'unchanged' | 'overtaken'> {
    const { clock } = this.#options;
    let beganAtMs = clock.monotonicMs();
    const marked = yield* this.#markLatest(this.hasLastCut);
    const { successor } = marked;
    if (isKnown(marked.history, marked.entries)) {
      this.hasLastCut = successor.length > 0;
      return 'unchanged';
    }
    const isNear = marked.entries.length > 1;
    for (const [attempt, delayMs] of DELAYS_MS.entries()) {
      if (delayMs > 0 && writes === 'never wait') return 'overtaken';
      if (attempt > 0) beganAtMs = clock.monotonicMs();
      const { history, leaders } = marked;
      const { entries, answers } = isNear
        ? yield* this.#cutAtLeader(leaders, delayMs)
        : { entries: marked.entries, answers: yield* this.#askAll<Confirmed>(leaders, ['CONFIRM']) };
      if (!answers.every(({ holds }) => holds)) throw again('a group has just split or changed its leader');
      if (entries.length > 1 && answers.some(({ isOvertaken }) => isOvertaken)) {
        sometimes('a write overtakes a cut');
        continue;
      }
      if (delayMs > 0) sometimes('commits are put off for a cut');
      const mark = Math.max(...answers.map((answer) => answer.mark));
      assertKnownMark(formatAddress(this.#options.from), mark);
      const timeMs = Math.ceil(this.wallMs());
      const aheadOfLeaderMs = Math.ceil(timeMs - clock.wallMs() + leaders[0].aheadMs);
      const aheadsMs = this.#answered(this.#all).map(({ aheadMs }) => aheadMs);
      const clockSpreadMs = Math.ceil(Math.max(0, Math.max(...aheadsMs) - Math.min(...aheadsMs)));
      this.hasLastCut = successor.length > 0;
      return {
        history,
        timeMs,
        aheadOfLeaderMs,
        clockSpreadMs,
        beganAtMs,
        mark,
        entries,
        members: this.#known,
        successor,
        standbys: this.standbys,
        ancestors: this.ancestors,
      };
    }
    throw again(`the leaders are more than ${COMMIT_DELAY_MS_MAX} ms away, or too busy to answer`);
  }

  /** Tells the nodes the age of the newest restorable moment, that there is none, or only that the backup runs. It does not wait for a slow node. */
  *report(ageMs: () => number | typeof NO_MOMENT | null): Steps<void> {
    const members = this.#answered(this.#all);
    const areIdle = (): boolean => members.every(({ isBusy }) => !isBusy);
    yield* this.#waits.until(areIdle, REPORT_MS);
    const age = ageMs();
    const words = age === null ? [] : [typeof age === 'number' ? Math.max(0, Math.round(age)) : age];
    for (const member of members) if (!member.isBusy) this.#ask(member, ['REPORT', ...words], () => {});
    yield* this.#waits.until(areIdle, REPORT_MS);
  }

  /** The reachable replicas of the group, as of the last MARK. */
  replicasOf(group: GroupId, history = this.history): Replica[] {
    return (history === this.history ? this.#answered(this.#all) : this.#left).flatMap(
      ({ link, marked: { value } }) => {
        const leads = value.led.some((entry) => entry.group === group);
        return value.hosted.includes(group) ? { node: value.node, address: link.address, leads } : [];
      },
    );
  }

  close(): void {
    for (const { link } of this.#all) link.close();
    this.#search.close();
  }

  /** Like `mark`, and goes on with a successor that is known by now. @param mayLeave Also if the cluster has writes to give. */
  *#markLatest(mayLeave: boolean): Steps<Marks & { readonly successor: readonly string[] }> {
    const { clock } = this.#options;
    const named = formatAddress(this.#options.from);
    if (this.#isRetired || this.#failingSinceMs !== null) this.#search.ask();
    // Its last cut must not pass for the present while the successor is about to answer.
    if (this.#isRetired && this.#failingSinceMs === null)
      yield* this.#waits.until(() => this.#successor !== null || !this.#search.isBusy, MARK_MS);
    const next = this.#successor;
    const isOver = this.#isRetired
      ? mayLeave
      : next?.address === named && !next.marked.ancestors?.[next.generation].isPlanned;
    if (next?.marked.history && (this.#isGone || isOver)) this.#moveTo(next);
    else if (this.takesStranger) this.history = this.stranger ?? this.history;
    const wasRetired = this.#isRetired;
    const sinceMs = this.#failingSinceMs ?? clock.monotonicMs();
    try {
      const marks = yield* this.#mark();
      const { successor = [], standbys = this.#standbys } = marks.leaders[0].marked.value;
      this.#failingSinceMs = null;
      this.#isRetired = successor.length > 0;
      if (!this.#isRetired) {
        // A standby that the cluster has forgotten may have been promoted for a drill.
        this.#search.keepOnly(standbys);
        if (![named, ...standbys].includes(this.#successor?.address ?? '')) this.#successor = null;
      }
      const isNews = this.#isRetired && !wasRetired && this.#options.followsSuccessor === true;
      return isNews ? yield* this.#markLatest(mayLeave) : { ...marks, successor };
    } catch (error) {
      this.#failingSinceMs ??= sinceMs;
      throw error;
    }
  }

  #moveTo({ address, marked }: Successor): void {
    sometimes('a follower goes on with a successor');
    this.#left = this.#answered(this.#all).map(({ link, marked }) => ({ link, marked }));
    this.leftHistory = this.history;
    this.history = marked.history;
    this.ancestors = marked.ancestors ?? [];
    this.#known = marked.members;
    this.#foundAt = address;
    this.#standbys = [];
    this.#successor = this.#failingSinceMs = null;
    this.#isRetired = this.hasLastCut = false;
    this.#search.keepOnly([]);
  }

  /** Notes where an answer to MARK points, and whether it is a successor's. */
  #consider(address: string, outcome: Outcome<Marked>): void {
    if (!this.#options.followsSuccessor) return;
    this.#search.addFrom(outcome);
    if (!outcome.ok) return;
    const { history, ancestors = [] } = outcome.value;
    const generation = ancestors.findIndex((one) => one.history === this.history);
    const known = this.#successor?.generation ?? -1;
    // A new cluster names its history only once it is asked for it.
    if (generation > known || (generation >= 0 && generation === known && history !== null))
      this.#successor = { address, marked: outcome.value, generation };
  }

  #isLeft({ history }: Member): boolean {
    return history === OF_STANDBY || this.ancestors.some((one) => one.history === history);
  }

  *#mark(): Steps<Marks> {
    this.#followMembers();
    const fresh: Member[] = [];
    // The named node may belong to a cluster that was left, which waits for its followers to fall silent.
    const isSeedLeft = this.#failingSinceMs === null && this.#isLeft(this.#seed);
    const asked = this.#all.filter((member) => !member.isBusy && !(member === this.#seed && isSeedLeft));
    for (const member of asked) {
      this.#ask<Marked>(member, ['MARK', 0], (outcome) => {
        this.#onMarked(member, outcome);
        fresh.push(member);
      });
    }
    const isWhole = (): boolean => coversAllSlots(newestLeaders(this.#answered(fresh)).entries);
    yield* this.#waits.until(() => fresh.length === asked.length || isWhole(), MARK_MS);
    if (this.history === null || !isWhole()) throw this.#whyIncomplete();
    return { history: this.history, ...newestLeaders(this.#answered(fresh)) };
  }

  *#cutAtLeader(leaders: readonly Answered[], delayMs: number): Steps<CutAttempt> {
    const nodes = leaders.map(({ marked }) => marked.value.node);
    const [{ entries, answers }] = yield* this.#askAll<CutAttempt>([leaders[0]], ['CUT', delayMs, ...nodes]);
    const sorted = entries.toSorted((a, b) => a.group - b.group);
    if (!coversAllSlots(sorted)) throw again('a group has just split or changed its leader');
    return { entries: sorted, answers };
  }

  *#askAll<Value extends TransferAnswer>(
    members: readonly Member[],
    words: readonly (string | number)[],
  ): Steps<Value[]> {
    const outcomes: Outcome<Value>[] = [];
    for (const member of members) this.#ask<Value>(member, words, (outcome) => outcomes.push(outcome));
    yield* this.#waits.until(() => outcomes.length === members.length);
    return outcomes.map((outcome) => {
      if (!outcome.ok) throw outcome.error;
      return outcome.value;
    });
  }

  #onMarked(member: Member, outcome: Outcome<Marked>): void {
    const { clock, followsSuccessor } = this.#options;
    member.marked = outcome;
    this.#consider(formatAddress(member.link.address), outcome);
    if (!outcome.ok) {
      if (primaryIn(outcome.error.message).length > 0) member.history = OF_STANDBY;
      return;
    }
    const {
      history,
      members,
      wallMs,
      led,
      successor,
      ancestors = [],
      standbys = this.#standbys,
    } = outcome.value;
    const isSeed = member === this.#seed;
    member.history = history;
    member.aheadMs = clock.wallMs() - wallMs;
    // The user's settings may still name a cluster that was left.
    const isOther = history !== null && this.history !== null && history !== this.history;
    if (isOther && (followsSuccessor || successor !== undefined)) return;
    // A seed that has no replica of the history's name yet leaves the decision to the members that it lists.
    if (isSeed || this.history === null) this.history = history ?? this.history;
    const isOurs = history === this.history;
    if (isOurs) [this.ancestors, this.#standbys, this.heardAtMs] = [ancestors, standbys, clock.monotonicMs()];
    if (isOurs && members.length > 0 && led.some(({ group }) => shardOfGroup(group) === null))
      this.#known = members;
    else if (isOurs || isSeed) {
      // Any member may be the only one that knows the leader. It may also lag, so it only adds to the list.
      const isListed = (address: string): boolean => members.some((one) => one.address === address);
      this.#known = [...this.#known.filter(({ address }) => !isListed(address)), ...members];
    }
  }

  /** The seed's own address is not dialled while it answers: a standalone server has none that works. */
  #followMembers(): void {
    const { marked, isBusy, history } = this.#seed;
    const seed =
      marked?.ok && !isBusy && (history ?? this.history) === this.history ? marked.value.node : null;
    const others = this.#known.filter(({ id }) => id !== seed).map(({ address }) => address);
    const wanted = new Set(this.#foundAt === null ? others : [...others, this.#foundAt]);
    for (const [address, { link }] of this.#members) {
      if (wanted.has(address)) continue;
      this.#members.delete(address);
      link.close();
    }
    for (const address of wanted) {
      const parsed = parseAddress(address);
      if (parsed.ok && !this.#members.has(address)) this.#members.set(address, this.#memberAt(parsed.value));
    }
  }

  #answered(members: readonly Member[]): Answered[] {
    return members.filter(
      (member): member is Answered =>
        member.marked?.ok === true && this.history !== null && member.marked.value.history === this.history,
    );
  }

  #whyIncomplete(): Error {
    const seed = this.#seed.marked;
    const isFirst = this.heardAtMs === Number.NEGATIVE_INFINITY;
    const isSentOn = this.#options.followsSuccessor && this.#seed.history === OF_STANDBY;
    if (
      seed?.ok === false &&
      !isSentOn &&
      (this.#known.length === 0 || (isFirst && isLoginRefusal(seed.error)))
    )
      return seed.error;
    const reasons = this.#all.flatMap(({ link, marked, isBusy, history }) => {
      const address = formatAddress(link.address);
      if ((history ?? this.history) !== this.history) return `${address} belongs to another cluster`;
      // The next login may take longer than MARK may.
      if (isBusy && !(marked?.ok === false && isLoginRefusal(marked.error)))
        return `${address} does not answer`;
      return marked?.ok === false ? `${address}: ${marked.error.message}` : [];
    });
    return again(['not all keys have a leader that answers', ...new Set(reasons)].join('; '));
  }

  #ask<Value extends TransferAnswer>(
    member: Member,
    words: readonly (string | number)[],
    done: (outcome: Outcome<Value>) => void,
  ): void {
    member.isBusy = true;
    runSteps(member.link.ask<Value>(...words), this.#options.clock, never, (outcome) => {
      member.isBusy = false;
      done(outcome);
      this.#waits.wake();
    });
  }

  #memberAt(from: Address): Member {
    return {
      link: new RemoteTables({ ...this.#options, from }, REPLY_MS),
      isBusy: false,
      marked: null,
      aheadMs: 0,
      history: null,
    };
  }
}

/** Whether the groups, in order, are the first group and shards that have each slot once. */
export function coversAllSlots([first, ...shards]: readonly GroupSlots[]): boolean {
  if (first === undefined || shardOfGroup(first.group) !== null) return false;
  let end = first.end;
  for (const shard of shards) {
    if (shardOfGroup(shard.group) !== end) return false;
    end = shard.end;
  }
  return end === SLOTS;
}

/** A deposed leader may answer too, so the highest term of each group counts. */
function newestLeaders(members: readonly Answered[]): { leaders: Answered[]; entries: MarkedEntry[] } {
  const newest = new Map<GroupId, { member: Answered; entry: MarkedEntry }>();
  for (const member of members)
    for (const entry of member.marked.value.led)
      if (entry.term > (newest.get(entry.group)?.entry.term ?? 0)) newest.set(entry.group, { member, entry });
  const found = [...newest.values()].sort((a, b) => a.entry.group - b.entry.group);
  return {
    leaders: [...new Set(found.map(({ member }) => member))],
    entries: found.map(({ entry }) => entry),
  };
}

export function again(why: string): Error {
  return new EnvelopeError('CONNECTION', why);
}

function never(): null {
  return null;
}
