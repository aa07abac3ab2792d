/** The nemesis's actions as plain data, so that they can be saved, dropped and replayed. `inject.ts` applies them. */
import type { SyncKind } from '../../../env/disk/sickness.ts';
import { type DiskFaultAction, describeDiskFault, isDiskFault } from './disk_faults.ts';

export type FaultAction =
  /** The machine loses power, and unsynced data may be lost. */
  | { readonly kind: 'crash'; readonly node: number }
  /** The process dies; the machine keeps its unsynced data. */
  | { readonly kind: 'kill'; readonly node: number }
  /** The process crashes during an upcoming operation that changes the disk; 1 means the next one. */
  | { readonly kind: 'crash-inside'; readonly node: number; readonly operation: number }
  /** Starts the process if it is down. */
  | { readonly kind: 'boot'; readonly node: number }
  /** Stops the process gracefully, as for an upgrade. */
  | { readonly kind: 'stop'; readonly node: number }
  | { readonly kind: 'pause'; readonly node: number }
  | { readonly kind: 'resume'; readonly node: number }
  /** Each callback of the process takes `taskUs`; 0 restores full speed. */
  | { readonly kind: 'slow-cpu'; readonly node: number; readonly taskUs: number }
  /** Blocks each route in its direction. */
  | { readonly kind: 'cut'; readonly routes: readonly Route[] }
  | { readonly kind: 'join'; readonly routes: readonly Route[] }
  /** Resets every connection between the two nodes. */
  | { readonly kind: 'reset'; readonly node: number; readonly peer: number }
  /** Sets the share of packets with a long delay, on all routes. */
  | { readonly kind: 'slow-network'; readonly longTailPermille: number }
  /** Each packet sent on these routes takes `ms` longer, until the faults heal. */
  | { readonly kind: 'slow-link'; readonly routes: readonly Route[]; readonly ms: number }
  /** The Raft messages of one group wait for that long. */
  | { readonly kind: 'slow-group'; readonly group: number; readonly ms: number }
  | { readonly kind: 'drift'; readonly node: number; readonly ppm: number }
  | { readonly kind: 'wall-jump'; readonly node: number; readonly ms: number }
  /** The clock stands still; timers wait. */
  | { readonly kind: 'freeze'; readonly node: number }
  | { readonly kind: 'thaw'; readonly node: number }
  /** Every sync takes `factor` times as long. */
  | { readonly kind: 'slow-disk'; readonly node: number; readonly factor: number }
  /** Syncs of this kind hang until the disk recovers. */
  | { readonly kind: 'disk-hangs'; readonly node: number; readonly of: SyncKind | 'any' }
  /** Syncs of this kind take `syncMs` longer until the disk recovers. */
  | {
      readonly kind: 'disk-crawls';
      readonly node: number;
      readonly of: SyncKind | 'any';
      readonly syncMs: number;
    }
  | { readonly kind: 'disk-recovers'; readonly node: number }
  /** An operator's command, sent to the node over a connection of its own. */
  | { readonly kind: 'command'; readonly node: number; readonly text: OperatorCommand }
  /** An operator asks `node` to add or remove `subject`. */
  | {
      readonly kind: 'member';
      readonly node: number;
      readonly change: 'add' | 'remove';
      readonly subject: number;
    }
  | DiskFaultAction;

export type OperatorCommand =
  | 'MERGE'
  | 'FLUSH'
  | 'MEMBER LIST'
  | `${'SHARD' | 'MEMBER DRAIN'} ${string}`
  | `MEMBER ${'TRANSFER' | 'PROMOTE'} ${number}`;

/** One direction of a link, as two node numbers. */
export type Route = readonly [from: number, to: number];

/** `atUs`: virtual time in microseconds. */
export type TimedFault = { readonly atUs: number } & FaultAction;

/** True if the action breaks something. Only these actions count as faults in a run's result. */
export function isFault(fault: FaultAction): boolean {
  return !['boot', 'resume', 'join', 'thaw', 'command', 'member', 'disk-free', 'disk-recovers'].includes(
    fault.kind,
  );
}

/** Both directions between the node and each of the others. */
export function routesBetween(node: number, others: readonly number[]): Route[] {
  return others.flatMap((other): Route[] => [
    [other, node],
    [node, other],
  ]);
}

export function hostOf(node: number): string {
  return `node${node}`;
}

/** The inverse of `hostOf`. */
export function nodeOf(host: string): number {
  return Number(host.slice('node'.length));
}

export function describeFault(fault: FaultAction): string {
  if (isDiskFault(fault)) return describeDiskFault(fault);
  switch (fault.kind) {
    case 'crash':
      return `node ${fault.node} crashes`;
    case 'kill':
      return `the process of node ${fault.node} is killed`;
    case 'crash-inside':
      return `node ${fault.node} will crash inside its disk operation ${fault.operation} from now`;
    case 'boot':
      return `node ${fault.node} starts`;
    case 'stop':
      return `node ${fault.node} is stopped in order`;
    case 'pause':
      return `node ${fault.node} pauses`;
    case 'resume':
      return `node ${fault.node} goes on`;
    case 'slow-cpu':
      return fault.taskUs === 0
        ? `node ${fault.node} has its full speed again`
        : `node ${fault.node} needs ${fault.taskUs} us for each callback`;
    case 'cut':
      return `cut: ${describeRoutes(fault.routes)}`;
    case 'join':
      return `joined: ${describeRoutes(fault.routes)}`;
    case 'reset':
      return `connections between node ${fault.node} and node ${fault.peer} break`;
    case 'slow-network':
      return `of a thousand pieces on the network ${fault.longTailPermille} take a long time`;
    case 'slow-link':
      return `packets take ${fault.ms} ms longer: ${describeRoutes(fault.routes)}`;
    case 'slow-group':
      return `the messages of group ${fault.group} wait for ${fault.ms} ms`;
    case 'drift':
      return `the clock of node ${fault.node} drifts by ${fault.ppm} parts in a million`;
    case 'wall-jump':
      return `the wall time of node ${fault.node} jumps by ${fault.ms} ms`;
    case 'freeze':
      return `the clock of node ${fault.node} stands still`;
    case 'thaw':
      return `the clock of node ${fault.node} goes on`;
    case 'slow-disk':
      return `syncs of node ${fault.node} take ${fault.factor} times as long`;
    case 'disk-hangs':
      return `${describeSyncs(fault)} hang`;
    case 'disk-crawls':
      return `${describeSyncs(fault)} take ${fault.syncMs} ms longer`;
    case 'disk-recovers':
      return `the disk of node ${fault.node} recovers`;
    case 'command':
      return `an operator sends ${fault.text} to node ${fault.node}`;
    case 'member':
      return `an operator asks node ${fault.node} to ${fault.change} node ${fault.subject}`;
  }
}

function describeSyncs({ node, of }: { readonly node: number; readonly of: SyncKind | 'any' }): string {
  return `${of === 'any' ? 'all' : of} syncs of node ${node}`;
}

/** `1-2` both ways, `1>3` one way. */
function describeRoutes(routes: readonly Route[]): string {
  const has = (from: number, to: number): boolean => routes.some(([a, b]) => a === from && b === to);
  return routes
    .filter(([from, to]) => from < to || !has(to, from))
    .map(([from, to]) => (has(to, from) ? `${from}-${to}` : `${from}>${to}`))
    .join(' ');
}
