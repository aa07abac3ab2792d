/**
 * The observer of a running world, used to draw it. A probe must not draw random numbers, schedule events or write to the
 * trace, so that a run is the same with and without it.
 */
import type { Operation } from '../check/history.ts';
import type { FaultAction } from '../database/world/faults/faults.ts';
import type { NetworkProbe, TraceProbe } from '../env/probes.ts';

/** The part of a node that the report shows. */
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
  /** Called first. `nowUs` returns virtual time. */
  onStart(nowUs: () => number): void;
  onFault(fault: FaultAction): void;
  /** A node's code has run. */
  onNode(id: number, node: ObservedNode): void;
  onUp(id: number): void;
  onLog(id: number, level: string, event: string, fields: Readonly<Record<string, unknown>>): void;
  /** An operation has ended without a result. */
  onGivenUp(operation: Operation, outcome: 'unknown' | 'refused'): void;
  /** These operations contradict a check. */
  onOffending(operations: readonly Operation[]): void;
}
