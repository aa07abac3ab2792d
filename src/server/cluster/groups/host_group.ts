/** Assembles the state machine, the replica and the router of one group from its opened files. */

import { storedAddress } from '../../../base/address.ts';
import { withFields } from '../../../io/logger.ts';
import { DEFAULT_JOURNAL_LIMITS, type JournalLimits } from '../../../kv/changes/journal.ts';
import type { Interpreter } from '../../../kv/evaluation/evaluation.ts';
import { StateDigest } from '../../../kv/state_digest.ts';
import { StateMachine } from '../../../kv/state_machine.ts';
import type { Message } from '../../../kv/transactions/messages.ts';
import type { Work } from '../../../kv/work.ts';
import type { Entry, GroupId } from '../../../log/entry.ts';
import type { Log } from '../../../log/log.ts';
import '../../../migrate/index.ts';
import { type Commands, DEFAULT_LIMITS } from '../../../protocol/command.ts';
import { type Configuration, foundingConfiguration } from '../../../raft/configuration.ts';
import { DEFAULT_CLOCK_DRIFT_PPM_MAX, DEFAULT_TIMING } from '../../../raft/core.ts';
import { DEFAULT_FLOW } from '../../../raft/flow.ts';
import type { BackfillPace } from '../../../replica/backfill_pace.ts';
import type { MessageEncoder } from '../../../replica/message_codec.ts';
import type { OpenAnswers } from '../../../replica/open_answers.ts';
import type { ResultBudget } from '../../../replica/recent_results.ts';
import { dropFlushedDamagedEntries, fenceIfEntriesLost } from '../../../replica/repair/log_damage.ts';
import type { ReplayBudget } from '../../../replica/replay_budget.ts';
import { Replica } from '../../../replica/replica.ts';
import type { ShardHooks } from '../../../replica/replica_options.ts';
import { encodeSnapshotMessage } from '../../../replica/transfer/codec.ts';
import { DEFAULT_SNAPSHOT_LIMITS, finishInstall } from '../../../replica/transfer/snapshots.ts';
import type { Turns } from '../../../replica/turns.ts';
import { luaInterpreter } from '../../../script/interpreter.ts';
import type { CursorMemory } from '../../../script/script_cursors.ts';
import type { WriteAdmission } from '../../connection/write_admission.ts';
import { DEFAULT_TIMEOUTS, FIRST_GROUP, type NodeOptions } from '../../options/node_options.ts';
import type { QueryMemory } from '../../options/query_memory.ts';
import type { VectorMemory } from '../../options/vector_memory.ts';
import type { Peers } from '../../peers/peers.ts';
import type { DiskMonitor } from '../disk/disk_monitor.ts';
import { upgradeRefusal } from '../routing/batch_frames.ts';
import type { Fence } from '../routing/fence.ts';
import { Router } from '../routing/router.ts';
import type { RoutedReplica } from '../routing/router_job.ts';
import type { GroupParts, HostedGroup } from './hosted_group.ts';
import { directoryOf } from './node_opening.ts';

/** A round trip within one data centre. */
const NEAR_MS = 1;
const WAITING_MAX = 10_000;
const PROPOSAL_BYTES_MAX = 64 * 1024 * 1024;

/** The parts of a node that all of its groups share. */
export interface SharedParts {
  readonly options: NodeOptions;
  readonly log: Log;
  readonly peers: Peers;
  readonly encoder: MessageEncoder;
  readonly diskMonitor: DiskMonitor;
  readonly backfillPace: BackfillPace;
  readonly vectorMemory: VectorMemory;
  readonly queryMemory: QueryMemory;
  readonly commands: Commands;
  readonly openAnswers: OpenAnswers;
  readonly resultBudget: ResultBudget;
  readonly replayBudget: ReplayBudget;
  /** Apart from the admission of this node's clients, or two nodes could wait for each other. */
  readonly forwardedWrites: WriteAdmission;
  readonly fence: Fence;
  readonly cursors: () => CursorMemory;
  readonly audienceOf: (message: Message) => Work<number>;
  readonly first: () => HostedGroup;
  readonly onHosted: (hosted: HostedGroup) => void;
  readonly onCrossSlot: () => void;
  /** See `ReplicaOptions.prepareSplit`. */
  readonly prepareSplit: (parent: HostedGroup, entry: Entry, at: number) => boolean;
  readonly turns: Turns;
  readonly onFailure: (error: Error) => void;
}

/** What a shard has that the first group does not. Its router outlives its replica. */
export interface ShardParts {
  readonly router: Router;
  readonly hooks: ShardHooks;
  readonly journalLimits: JournalLimits;
}

export function hostGroup(
  parts: GroupParts,
  shared: SharedParts,
  shard: ShardParts | null = null,
): HostedGroup {
  const { options, log, peers, encoder, diskMonitor, onFailure } = shared;
  const { id, members, clock, random } = options;
  const logger = shard === null ? options.logger : withFields(options.logger, { shard: shard.hooks.first });
  const { group, store, hardState } = parts;
  const groupLog = log.group(group);
  const directory = directoryOf(options.directory, group);
  store.onFailure = onFailure;
  fenceIfEntriesLost(groupLog, hardState.initial, logger);
  finishInstall(options.disk, directory, store, groupLog);
  dropFlushedDamagedEntries(groupLog, store);
  log.flush();
  const stateMachine = new StateMachine(
    store,
    shard?.journalLimits ?? DEFAULT_JOURNAL_LIMITS,
    members.length === 1 && shard === null ? 'throw' : 'wait',
    new StateDigest(options.digestWindowEntries),
  );
  stateMachine.readMemory = shared.queryMemory.reads;
  const replica = new Replica({
    id,
    founders: foundersOf(group, options),
    onCrossSlot: shared.onCrossSlot,
    shard: shard?.hooks,
    prepareSplit: (entry, at) => shared.prepareSplit(hosted, entry, at),
    addresses: options.addresses ?? new Map(),
    timing: options.timing ?? DEFAULT_TIMING,
    flow: { ...DEFAULT_FLOW, nearMs: NEAR_MS, ...options.flow },
    log: groupLog,
    hardState,
    store,
    stateMachine,
    vectors: { ...options.vectors, onMemoryChange: shared.vectorMemory.onChange },
    backfillPace: shared.backfillPace,
    openAnswers: shared.openAnswers,
    resultBudget: shared.resultBudget,
    replayBudget: shared.replayBudget,
    upgradeRefusal: (request) => upgradeRefusal(request, peers.earliestMember()),
    scriptLimits: options.scriptLimits,
    interpret: interpreterOf(shared),
    clock,
    random,
    logger,
    clockDriftPpmMax:
      options.clockDriftPpmMax === undefined ? DEFAULT_CLOCK_DRIFT_PPM_MAX : options.clockDriftPpmMax,
    clockSettlingMs: options.clockSettlingMs,
    answerTimeoutMs: (options.timeouts ?? DEFAULT_TIMEOUTS).answerMs,
    proposalBytesMax: PROPOSAL_BYTES_MAX,
    send: (to, message) => {
      peers.send(to, { kind: 'raft', group, message: encoder.encode(message) });
    },
    disk: options.disk,
    diskStatus: () => diskMonitor.status,
    directory,
    snapshots: { ...DEFAULT_SNAPSHOT_LIMITS, ...options.snapshots },
    sendSnapshot: (to, message) => {
      const fields = encodeSnapshotMessage(message);
      peers.send(to, { kind: 'snapshot', group, message: fields });
    },
    commonRevision: () => peers.commonRevision(),
    turns: shared.turns,
    onFailure,
  });
  const router = shard?.router ?? makeRouter(group, replica, shared);
  const hosted: HostedGroup = { stateMachine, ...parts, log: groupLog, replica, router };
  shared.onHosted(hosted);
  return hosted;
}

export function interpreterOf({ options, commands, peers, cursors, audienceOf }: SharedParts): Interpreter {
  return luaInterpreter({
    commands,
    limits: {
      ...(options.limits ?? DEFAULT_LIMITS),
      commonRevision: () => peers.commonRevision(),
    },
    runner: options.luaRunner,
    cursors,
    audienceOf,
    drawSeed: () => options.random.below(2 ** 32),
  });
}

/** A shard has no founders: its first configuration is an entry of its log, so an empty replica takes itself for no voter. */
export function foundersOf(group: GroupId, { members }: NodeOptions): Configuration {
  const founders = group === FIRST_GROUP ? members : [];
  return foundingConfiguration(
    founders.map((address, at) => ({ id: at + 1, address: storedAddress(address), identity: 0 })),
  );
}

export function makeRouter(
  group: GroupId,
  replica: RoutedReplica,
  { options, peers, forwardedWrites, fence }: SharedParts,
): Router {
  const { clock, random } = options;
  return new Router({
    group,
    replica,
    clock,
    random,
    timeouts: options.timeouts ?? DEFAULT_TIMEOUTS,
    waitingMax: WAITING_MAX,
    forwardedWrites,
    fence,
    send: (to, frame) => peers.send(to, frame),
    peerRevisionOf: (peer) => peers.peerRevisionOf(peer),
    earliestMember: () => peers.earliestMember(),
    doubt: (peer) => peers.doubt(peer),
  });
}
