/** What a visitor can do to the cluster, as plain data. `link.ts` writes it into a link, and `cluster.ts` applies it. */

export const NODE_ACTIONS = ['kill', 'start', 'isolate', 'rejoin', 'tear', 'flip', 'freeze', 'thaw'] as const;
export const LINK_ACTIONS = ['cut', 'mend'] as const;
export const CLUSTER_ACTIONS = ['add', 'split'] as const;

export type Action =
  | { readonly kind: (typeof NODE_ACTIONS)[number]; readonly node: number }
  | { readonly kind: (typeof LINK_ACTIONS)[number]; readonly node: number; readonly peer: number }
  | { readonly kind: (typeof CLUSTER_ACTIONS)[number] }
  /** A command that the visitor types to a node. */
  | { readonly kind: 'type'; readonly node: number; readonly text: string };

/** `atUs`: virtual time in microseconds. */
export type TimedAction = Action & { readonly atUs: number };
