/** Delivers the frames that arrive from peers to the replica, the router, the bus or pub/sub. */

import type { GroupId } from '../../log/entry.ts';
import type { NodeId } from '../../raft/message.ts';
import { decodeMessage } from '../../replica/message_codec.ts';
import { decodeSnapshotMessage } from '../../replica/transfer/codec.ts';
import type { HostedGroup } from '../cluster/groups/hosted_group.ts';
import type { Router } from '../cluster/routing/router.ts';
import type { Shards } from '../cluster/shards.ts';
import type { Answer } from '../peers/peer_acceptor.ts';
import type { PeerFrame } from '../peers/peer_protocol.ts';
import type { Peers } from '../peers/peers.ts';

export interface Recipients {
  readonly groups: ReadonlyMap<GroupId, HostedGroup>;
  readonly routers: ReadonlyMap<GroupId, Router>;
  readonly shards: Shards;
  readonly peers: Peers;
}

/** @throws EnvelopeError `FORMAT` if the frame's content is malformed. */
export function deliverFrame(
  { groups, routers, shards, peers }: Recipients,
  from: NodeId,
  frame: PeerFrame,
  answer: Answer,
): void {
  switch (frame.kind) {
    case 'raft': {
      if (!peers.upgrade.mayReplicate) return;
      const [hosted, message] = [groups.get(frame.group), decodeMessage(frame.message)];
      // Messages for a group that this node does not host yet are dropped. Raft will repeat them.
      if (hosted === undefined) shards.onStrayMessage(frame.group, from, message);
      else hosted.replica.step(from, message);
      return;
    }
    case 'snapshot': {
      if (peers.bus.deliver(from, frame.message)) return;
      const message = decodeSnapshotMessage(frame.message);
      if (message !== null && peers.upgrade.mayReplicate)
        groups.get(frame.group)?.replica.stepSnapshot(from, message);
      return;
    }
    case 'pubsub':
      peers.onPubSub(from, frame, answer);
      return;
    case 'batch':
      (routers.get(frame.group) ?? shards.learnGroup(frame.group)?.router)?.onQuestion(frame, answer);
      return;
    case 'outcome':
      routers.get(frame.group)?.onResponse(from, frame);
      return;
  }
}
