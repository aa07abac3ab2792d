/**
 * Detects diverged replicas by comparing digests of windows of applied entries (`StateDigest`).
 *
 * After each window the leader sends its latest digests to all members, so a lost message is made up by the next. A member
 * compares a window as soon as it has applied it. Terms do not matter: replicas that applied the same entries must have the
 * same digests.
 *
 * On a mismatch both sides log an error, but neither knows which is right. So each polls all members for that window
 * (`digest_poll.ts`), and retries for a while because some may lag. A replica that a majority contradicts calls
 * `onDiverged`. One poll runs at a time.
 */
import { rarely, sometimes } from '../../base/rare.ts';
import type { Logger } from '../../io/logger.ts';
import type { StateDigest, WindowDigest } from '../../kv/state_digest.ts';
import type { Index } from '../../log/entry.ts';
import type { Configuration } from '../../raft/configuration.ts';
import type { NodeId } from '../../raft/message.ts';
import type { DigestMessage } from '../transfer/codec.ts';
import { DigestPoll, type PollVerdict } from './digest_poll.ts';

export interface StateComparisonOptions {
  readonly id: NodeId;
  readonly digest: StateDigest;
  readonly logger: Logger;
  readonly leads: () => boolean;
  /** The other members. */
  readonly peers: () => readonly NodeId[];
  /** All configurations that may be active. */
  readonly configurations: () => readonly Configuration[];
  /** Sends a message, which may be lost. */
  readonly send: (to: NodeId, message: DigestMessage) => void;
  /** This replica's digest of a window differs from the majority's. */
  readonly onDiverged: (verdict: DivergenceVerdict) => void;
}

export interface DivergenceVerdict {
  /** Index of the last entry in the window (range of log entries) whose digests differ. */
  readonly index: Index;
  readonly digest: number;
  readonly majorityDigest: number;
  /** The replicas that have the majority's digest, sorted. */
  readonly agreeing: readonly NodeId[];
}

type Digests = DigestMessage & { readonly type: 'state-digests' };

/** How many digests, each of a span of log entries, have differed between this replica and one peer since the start. */
interface Divergence {
  windows: number;
  /** The log index at which the latest mismatching window ends. */
  index: Index;
}

/** How many of its latest digests the leader sends in one message. */
const WINDOWS_PER_MESSAGE = 8;
const ASK_PAUSE_MS = 200;
/** How often the members are asked for one digest. A member that never answers is assumed not to have it. */
const ASKS_MAX = 25;
/** After this many requests for one digest, a later mismatch is checked instead: peers may lack the older digest. */
const REQUESTS_BEFORE_REPLACING = 5;

export class StateComparison {
  readonly #options: StateComparisonOptions;
  /** The log index of the last digest that this node sent out as leader. */
  #announcedIndex: Index = 0;
  /** The last digests received, and their sender. */
  #heard: { readonly from: NodeId; readonly digests: Digests } | null = null;
  /** The log index of this replica's latest digest when it last compared its digests with the received ones. */
  #searchedIndex: Index = 0;
  readonly #divergences = new Map<NodeId, Divergence>();
  #poll: DigestPoll | null = null;
  /** How many digest requests were sent, since the last verdict, for mismatches that a later mismatch then replaced. */
  #undecidedRequests = 0;
  #undecided = 0;
  /** The log index up to which this replica's digests were compared with the leader's, or 0. */
  comparedIndex: Index = 0;

  constructor(options: StateComparisonOptions) {
    this.#options = options;
  }

  /** The replicas that differ from this one, ascending. */
  get divergedWith(): readonly NodeId[] {
    return [...this.#divergences.keys()].sort((a, b) => a - b);
  }

  /** The log index of the latest digest that differed from a peer's, or 0. */
  get divergedIndex(): Index {
    let latest = 0;
    for (const { index } of this.#divergences.values()) latest = Math.max(latest, index);
    return latest;
  }

  /** Call once per turn, after applying entries. */
  review(nowMs: number): void {
    const { digest, leads, peers, send } = this.#options;
    digest.settle();
    const latest = digest.windows.at(-1)?.index ?? 0;
    if (!leads()) this.#announcedIndex = 0;
    else if (latest > this.#announcedIndex) {
      this.#announcedIndex = latest;
      const { windowEntries } = digest;
      const windows = digest.windows.slice(-WINDOWS_PER_MESSAGE);
      for (const peer of peers()) send(peer, { type: 'state-digests', windowEntries, windows });
    }
    if (latest > this.#searchedIndex) this.#compare();
    if (this.#poll !== null) this.#ask(this.#poll, nowMs);
  }

  onMessage(from: NodeId, message: DigestMessage): void {
    if (message.type === 'state-differs') {
      this.#note(from, message.index, message.told, message.digest);
      return;
    }
    // Ignore a peer whose digests cover a different number of entries, even if one ends at the same index as ours.
    const { digest, send } = this.#options;
    const { windowEntries } = digest;
    if (message.windowEntries !== windowEntries) return;
    if (message.type === 'state-digests') {
      this.#heard = { from, digests: message };
      this.#compare();
      return;
    }
    const { index } = message;
    if (message.type === 'state-question') {
      const own = this.#ownDigest(index);
      if (own !== null) send(from, { type: 'state-answer', windowEntries, index, digest: own });
    } else if (this.#poll?.index === index) {
      this.#poll.note(from, message.digest);
      this.#settle(this.#poll);
    }
  }

  /** Called when a snapshot replaced the state. Recorded mismatches stay visible to operators. */
  onReplaced(): void {
    this.#heard = null;
    this.#searchedIndex = 0;
    this.#announcedIndex = 0;
    this.comparedIndex = 0;
    this.#poll = null;
    this.#undecidedRequests = 0;
  }

  #ownDigest(index: Index): number | null {
    return this.#options.digest.windows.find((window) => window.index === index)?.digest ?? null;
  }

  #compare(): void {
    const { windows } = this.#options.digest;
    this.#searchedIndex = windows.at(-1)?.index ?? 0;
    if (this.#heard === null) return;
    const { from, digests } = this.#heard;
    for (const own of windows) {
      if (own.index <= this.comparedIndex) continue;
      const other = digests.windows.find(({ index }) => index === own.index);
      if (other !== undefined) this.#compareWindow(from, own, other);
    }
  }

  #compareWindow(from: NodeId, own: WindowDigest, other: WindowDigest): void {
    const { index, digest } = own;
    this.comparedIndex = index;
    if (digest === other.digest) {
      sometimes('replicas have done the same in a window');
      return;
    }
    this.#options.send(from, { type: 'state-differs', index, digest, told: other.digest });
    this.#note(from, index, digest, other.digest);
  }

  /** Records a mismatch. All later windows may differ too, so only the 1st, 2nd, 4th, 8th, ... is logged. */
  #note(peer: NodeId, index: Index, own: number, other: number): void {
    this.#openPoll(peer, index, own, other);
    const known = this.#divergences.get(peer) ?? { windows: 0, index: 0 };
    if (index <= known.index) return;
    known.windows++;
    known.index = index;
    this.#divergences.set(peer, known);
    if (!isPowerOfTwo(known.windows)) return;
    this.#options.logger.log('error', 'state-diverged', {
      node: this.#options.id,
      with: peer,
      index,
      entries: this.#options.digest.windowEntries,
      digest: hex(own),
      other_digest: hex(other),
      windows: known.windows,
    });
  }

  #openPoll(peer: NodeId, index: Index, own: number, other: number): void {
    const poll = this.#poll;
    const isNext = poll === null || (index > poll.index && poll.asked >= REQUESTS_BEFORE_REPLACING);
    // Compare with our current digest: the peer may quote one from before our state was replaced.
    if (isNext && this.#ownDigest(index) === own) {
      if (poll !== null) this.#replacePoll(poll);
      this.#poll = new DigestPoll(this.#options.id, index, own);
    }
    if (this.#poll?.index === index) this.#poll.note(peer, other);
  }

  /** Gives up an undecided digest poll for a newer one. If that keeps happening, reports that no verdict is possible. */
  #replacePoll(poll: DigestPoll): void {
    this.#undecidedRequests += poll.asked;
    if (this.#undecidedRequests >= ASKS_MAX) this.#end('undecided', poll);
  }

  #ask(poll: DigestPoll, nowMs: number): void {
    const { peers, send, digest } = this.#options;
    this.#settle(poll);
    if (this.#poll !== poll || nowMs < poll.nextAskMs) return;
    if (poll.asked === ASKS_MAX) {
      this.#end('undecided', poll);
      return;
    }
    poll.asked++;
    poll.nextAskMs = nowMs + ASK_PAUSE_MS;
    const { windowEntries } = digest;
    for (const peer of peers()) {
      if (!poll.hasAnswered(peer)) send(peer, { type: 'state-question', windowEntries, index: poll.index });
    }
  }

  #settle(poll: DigestPoll): void {
    const { configurations, onDiverged } = this.#options;
    const verdict = poll.verdict(configurations());
    if (verdict.type === 'open') return;
    this.#end(verdict.type, poll);
    if (verdict.type !== 'diverged') return;
    const { index, digest } = poll;
    onDiverged({ index, digest, majorityDigest: verdict.digest, agreeing: verdict.agreeing });
  }

  #end(verdict: PollVerdict['type'], { index, digest }: DigestPoll): void {
    this.#poll = null;
    this.#undecidedRequests = 0;
    if (verdict !== 'undecided') return;
    rarely('replicas differ and no majority agrees');
    this.#undecided++;
    if (!isPowerOfTwo(this.#undecided)) return;
    const { logger, id } = this.#options;
    logger.log('error', 'state-undecided', {
      node: id,
      index,
      digest: hex(digest),
      windows: this.#undecided,
      why: 'no majority of the voters has told one other digest: nothing is rebuilt',
    });
  }
}

function isPowerOfTwo(count: number): boolean {
  return (count & (count - 1)) === 0;
}

export function hex(digest: number): string {
  return digest.toString(16).padStart(8, '0');
}
