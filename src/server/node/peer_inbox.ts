/** Delivers the frames that arrive from peers to the replica, the router, the disk monitor or pub/sub. */

import type { GroupId } from '../../log/entry.ts';
import type { NodeId } from '../../raft/message.ts';
import { decodeMessage } from '../../replica/message_codec.ts';
import { decodeSnapshotMessage } from '../../replica/transfer/codec.ts';
import type { DiskMonitor } from '../cluster/disk/disk_monitor.ts';
import { decodeDiskReport } from '../cluster/disk/disk_report.ts';
import type { HostedGroup } from '../cluster/groups/hosted_group.ts';
import type { PieceExchange } from '../cluster/piece_exchange.ts';
import type { Router } from '../cluster/routing/router.ts';
import { decodePulse } from '../cluster/shards/shard_report.ts';
import type { Shards } from '../cluster/shards.ts';
import type { KeyWatches } from '../features/blocking/key_watches.ts';
import type { PubSub } from '../features/pubsub/pubsub.ts';
import type { Answer } from '../peers/peer_acceptor.ts';
import type { PeerFrame } from '../peers/peer_protocol.ts';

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
