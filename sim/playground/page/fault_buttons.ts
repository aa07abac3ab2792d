/** The buttons that break the picked node or change the cluster. A button that broke something offers to undo it. */
import type { Action } from '../actions.ts';
import type { Cluster } from '../cluster.ts';
import { NODES_MAX, SHARDS_MAX } from '../limits.ts';

export interface Offer {
  readonly label: string;
  readonly hint: string;
  /** Null if the button has nothing to do now. */
  readonly action: Action | null;
}

export interface FaultButton {
  readonly id: string;
  readonly key: string;
  readonly offer: (cluster: Cluster, node: number) => Offer;
}

export const FAULT_BUTTONS: readonly FaultButton[] = [
  {
    id: 'kill',
    key: 'k',
    offer: (cluster, node) =>
      cluster.isRunning(node)
        ? { label: 'Kill', hint: 'End the process at once', action: { kind: 'kill', node } }
        : {
            label: 'Restart',
            hint: 'Start the node from what its disk holds',
            action: { kind: 'start', node },
          },
  },
  {
    id: 'isolate',
    key: 'c',
    offer: (cluster, node) =>
      cluster.nodes().every((peer) => peer === node || cluster.isCut(node, peer))
        ? { label: 'Reconnect', hint: 'Mend its links', action: { kind: 'rejoin', node } }
        : { label: 'Cut off', hint: 'Cut its links to all other nodes', action: { kind: 'isolate', node } },
  },
  {
    id: 'tear',
    key: 't',
    offer: (cluster, node) => ({
      label: 'Tear a write',
      hint: 'Cut the power of a running node in the middle of its next write to the log',
      action: cluster.isRunning(node) && !cluster.view(node).willTear ? { kind: 'tear', node } : null,
    }),
  },
  {
    id: 'flip',
    key: 'b',
    offer: (cluster, node) => ({
      label: 'Flip a bit',
      hint: 'Damage one of its tables on disk, if it has a sound one',
      action: cluster.view(node).tables.some(({ state }) => state === 'sound')
        ? { kind: 'flip', node }
        : null,
    }),
  },
  {
    id: 'freeze',
    key: 'f',
    offer: (cluster, node) =>
      cluster.view(node).isFrozen
        ? { label: 'Thaw clock', hint: 'Let its clock run again', action: { kind: 'thaw', node } }
        : {
            label: 'Freeze clock',
            hint: 'Stop its clock, so that no timer fires',
            action: { kind: 'freeze', node },
          },
  },
  {
    id: 'add',
    key: 'a',
    offer: (cluster) => ({
      label: 'Add a member',
      hint: `Start another node and let it join: one at a time, up to ${NODES_MAX}`,
      action: cluster.mayAdd ? { kind: 'add' } : null,
    }),
  },
  {
    id: 'split',
    key: 's',
    offer: (cluster) => ({
      label: 'Split a shard',
      hint: `Divide the keys among up to ${SHARDS_MAX} shards, each with its own log and leader`,
      action: cluster.maySplit ? { kind: 'split' } : null,
    }),
  },
];
