/** The actions of the database's nemesis: the faults of `sim/faults`, and those that know EnvelopeDB. `inject.ts` applies them. */
import { describeHostFault, type Fault } from '../../../faults/fault.ts';
import { FAULT_FIELDS, type Fields, problemOfFault } from '../../../faults/fault_shape.ts';

export { type Route, routesBetween } from '../../../faults/fault.ts';

export type FaultAction =
  | Fault
  /** The Raft messages of one group wait for that long. */
  | { readonly kind: 'slow-group'; readonly group: number; readonly ms: number }
  /** An operator's command, sent to the node over a connection of its own. */
  | { readonly kind: 'command'; readonly node: number; readonly text: OperatorCommand }
  /** An operator asks `node` to add or remove `subject`. */
  | {
      readonly kind: 'member';
      readonly node: number;
      readonly change: 'add' | 'remove';
      readonly subject: number;
    };

export type OperatorCommand =
  | 'MERGE'
  | 'FLUSH'
  | 'MEMBER LIST'
  | `${'SHARD' | 'MEMBER DRAIN'} ${string}`
  | `MEMBER ${'TRANSFER' | 'PROMOTE'} ${number}`;

/** `atUs`: virtual time in microseconds. */
export type TimedFault = { readonly atUs: number } & FaultAction;

/** True if the action breaks something. Only these actions count as faults in a run's result. */
export function isFault(fault: FaultAction): boolean {
  return !['boot', 'resume', 'join', 'thaw', 'command', 'member', 'disk-free', 'disk-recovers'].includes(
    fault.kind,
  );
}

export function hostOf(node: number): string {
  return `node${node}`;
}

/** The inverse of `hostOf`. */
export function nodeOf(host: string): number {
  return Number(host.slice('node'.length));
}

export function describeFault(fault: FaultAction): string {
  switch (fault.kind) {
    case 'slow-group':
      return `the messages of group ${fault.group} wait for ${fault.ms} ms`;
    case 'command':
      return `an operator sends ${fault.text} to node ${fault.node}`;
    case 'member':
      return `an operator asks node ${fault.node} to ${fault.change} node ${fault.subject}`;
    default:
      return describeHostFault(fault, (node) => `node ${node}`);
  }
}

const COMMAND = /^(MERGE|FLUSH|MEMBER LIST|MEMBER (TRANSFER|PROMOTE) \d+|(SHARD|MEMBER DRAIN) [A-Z0-9 -]+)$/;
const FIELDS: Readonly<Record<FaultAction['kind'], Fields>> = {
  ...FAULT_FIELDS,
  'slow-group': { group: 'positive', ms: 'positive' },
  command: {
    node: 'node',
    text: { what: "an operator's command", fits: (text) => COMMAND.test(String(text)) },
  },
  member: { node: 'node', change: ['add', 'remove'], subject: 'node' },
};

/** Describes the first invalid field of a saved fault, or returns null. Nodes are numbered from 1 to `machines`. */
export function faultProblem(fault: Readonly<Record<string, unknown>>, machines: number): string | null {
  return problemOfFault(fault, FIELDS, {
    one: `a node from 1 to ${machines}`,
    several: `nodes from 1 to ${machines}`,
    has: (node) => Number.isSafeInteger(node) && Number(node) >= 1 && Number(node) <= machines,
  });
}
