/** Delivers the frames that arrive from peers to the replica, the router or the disk monitor. */
import type { GroupId } from '../../log/entry.ts';
import type { NodeId } from '../../raft/message.ts';
import { decodeMessage } from '../../replica/message_codec.ts';
import { decodeSnapshotMessage } from '../../replica/transfer/codec.ts';
import type { DiskMonitor } from '../disk/disk_monitor.ts';
import { decodeDiskReport } from '../disk/disk_report.ts';
import type { HostedGroup } from '../hosted_group.ts';
import type { Answer } from './peer_acceptor.ts';
import type { PeerFrame } from './peer_protocol.ts';

/** @throws EnvelopeError `FORMAT` if the frame's content is malformed. */
export function deliverFrame(
  { groups, diskMonitor }: { groups: ReadonlyMap<GroupId, HostedGroup>; diskMonitor: DiskMonitor },
  from: NodeId,
  frame: PeerFrame,
  answer: Answer,
): void {
  switch (frame.kind) {
    case 'raft':
      // Messages for a group that this node does not host yet are dropped. Raft will repeat them.
      groups.get(frame.group)?.replica.step(from, decodeMessage(frame.message));
      return;
    case 'snapshot': {
      const report = decodeDiskReport(frame.message);
      if (report !== null) diskMonitor.onReport(from, report);
      const message = decodeSnapshotMessage(frame.message);
      if (message !== null) groups.get(frame.group)?.replica.stepSnapshot(from, message);
      return;
    }
    case 'request':
    case 'run':
      groups.get(frame.group)?.router.onQuestion(frame, answer);
      return;
    case 'response':
    case 'outcome':
      groups.get(frame.group)?.router.onResponse(from, frame);
      return;
  }
}
