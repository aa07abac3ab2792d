/** A fault in a lab's scenario: one of `sim/faults` or of a request of `ask`, with its time and its duration. */
import type { Fault, Route } from '../../faults/fault.ts';

/** The kinds that strike in labs. The others end these, or need to know EnvelopeDB's files. */
export const KINDS = [
  'crash',
  'kill',
  'stop',
  'pause',
  'cut',
  'reset',
  'slow-network',
  'drift',
  'wall-jump',
  'slow-disk',
  'disk-error',
  'disk-full',
  'damage',
] as const satisfies readonly Fault['kind'][];

/** `send` and `delivery`: a packet of the host leaves, and arrives. `mark`: its code calls `sometimes`. */
export const STEPS = ['sync', 'send', 'delivery', 'receive', 'mark'] as const;
export type Step = (typeof STEPS)[number];

/** The fault waits for the host's `count`-th such step, and strikes right after it. */
export interface Trigger {
  readonly host: string;
  readonly step: Step;
  readonly count: number;
}

/** The `count`-th next request to the machine arrives `forMs` late, or once more after that time. */
export interface RequestFault {
  readonly kind: 'late' | 'repeat';
  readonly node: string;
  readonly count: number;
}

export type HostFault = Extract<Fault<string>, { readonly kind: (typeof KINDS)[number] }>;

export type Outage = (HostFault | RequestFault) & {
  /** A fault that strikes only once ignores it. After `stop`, it counts from the exit. */
  readonly forMs: number;
};

export type LabFault = Outage & {
  /** From the start of the storm. */
  readonly atUs: number;
  readonly when?: Trigger;
};

export function isOfRequest<Given extends Outage>(fault: Given): fault is Given & RequestFault {
  return fault.kind === 'late' || fault.kind === 'repeat';
}

/** Null if it needs a host that is gone. @param rename Returns null for such a host. */
export function renamed(fault: LabFault, rename: (host: string) => string | null): LabFault | null {
  let isWhole = true;
  const needed = (host: string): string => {
    isWhole &&= rename(host) !== null;
    return rename(host) ?? host;
  };
  const routes = ('routes' in fault ? fault.routes : []).flatMap(([sender, receiver]): Route<string>[] => {
    const [from, to] = [rename(sender), rename(receiver)];
    return from === null || to === null ? [] : [[from, to]];
  });
  const changed = {
    ...fault,
    ...('node' in fault && { node: needed(fault.node) }),
    ...('peer' in fault && { peer: needed(fault.peer) }),
    ...('routes' in fault && { routes }),
    ...(fault.when && { when: { ...fault.when, host: needed(fault.when.host) } }),
  };
  return isWhole && (fault.kind !== 'cut' || routes.length > 0) ? (changed as LabFault) : null;
}
