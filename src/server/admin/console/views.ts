/** What the console's page asks and is answered, as JSON. The page is in `web/`. */

import type { SketchPage } from '../../../display/sketch_page.ts';

export interface Problem {
  readonly severity: 'bad' | 'warn';
  readonly text: string;
  /** The place in the manual: `troubleshooting.md#shards`. */
  readonly link: string;
}

export interface NodeView {
  readonly id: number;
  readonly address: string;
  readonly membership: 'voter' | 'learner' | 'standby';
  /** `silent`: it is connected but does not answer the console. */
  readonly state: 'up' | 'silent' | 'down';
  /** As last heard, or null. */
  readonly version: string | null;
  readonly peerRevision: number | null;
  /** Those of /status, and a few more. Empty unless the node is `up`. Another node of a standby has only `standby_state` and `standby_lag_ms`. */
  readonly fields: Readonly<Record<string, string | number | undefined>>;
}

export interface ShardView {
  readonly first: number;
  readonly end: number;
  readonly leader: number | null;
  readonly voters: readonly number[];
  readonly learners: readonly number[];
  readonly bytes: number;
  readonly state: string;
}

export interface Overview {
  /** The node that serves the page. */
  readonly self: number;
  readonly leader: number | null;
  /** Null unless the nodes are a standby. `keys` is null until they are counted, and if the user may not see all. */
  readonly standby: { readonly source: string; readonly keys: number | null } | null;
  /** The addresses of the cluster that has taken over from this one, or null. */
  readonly successor: string | null;
  readonly commonPeerRevision: number;
  /** The field of INFO: `complete`, `incomplete` or `unknown`. */
  readonly upgrade: string;
  readonly nodes: readonly NodeView[];
  /** Empty before the first split, and null if the user may not list them. */
  readonly shards: readonly ShardView[] | null;
  /** Splits, moves and backups in progress, as sentences. */
  readonly work: readonly string[];
  readonly problems: readonly Problem[];
}

/** What needs a right of its own. */
export type Subject = 'status' | 'keys' | 'bucketNames' | 'otherBuckets' | 'indexes' | keyof NodeLists;

export interface Identity {
  readonly user: string;
  readonly node: number;
  readonly isStandby: boolean;
  readonly maySee: readonly Subject[];
  /** If not, an empty list does not mean that there is nothing. */
  readonly seesAllKeys: boolean;
  readonly showsData: boolean;
}

export const FIGURES = [
  'requests',
  'p99Ms',
  'syncMs',
  'errors',
  'cores',
  'memoryBytes',
  'freeBytes',
  'clients',
] as const;
export type Figure = (typeof FIGURES)[number];

export interface Election {
  readonly atMs: number;
  readonly text: string;
}

export interface Plots {
  readonly timesMs: readonly number[];
  /** A value for each time, or null where the node gave none. */
  readonly nodes: readonly { readonly id: number; readonly figures: Record<Figure, (number | null)[]> }[];
  readonly elections: readonly Election[];
  /** For each time, the operations a second in equal ranges of slots. Null if the user may not see them. */
  readonly heat: readonly (readonly number[])[] | null;
}

/** `id` has one character for each byte of the key. `name` is escaped, and may be cut. */
export interface KeyName {
  readonly id: string;
  readonly name: string;
}

export interface NodeLists {
  hot: { bucket: string; key: KeyName; slot: number; reads: number; writes: number };
  big: { bucket: string; key: KeyName; type: string; bytes: number };
  slow: { node: number; atMs: number; tookMs: number; command: string; client: string };
  clients: { node: number; fields: Readonly<Record<string, string>> };
}

export interface Gathered<Row> {
  readonly rows: readonly Row[];
  /** Why rows may be missing: a node has contributed nothing, or a search still runs. */
  readonly gaps: readonly string[];
}

export interface KeyList {
  /** The folders that lead to the prefix. */
  readonly trail: readonly KeyName[];
  readonly entries: readonly (KeyName & { readonly isFolder: boolean })[];
  readonly next: string | null;
}

/** The start of a long member. The call for its page returns the rest, if it also gets `member`. */
export interface CutCell {
  readonly text: string;
  readonly bytes: number;
  readonly member: string;
}

export interface Table {
  readonly titles: readonly string[];
  readonly rows: readonly (readonly (string | CutCell)[])[];
}

export interface ValuePage extends Pick<SketchPage, 'fullness' | 'plot'> {
  readonly name: string;
  /** The answer of TYPE. */
  readonly type: string;
  readonly summary: string;
  /** Negative if the key does not expire. */
  readonly ttlMs: number;
  readonly content: Table | string;
  /** The INFO of a top-k list, whose content is its items. */
  readonly info?: Table;
  /** A stream's consumer groups. */
  readonly groups?: Table;
  /** The position of the next page, or null after the last. */
  readonly next: string | null;
}

export interface IndexSummary {
  readonly bucket: string;
  /** The index's name. `name` is escaped, and may be cut. */
  readonly id: string;
  readonly name: string;
  readonly documents: number;
  readonly skipped: number;
  readonly isBuilding: boolean;
  readonly scannedKeys: number;
  readonly pendingVectors: number;
}

export interface IndexList {
  readonly indexes: readonly IndexSummary[];
  readonly next: string | null;
}

export interface IndexPage extends IndexSummary {
  /** `HASH` or `JSON`. */
  readonly on: string;
  readonly prefixes: readonly string[];
  readonly filter: string;
  readonly aliases: readonly string[];
  readonly fields: readonly Readonly<Record<'id' | 'name' | 'path' | 'type' | 'options', string>>[];
  /** The first few. */
  readonly skippedKeys: readonly { readonly key: KeyName; readonly why: string }[];
}

export type HitPage =
  | { readonly error: string }
  | {
      readonly total: number;
      readonly hits: readonly {
        readonly key: KeyName;
        readonly score: number;
        readonly lines: readonly string[];
      }[];
      readonly next: string | null;
    };

export interface PromptAnswer {
  readonly replies: readonly { readonly text: string; readonly isError: boolean }[];
  /** The bucket after the commands. */
  readonly bucket: string;
}
