/** The options of a router, which its parts share. */
import type { Clock } from '../../io/clock.ts';
import type { Random } from '../../io/random.ts';
import type { GroupId } from '../../log/entry.ts';
import type { NodeId } from '../../raft/message.ts';
import type { Replica } from '../../replica/replica.ts';
import type { PeerFrame } from '../peers/peer_protocol.ts';
import type { OutdatedMember } from './run_frames.ts';

export type RoutedReplica = Pick<
  Replica,
  'isLeader' | 'isAlone' | 'leader' | 'leaderTerm' | 'servesReads' | 'execute'
>;

export interface RouterOptions {
  readonly group: GroupId;
  readonly replica: RoutedReplica;
  readonly clock: Clock;
  readonly random: Random;
  readonly timeouts: RouterTimeouts;
  /** Limit on the runs that wait for a leader. */
  readonly waitingMax: number;
  /** Returns false if the frame was certainly not sent. */
  readonly send: (to: NodeId, frame: PeerFrame) => boolean;
  /** The protocol revision that the peer announced on the current connection, or 0 before that. */
  readonly revisionOf: (peer: NodeId) => number;
  /** The member with the oldest protocol revision, or null if none is older than this node. */
  readonly earliestMember: () => OutdatedMember | null;
  /** Probes a deposed leader. If it does not respond soon, the owner calls `onPeerDown`. */
  readonly doubt: (peer: NodeId) => void;
}

export interface RouterTimeouts {
  /** How long a run waits for a leader. */
  readonly noLeaderMs: number;
  /** How long a run waits for its results in total. */
  readonly answerMs: number;
}
