/**
 * Limits on the steps of each kind along one path. A state counts the steps that it has spent, in three bits per kind, so a
 * bounded model has finitely many states.
 */
export interface Bounds {
  /** Client proposals. */
  readonly entries: number;
  readonly reads: number;
  readonly crashes: number;
  /** Lost messages. Any message may also stay undelivered; see docs/model_checking.md. */
  readonly drops: number;
  /** Messages delivered twice. */
  readonly duplicates: number;
  /** Election timeouts. */
  readonly timeouts: number;
  /** How often a leader's timer may fire, for a heartbeat and a quorum check. */
  readonly beats: number;
  /** How often a follower's refusal to vote (leader stickiness) may expire without the follower starting an election. */
  readonly lapses: number;
  /** Reconnections that a leader observes. */
  readonly resets: number;
}

export const BOUND_MAX = 7;
const BITS = 3;

export const DEFAULT_BOUNDS: Bounds = {
  entries: 1,
  reads: 1,
  crashes: 1,
  drops: 0,
  duplicates: 0,
  timeouts: 2,
  beats: 1,
  lapses: 1,
  resets: 0,
};

export type Kind = keyof Bounds;
export const KINDS = Object.keys(DEFAULT_BOUNDS) as readonly Kind[];

/** How many steps of each kind a path has used, packed into one integer. */
export type Spent = number;

const SHIFTS = Object.fromEntries(KINDS.map((kind, at) => [kind, at * BITS])) as Readonly<
  Record<Kind, number>
>;

export function spentOf(spent: Spent, kind: Kind): number {
  return (spent >> SHIFTS[kind]) & BOUND_MAX;
}

export function spend(spent: Spent, kind: Kind): Spent {
  return spent + (1 << SHIFTS[kind]);
}
