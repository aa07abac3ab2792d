/**
 * The node's side of a backup's log. MARK and CONFIRM make a cut through all groups (`backup/cluster/cut_taker.ts` says why
 * it is one moment), and LOG sends committed entries.
 *
 * The node only keeps its log up to `log-bytes` while a backup is around, so a backup that
 * stops cannot fill the disk.
 */

import { CorruptionError, DiskError } from '../../../base/errors.ts';
import { retiredMessage } from '../../../base/retirement.ts';
import { size } from '../../../base/sizes.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { crc32 } from '../../../codec/crc32.ts';
import { SLOTS } from '../../../codec/slots.ts';
import type { Timer } from '../../../io/clock.ts';
import { decodeWrite } from '../../../kv/operations/write_codec.ts';
import { SYSTEM_BUCKET } from '../../../kv/requests/request.ts';
import { EntryKind, type GroupId, type Index } from '../../../log/entry.ts';
import { integerIn } from '../../../protocol/arguments.ts';
import { errorReply, failureReply, type Reply } from '../../../protocol/reply.ts';
import { isVoter } from '../../../raft/configuration.ts';
import {
  COMMIT_DELAY_MS_MAX,
  type Confirmed,
  HISTORY_KEY,
  type LogPiece,
  type MarkedEntry,
  ORIGIN_KEY,
  packEntries,
} from '../../../wire/backup/history_transfer.ts';
import { ancestorsOf, type Promotion } from '../../../wire/backup/promotion.ts';
import { OTHER_HISTORY } from '../../../wire/backup/table_transfer.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import type { Shards } from '../../cluster/shards.ts';
import { readPromotion, readSystemKey } from '../../cluster/system_keys.ts';
import { secretsOf } from '../../options/node_options.ts';
import { hasContinuousBackup } from './backup_status.ts';
import { storedFollowers } from './follower_status.ts';
import { transferReply } from './transfer_reply.ts';

/** For how long after its last word the log is kept for a continuous backup, and for a single one. */
export const KEEP_LOG_MS = { continuous: 24 * 60 * 60_000, single: 10 * 60_000 };
const START_CHECK_MS = 200;
const PIECE_BYTES = size('history-log-piece-bytes', 1024 * 1024, 200);
const PIECE_ENTRIES = 8192;
const HISTORY_DIGITS = 12;
const PLACE = { bucket: SYSTEM_BUCKET, key: utf8(HISTORY_KEY) };
const NO_ENTRIES = new Uint8Array(0);

interface MarkedReplica extends MarkedEntry {
  readonly hosted: HostedGroup;
}

export class HistorySource {
  /** When a follower or a backup has last asked for a cut or the log, on the monotonic clock. */
  askedAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the cluster has long retired, so that its users may have been deleted at the successor. */
  withholdsLog: () => boolean = () => false;
  readonly #shards: Shards;
  /** What each connection's last MARK has answered. */
  readonly #marks = new Map<ClientState, readonly MarkedEntry[]>();
  /** The groups whose commits are put off, and the timer that ends that. */
  #delayed: { readonly marks: readonly MarkedReplica[]; readonly timer: Timer } | null = null;
  #keepTimer: Timer | null = null;
  #startTimer: Timer | null = null;
  #keptUntilMs = 0;
  #isNaming = false;
  /** Null unless this cluster began as a standby. */
  #promotion: Promotion | null = null;

  constructor(shards: Shards) {
    this.#shards = shards;
    shards.options.clock.later(() => this.#keepLogIfAwaited(shards.first.log.lastIndex));
  }

  onReport(): void {
    this.keepLog(KEEP_LOG_MS.continuous);
  }

  /** @param args For how many milliseconds to put off the commits of later entries, unless CONFIRM comes first. */
  mark(client: ClientState, [word]: readonly Uint8Array[]): Reply {
    const { options, first } = this.#shards;
    const delayMs = integerIn(word, 0, COMMIT_DELAY_MS_MAX);
    if (delayMs === null) return errorReply(`a delay lasts 0 to ${COMMIT_DELAY_MS_MAX} milliseconds`);
    const fenced = this.#shards.retirement;
    // Without a successor to name, the cluster would only look idle.
    if (fenced?.successor.length === 0) return failureReply('unavailable', retiredMessage(fenced));
    this.askedAtMs = options.clock.monotonicMs();
    const led = this.markLed(delayMs);
    this.#marks.set(client, led);
    const history = this.#history();
    if (history === null && first.replica.isLeader) this.#nameHistory();
    const { retirement } = first.stateMachine.state;
    this.#promotion ??= readPromotion(this.#shards);
    const ancestors = ancestorsOf(this.#promotion).map(
      ({ ids: _ids, addresses: _addresses, ...shown }) => shown,
    );
    const { standbys, mayBeCopy } = this.#shards;
    return transferReply(options, {
      node: options.id,
      history,
      wallMs: options.clock.wallMs(),
      members: first.replica.raft.configuration.members.map(({ id, address }) => ({ id, address })),
      hosted: this.#usableGroups()
        .filter(isServing)
        .map(({ group }) => group),
      led,
      takesCuts: true,
      ...(retirement?.isServing === true && { successor: retirement.successor }),
      ...(ancestors.length > 0 && { ancestors }),
      ...(!mayBeCopy && { standbys }),
    });
  }

  /** The last entry of each group that this node leads. */
  markLed(delayMs: number): MarkedEntry[] {
    this.keepLog(KEEP_LOG_MS.single);
    const marks = this.#usableGroups()
      .filter(({ replica }) => replica.isLeader)
      .map(markOf);
    if (delayMs > 0) this.#delayCommits(marks, delayMs);
    return marks.map(({ hosted: _replica, ...marked }) => marked);
  }

  /** Checks the connection's last MARK. */
  confirm(client: ClientState, done: (reply: Reply) => void): void {
    const marks = this.#marks.get(client) ?? [];
    this.#marks.delete(client);
    if (marks.length === 0) done(failureReply('unavailable', 'nothing is marked on this connection'));
    else this.check(marks, (answer) => done(transferReply(this.#shards.options, answer)));
  }

  /** Answers CONFIRM for what `markLed` has returned. */
  check(entries: readonly MarkedEntry[], done: (answer: Confirmed) => void): void {
    const { first } = this.#shards;
    const groups = new Map(this.#usableGroups().map((hosted) => [hosted.group, hosted]));
    const marks = entries.flatMap((entry) => {
      const hosted = groups.get(entry.group);
      return hosted === undefined ? [] : { ...entry, hosted };
    });
    const isOvertaken = marks.some(({ hosted, index }) => hosted.replica.raft.commitIndex > index);
    const indices = new Map(entries.map(({ group, index }) => [group, index]));
    if (this.#delayed?.marks.every(({ group, index }) => indices.get(group) === index)) this.#endDelay();
    let holds = marks.length === entries.length;
    let left = marks.length;
    if (left === 0) done({ holds, isOvertaken, mark: first.store.mark });
    for (const { hosted, index, term, end } of marks) {
      const { replica } = hosted;
      // Another leader may have committed later entries. A quorum rules that out, if the term is still the marked one.
      replica.confirmThrough(index, ({ refusal }) => {
        holds &&= refusal === null && replica.raft.term === term && endOf(hosted) === end;
        if (--left === 0) done({ holds, isOvertaken, mark: first.store.mark });
      });
    }
  }

  /** @param args The history, a group, and the first and last index. The first is 0 for the beginning of a shard. */
  entries([history, ...numbers]: readonly Uint8Array[]): Reply {
    const refusal = this.refusalOf(history);
    if (refusal !== null) return refusal;
    const [group, from, to] = numbers.map((word) => integerIn(word, 0, Number.MAX_SAFE_INTEGER));
    if (group === null || from === null || to === null) return errorReply('groups and indices are numbers');
    this.askedAtMs = this.#shards.options.clock.monotonicMs();
    if (this.withholdsLog()) return transferReply(this.#shards.options, without(group, 'gone'));
    const hosted = this.groupOf(group);
    try {
      return transferReply(
        this.#shards.options,
        hosted ? pieceOf(hosted, from, to) : without(group, 'behind'),
      );
    } catch (error) {
      if (!(error instanceof CorruptionError || error instanceof DiskError)) throw error;
      return failureReply('unavailable', error.message);
    }
  }

  /** Null if this node has that history. */
  refusalOf(history: Uint8Array): Reply | null {
    return this.#history() === fromUtf8(history) ? null : failureReply('unavailable', OTHER_HISTORY);
  }

  groupOf(id: GroupId): HostedGroup | undefined {
    return this.#usableGroups().find(({ group }) => group === id);
  }

  onGroup({ replica }: HostedGroup): void {
    replica.maintenance.retention.keepsAllThatFits = this.#keepTimer !== null;
  }

  onClientGone(client: ClientState): void {
    this.#marks.delete(client);
  }

  stop(): void {
    this.#delayed?.timer.cancel();
    this.#keepTimer?.cancel();
    this.#startTimer?.cancel();
  }

  /** Leaves out the replicas of shards that are empty, or still hold their parent's state. */
  #usableGroups(): HostedGroup[] {
    const { first, map } = this.#shards;
    return [first, ...map.all.flatMap(({ hosted, state }) => (hosted && state ? hosted : []))];
  }

  #history(): string | null {
    return readSystemKey(this.#shards, HISTORY_KEY) ?? null;
  }

  #nameHistory(): void {
    if (this.#isNaming) return;
    this.#isNaming = true;
    const { options, first } = this.#shards;
    const drawn = `${options.random.below(2 ** 32)} ${options.random.below(2 ** 32)} ${options.clock.wallMs()}`;
    const origin = readSystemKey(this.#shards, ORIGIN_KEY) ?? '';
    const value = utf8(origin + secretsOf(options).sha256(utf8(drawn)).slice(0, HISTORY_DIGITS));
    const write = { ...PLACE, value, condition: { type: 'absent' }, expiry: { type: 'never' } } as const;
    first.replica.propose({ type: 'set-if', ...write, answer: 'flag' }, () => {
      this.#isNaming = false;
    });
  }

  /** A backup or a follower that is down may come back after this node's restart. The entry that says so may not be applied yet. */
  #keepLogIfAwaited(lastIndex: Index): void {
    const shards = this.#shards;
    const { replica } = shards.first;
    if (hasContinuousBackup(shards) || storedFollowers(shards)) this.keepLog(KEEP_LOG_MS.continuous);
    else if (!replica.isStopped && replica.appliedIndex < lastIndex)
      this.#startTimer = shards.options.clock.after(START_CHECK_MS, () => this.#keepLogIfAwaited(lastIndex));
  }

  keepLog(forMs: number): void {
    const { options, first, map } = this.#shards;
    const untilMs = options.clock.monotonicMs() + forMs;
    if (untilMs < this.#keptUntilMs) return;
    this.#keptUntilMs = untilMs;
    const tellGroups = (): void => {
      for (const hosted of [first, ...map.all.flatMap((shard) => shard.hosted ?? [])]) this.onGroup(hosted);
    };
    const isNew = this.#keepTimer === null;
    this.#keepTimer?.cancel();
    this.#keepTimer = options.clock.after(forMs, () => {
      this.#keepTimer = null;
      tellGroups();
    });
    if (isNew) tellGroups();
  }

  #delayCommits(marks: readonly MarkedReplica[], delayMs: number): void {
    this.#endDelay();
    for (const { hosted, index } of marks) hosted.replica.limitCommit(index);
    this.#delayed = { marks, timer: this.#shards.options.clock.after(delayMs, () => this.#endDelay()) };
  }

  #endDelay(): void {
    const delayed = this.#delayed;
    this.#delayed = null;
    delayed?.timer.cancel();
    for (const { hosted } of delayed?.marks ?? []) hosted.replica.limitCommit(null);
  }
}

export function endOf({ stateMachine }: HostedGroup): number {
  return stateMachine.shard?.end ?? SLOTS;
}

/** A replica that has just been moved away hears of no leader, so it could not catch up for KEEP. */
function isServing({ replica }: HostedGroup): boolean {
  return replica.isLeader || isVoter(replica.raft.configuration, replica.raft.id);
}

function markOf(hosted: HostedGroup): MarkedReplica {
  const { group, log, replica } = hosted;
  return { hosted, group, index: log.lastIndex, term: replica.raft.term, end: endOf(hosted) };
}

/** @throws CorruptionError, DiskError */
function pieceOf({ group, log, replica }: HostedGroup, from: Index, to: Index): LogPiece {
  const firstIndex = from === 0 ? log.firstIndex : from;
  const lastIndex = Math.min(to, replica.raft.commitIndex, log.durableIndex);
  if (firstIndex < log.firstIndex) return without(group, 'gone');
  if (firstIndex > lastIndex) return without(group, firstIndex > to ? 'gone' : 'behind');
  const read = (index: Index, until: Index) => log.entries(index, until + 1, PIECE_BYTES.value);
  const entries = read(firstIndex, Math.min(lastIndex, firstIndex + PIECE_ENTRIES - 1));
  // The first entry is damaged, and the replica is fetching it again.
  if (entries.length === 0) return without(group, 'behind');
  if (from === 0) {
    const [{ kind, payload }] = entries;
    const isFirst = kind === EntryKind.Command && decodeWrite(payload).write.type === 'shard-adopt';
    if (!isFirst) return without(group, 'gone');
  }
  const [before] = firstIndex > log.firstIndex ? read(firstIndex - 1, firstIndex - 1) : [];
  return {
    group,
    status: 'entries',
    firstIndex,
    termBefore: log.termAt(firstIndex - 1),
    checksumBefore: before === undefined ? null : crc32(before.payload),
    entries: packEntries(entries),
  };
}

function without(group: GroupId, status: 'behind' | 'gone'): LogPiece {
  return { group, status, firstIndex: 0, termBefore: 0, checksumBefore: null, entries: NO_ENTRIES };
}
