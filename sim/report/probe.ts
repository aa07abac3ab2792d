/**
 * What a world tells about itself while it runs, to whoever wants to draw it. Where nobody listens the probe is null and
 * costs a comparison. A probe only looks: it draws nothing, plans nothing, traces nothing, so that a run is the same run
 * with it and without.
 */
import type { Operation } from '../check/history.ts';
import type { NetworkProbe, TraceProbe } from '../env/probes.ts';
import type { FaultAction } from '../world/faults/faults.ts';

/** A node as far as the picture shows it. */
export interface ObservedNode {
  readonly replica: {
    readonly raft: {
      readonly term: number;
      readonly vote: number | null;
      readonly role: 'follower' | 'candidate' | 'leader';
      readonly commitIndex: number;
    };
  };
}

export interface Probe extends NetworkProbe, TraceProbe {
  /** Before all else. `nowUs` gives virtual time. */
  onStart(nowUs: () => number): void;
  onFault(stroke: FaultAction): void;
  /** A node's code has run. */
  onNode(id: number, node: ObservedNode): void;
  onUp(id: number): void;
  onLog(id: number, level: string, event: string, fields: Readonly<Record<string, unknown>>): void;
  /** What was asked has ended without an effect that is known. */
  onGivenUp(operation: Operation, outcome: 'unknown' | 'refused'): void;
  /** These operations contradict a check. */
  onOffending(operations: readonly Operation[]): void;
}
