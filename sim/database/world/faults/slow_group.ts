/** Holds back the Raft messages of one group on all nodes, while the other groups on the same connections go on. */
import type { PeerFrame } from '../../../../src/server/peers/peer_protocol.ts';
import type { WorldState } from '../state.ts';

export function slowGroup(
  world: Pick<WorldState, 'machines' | 'scheduler'>,
  group: number,
  ms: number,
): void {
  for (const { node, process } of world.machines) {
    if (node === null) continue;
    const { peers } = node.internals;
    const send = peers.send.bind(peers);
    let held: [to: number, frame: PeerFrame][] | null = [];
    peers.send = (to, frame) => {
      if (held === null || frame.kind !== 'raft' || frame.group !== group) return send(to, frame);
      // The message's bytes are valid only during the call.
      const message = frame.message.map((field) =>
        field instanceof Uint8Array ? Uint8Array.from(field) : field,
      );
      held.push([to, { ...frame, message }]);
      return true;
    };
    const release = (): void => {
      for (const [to, frame] of node.isStopped ? [] : (held ?? [])) send(to, frame);
      held = null;
    };
    world.scheduler.after(1000 * ms, process.guard(release));
  }
}
