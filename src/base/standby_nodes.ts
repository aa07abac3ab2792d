/** What the nodes of a standby know of each other, and the field of INFO that shows it. */

/** `loading`: it has no moment yet. `stalled`: it gets nothing from its source. */
export const STANDBY_STATES = ['following', 'loading', 'stalled', 'locked-out'] as const;

/** What a node says of itself. */
export interface StandbyHealth {
  readonly state: (typeof STANDBY_STATES)[number];
  /** Null while it is unknown. */
  readonly lagMs: number | null;
}

export interface StandbyMember {
  /** Its place in `--peers`, from 1. */
  readonly id: number;
  /** As `storedAddress` writes it. */
  readonly address: string;
  /** `unknown`: it has not been asked yet. `member`: it belongs to a cluster that takes writes. */
  readonly state: StandbyHealth['state'] | 'unknown' | 'unreachable' | 'member';
  readonly lagMs: number | null;
}

export interface StandbyNodes {
  /** This node's id. */
  readonly self: number;
  readonly others: readonly StandbyMember[];
}

export function formatStandbyNodes(members: readonly StandbyMember[]): string {
  return members.map(({ id, state, lagMs }) => `${id}=${state},${lagMs ?? -1}`).join(' ');
}

/** Reads the fields `addresses` and `standby_nodes`. Empty unless the node is a standby. */
export function standbyNodesIn(field: (name: string) => unknown): StandbyMember[] {
  const addresses = new Map(
    Array.from(String(field('addresses')).matchAll(/(\d+)=(\S+)/g), ([, id, address]) => [id, address]),
  );
  return Array.from(
    String(field('standby_nodes')).matchAll(/(\d+)=([\w-]+),(-?\d+)/g),
    ([, id, state, lag]) => ({
      id: Number(id),
      address: addresses.get(id) ?? '',
      state: state as StandbyMember['state'],
      lagMs: lag === '-1' ? null : Number(lag),
    }),
  );
}
