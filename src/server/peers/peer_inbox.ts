/** Delivers the frames that arrive from peers to the replica, the router, the disk monitor or pub/sub. */

import type { GroupId } from '../../log/entry.ts';
import type { NodeId } from '../../raft/message.ts';
import { decodeMessage } from '../../replica/message_codec.ts';
import { decodeSnapshotMessage } from '../../replica/transfer/codec.ts';
import type { KeyWatches } from '../blocking/key_watches.ts';
import type { DiskMonitor } from '../disk/disk_monitor.ts';
import { decodeDiskReport } from '../disk/disk_report.ts';
import type { HostedGroup } from '../hosted_group.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import type { Router } from '../routing/router.ts';
import type { PieceExchange } from '../session/piece_exchange.ts';
import { decodePulse } from '../shards/shard_report.ts';
import type { Shards } from '../shards/shards.ts';
import type { Answer } from './peer_acceptor.ts';
import type { PeerFrame } from './peer_protocol.ts';

export interface Recipients {
  readonly groups: ReadonlyMap<GroupId, HostedGroup>;
  readonly routers: ReadonlyMap<GroupId, Router>;
  readonly shards: Shards;
  readonly diskMonitor: DiskMonitor;
  readonly watches: KeyWatches;
  readonly pieces: PieceExchange;
  readonly pubsub: PubSub;
}

/** @throws EnvelopeError `FORMAT` if the frame's content is malformed. */
export function deliverFrame(
  { groups, routers, shards, diskMonitor, watches, pieces, pubsub }: Recipients,
  from: NodeId,
  frame: PeerFrame,
  answer: Answer,
): void {
  switch (frame.kind) {
    case 'raft': {
      if (!shards.peers.upgrade.mayReplicate) return;
      const [hosted, message] = [groups.get(frame.group), decodeMessage(frame.message)];
      // Messages for a group that this node does not host yet are dropped. Raft will repeat them.
      if (hosted === undefined) shards.onStrayMessage(frame.group, from, message);
      else hosted.replica.step(from, message);
      return;
    }
    case 'snapshot': {
      const report = decodeDiskReport(frame.message);
      if (report !== null) diskMonitor.onReport(from, report);
      const pulse = decodePulse(frame.message);
      if (pulse !== null) shards.gossip.onPulse(from, pulse);
      shards.stopCheck.onMessage(from, frame.message);
      shards.peers.onMessage(from, frame.message);
      watches.onMessage(from, frame.message);
      pieces.onMessage(from, frame.message);
      const message = decodeSnapshotMessage(frame.message);
      if (message !== null && shards.peers.upgrade.mayReplicate)
        groups.get(frame.group)?.replica.stepSnapshot(from, message);
      return;
    }
    case 'pubsub':
      pubsub.onQuestions(from, frame, answer);
      return;
    case 'request':
    case 'batch':
      (routers.get(frame.group) ?? shards.learnGroup(frame.group)?.router)?.onQuestion(frame, answer);
      return;
    case 'response':
    case 'outcome':
      routers.get(frame.group)?.onResponse(from, frame);
      return;
  }
}
