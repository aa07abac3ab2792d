/**
 * The faults of the database's worlds and of users' labs, as plain data, so that they can be saved, dropped and replayed. A world
 * numbers its hosts, and a lab names them. `nemesis.ts` draws the faults, and `inject.ts` applies them.
 */
import type { CrashShape } from '../env/disk/crash_model.ts';
import type { SyncKind } from '../env/disk/sickness.ts';
import { type DiskFault, describeDiskFault, isDiskFault } from './disk_fault.ts';

export type Fault<Host = number> =
  /** The machine loses power, and unsynced data may be lost. Without `shape`, the disk draws how much. */
  | { readonly kind: 'crash'; readonly node: Host; readonly shape?: CrashShape }
  /** The process dies; the machine keeps its unsynced data. */
  | { readonly kind: 'kill'; readonly node: Host }
  /** The process crashes during an upcoming operation that changes the disk; 1 means the next one. */
  | { readonly kind: 'crash-inside'; readonly node: Host; readonly operation: number }
  /** Starts the process if it is down. */
  | { readonly kind: 'boot'; readonly node: Host }
  /** Stops the process gracefully, as for an upgrade. */
  | { readonly kind: 'stop'; readonly node: Host }
  | { readonly kind: 'pause'; readonly node: Host }
  | { readonly kind: 'resume'; readonly node: Host }
  /** Each callback of the process takes `taskUs`; 0 restores full speed. */
  | { readonly kind: 'slow-cpu'; readonly node: Host; readonly taskUs: number }
  /** Blocks each route in its direction. With `resets`, their connections break first. */
  | { readonly kind: 'cut'; readonly routes: readonly Route<Host>[]; readonly resets?: true }
  | { readonly kind: 'join'; readonly routes: readonly Route<Host>[] }
  /** Resets every connection between the two nodes. */
  | { readonly kind: 'reset'; readonly node: Host; readonly peer: Host }
  /** Sets the share of packets with a long delay, on all routes. */
  | { readonly kind: 'slow-network'; readonly longTailPermille: number }
  /** Each packet sent on these routes takes `ms` longer, until the faults heal. */
  | { readonly kind: 'slow-link'; readonly routes: readonly Route<Host>[]; readonly ms: number }
  | { readonly kind: 'drift'; readonly node: Host; readonly ppm: number }
  | { readonly kind: 'wall-jump'; readonly node: Host; readonly ms: number }
  /** The clock stands still; timers wait. */
  | { readonly kind: 'freeze'; readonly node: Host }
  | { readonly kind: 'thaw'; readonly node: Host }
  /** Every sync takes `factor` times as long. */
  | { readonly kind: 'slow-disk'; readonly node: Host; readonly factor: number }
  /** Syncs of this kind hang until the disk recovers. */
  | { readonly kind: 'disk-hangs'; readonly node: Host; readonly of: SyncKind | 'any' }
  /** Syncs of this kind take `syncMs` longer until the disk recovers. */
  | {
      readonly kind: 'disk-crawls';
      readonly node: Host;
      readonly of: SyncKind | 'any';
      readonly syncMs: number;
    }
  | { readonly kind: 'disk-recovers'; readonly node: Host }
  | DiskFault<Host>;

/** One direction of a link. */
export type Route<Host = number> = readonly [from: Host, to: Host];

/** Both directions between the host and each of the others. */
export function routesBetween<Host>(host: Host, others: readonly Host[]): Route<Host>[] {
  return others.flatMap((other): Route<Host>[] => [
    [other, host],
    [host, other],
  ]);
}

/** The action that ends the fault. Null if it strikes only once. @param longTailPermille That of the healthy network. */
export function endOf<Host>(fault: Fault<Host>, longTailPermille = 0): Fault<Host> | null {
  switch (fault.kind) {
    case 'crash':
    case 'kill':
      return { kind: 'boot', node: fault.node };
    case 'pause':
      return { kind: 'resume', node: fault.node };
    case 'slow-cpu':
      return { kind: 'slow-cpu', node: fault.node, taskUs: 0 };
    case 'cut':
      return { kind: 'join', routes: fault.routes };
    case 'slow-network':
      return { kind: 'slow-network', longTailPermille };
    case 'drift':
      return { kind: 'drift', node: fault.node, ppm: 0 };
    case 'wall-jump':
      return { kind: 'wall-jump', node: fault.node, ms: -fault.ms };
    case 'freeze':
      return { kind: 'thaw', node: fault.node };
    case 'slow-disk':
      return { kind: 'slow-disk', node: fault.node, factor: 1 };
    case 'disk-hangs':
    case 'disk-crawls':
      return { kind: 'disk-recovers', node: fault.node };
    case 'disk-full':
    case 'disk-short':
      return { kind: 'disk-free', node: fault.node };
    default:
      return null;
  }
}

/** @param name What the text calls a host. */
export function describeHostFault<Host>(fault: Fault<Host>, name: (host: Host) => string): string {
  if (isDiskFault(fault)) return describeDiskFault(fault, name(fault.node));
  switch (fault.kind) {
    case 'crash':
      return `${name(fault.node)} crashes`;
    case 'kill':
      return `the process of ${name(fault.node)} is killed`;
    case 'crash-inside':
      return `${name(fault.node)} will crash inside its disk operation ${fault.operation} from now`;
    case 'boot':
      return `${name(fault.node)} starts`;
    case 'stop':
      return `${name(fault.node)} is stopped in order`;
    case 'pause':
      return `${name(fault.node)} pauses`;
    case 'resume':
      return `${name(fault.node)} goes on`;
    case 'slow-cpu':
      return fault.taskUs === 0
        ? `${name(fault.node)} has its full speed again`
        : `${name(fault.node)} needs ${fault.taskUs} us for each callback`;
    case 'cut':
      return `cut: ${describeRoutes(fault.routes)}`;
    case 'join':
      return `joined: ${describeRoutes(fault.routes)}`;
    case 'reset':
      return `connections between ${name(fault.node)} and ${name(fault.peer)} break`;
    case 'slow-network':
      return `of a thousand pieces on the network ${fault.longTailPermille} take a long time`;
    case 'slow-link':
      return `packets take ${fault.ms} ms longer: ${describeRoutes(fault.routes)}`;
    case 'drift':
      return `the clock of ${name(fault.node)} drifts by ${fault.ppm} parts in a million`;
    case 'wall-jump':
      return `the wall time of ${name(fault.node)} jumps by ${fault.ms} ms`;
    case 'freeze':
      return `the clock of ${name(fault.node)} stands still`;
    case 'thaw':
      return `the clock of ${name(fault.node)} goes on`;
    case 'slow-disk':
      return `syncs of ${name(fault.node)} take ${fault.factor} times as long`;
    case 'disk-hangs':
      return `${fault.of === 'any' ? 'all' : fault.of} syncs of ${name(fault.node)} hang`;
    case 'disk-crawls':
      return `${fault.of === 'any' ? 'all' : fault.of} syncs of ${name(fault.node)} take ${fault.syncMs} ms longer`;
    case 'disk-recovers':
      return `the disk of ${name(fault.node)} recovers`;
  }
}

/** `1-2` both ways, `1>3` one way. */
function describeRoutes<Host>(routes: readonly Route<Host>[]): string {
  const has = (from: Host, to: Host): boolean => routes.some(([a, b]) => a === from && b === to);
  return routes
    .filter(([from, to]) => from < to || !has(to, from))
    .map(([from, to]) => (has(to, from) ? `${from}-${to}` : `${from}>${to}`))
    .join(' ');
}
