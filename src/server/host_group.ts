/** Assembles the state machine, the replica and the router of one group from its opened files. */
import { storedAddress } from '../base/address.ts';
import { COMMAND_TABLE } from '../kinds/index.ts';
import { DEFAULT_JOURNAL_LIMITS } from '../kv/journal.ts';
import { StateDigest } from '../kv/state_digest.ts';
import { StateMachine } from '../kv/state_machine.ts';
import type { Log } from '../log/log.ts';
import { DEFAULT_LIMITS } from '../protocol/command.ts';
import { foundingConfiguration } from '../raft/configuration.ts';
import { DEFAULT_CLOCK_DRIFT_PPM_MAX, DEFAULT_TIMING } from '../raft/core.ts';
import { DEFAULT_FLOW } from '../raft/flow.ts';
import type { MessageEncoder } from '../replica/message_codec.ts';
import { dropFlushedDamagedEntries, fenceIfEntriesLost } from '../replica/repair/log_damage.ts';
import { Replica } from '../replica/replica.ts';
import { encodeSnapshotMessage } from '../replica/transfer/codec.ts';
import { DEFAULT_SNAPSHOT_LIMITS, finishInstall } from '../replica/transfer/snapshots.ts';
import { luaInterpreter } from '../script/interpreter.ts';
import type { DiskMonitor } from './disk/disk_monitor.ts';
import type { CursorTable } from './front/cursor_table.ts';
import type { GroupParts, HostedGroup } from './hosted_group.ts';
import { directoryOf } from './node_opening.ts';
import { DEFAULT_TIMEOUTS, type NodeOptions } from './node_options.ts';
import type { Peers } from './peers/peers.ts';
import { Router } from './routing/router.ts';
import { RUNS_REVISION, upgradeRefusal } from './routing/run_frames.ts';

const WAITING_MAX = 10_000;
const PROPOSAL_BYTES_MAX = 64 * 1024 * 1024;

/** The parts of a node that all of its groups share. */
export interface SharedParts {
  readonly options: NodeOptions;
  readonly log: Log;
  readonly peers: Peers;
  readonly encoder: MessageEncoder;
  readonly diskMonitor: DiskMonitor;
  readonly cursors: () => CursorTable;
  readonly onFailure: (error: Error) => void;
}

export function hostGroup(parts: GroupParts, shared: SharedParts): HostedGroup {
  const { options, log, peers, encoder, diskMonitor, cursors, onFailure } = shared;
  const { id, members, clock, random, logger } = options;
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
    DEFAULT_JOURNAL_LIMITS,
    members.length === 1 ? 'throw' : 'wait',
    new StateDigest(options.digestWindowEntries),
  );
  const replica = new Replica({
    id,
    founders: foundingConfiguration(
      members.map((address, at) => ({ id: at + 1, address: storedAddress(address), identity: 0 })),
    ),
    addresses: options.addresses ?? new Map(),
    timing: options.timing ?? DEFAULT_TIMING,
    flow: { ...DEFAULT_FLOW, ...options.flow },
    log: groupLog,
    hardState,
    store,
    stateMachine,
    vectors: options.vectors,
    upgradeRefusal: (request) => upgradeRefusal(request, peers.earliestMember()),
    interpret: luaInterpreter({
      commands: options.commands ?? COMMAND_TABLE,
      limits: options.limits ?? DEFAULT_LIMITS,
      runner: options.luaRunner,
      cursors,
      drawSeed: () => random.below(2 ** 32),
    }),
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
    isEarlier: (peer) => peers.revisionOf(peer) < RUNS_REVISION,
    commonRevision: () => peers.commonRevision(),
    flush: () => {
      // Send first, so that the followers write in parallel with this node.
      peers.flush();
      log.flush();
    },
    onFailure,
  });
  const router = new Router({
    group,
    replica,
    clock,
    random,
    timeouts: options.timeouts ?? DEFAULT_TIMEOUTS,
    waitingMax: WAITING_MAX,
    send: (to, frame) => peers.send(to, frame),
    revisionOf: (peer) => peers.revisionOf(peer),
    earliestMember: () => peers.earliestMember(),
    doubt: (peer) => peers.doubt(peer),
  });
  return { ...parts, log: groupLog, stateMachine, replica, router };
}
