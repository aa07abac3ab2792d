/** What a history's objects hold, as MessagePack (docs/formats/history.md). The object store has checked their integrity. */
import { decode, encode } from '@msgpack/msgpack';
import { EnvelopeError } from '../../base/errors.ts';
import type { GroupId, Index, Term } from '../../log/entry.ts';
import type { TableEntry } from '../../lsm/manifest.ts';
import type { EntryRun } from '../../wire/backup/history_transfer.ts';

const VERSION = 1;

/** The last entry of a group that a chain has. */
export interface Position {
  readonly group: GroupId;
  readonly index: Index;
  readonly term: Term;
  /** Of the entry's payload. Null if the chain began after this entry. */
  readonly checksum: number | null;
}

export interface LogObject {
  /** The name of the object before. */
  readonly previous: string | null;
  /** See `ManifestState`. */
  readonly mark: number;
  /** Of all groups, after this object. */
  readonly positions: readonly Position[];
  /** A parent's split comes before the entries of its child. */
  readonly runs: readonly EntryRun[];
  /** The transactions that will empty buckets if they commit after this moment. Left out if there are none. */
  readonly prepared?: readonly (readonly [txn: string, buckets: readonly (string | null)[]])[];
}

export interface BaseFile {
  /** Relative to a backup's directory. */
  readonly path: string;
  readonly bytes: number;
  /** Names of objects, in order. */
  readonly pieces: readonly string[];
}

export interface BaseGroup {
  readonly group: GroupId;
  /** The member that had these tables. */
  readonly node: number;
  readonly index: Index;
  readonly tables: readonly TableEntry[];
}

export interface BaseObject {
  /** Empty for a stopped store, whose files are a whole backup. */
  readonly groups: readonly BaseGroup[];
  readonly files: readonly BaseFile[];
  /** True if its chain had a base before, so that the log before this one has been restorable. */
  readonly hasEarlier?: boolean;
}

export interface Drop {
  /** The same for every writer that saw it. */
  readonly id: string;
  /** Null: all buckets. */
  readonly bucket: string | null;
  /** The last moment that has no part of the drop. */
  readonly beforeMs: number;
  /** True if the drop was one of too many, so that it has no moment of its own. */
  readonly lacksWrites?: boolean;
}

export interface DropsObject {
  readonly drops: readonly Drop[];
}

/** Many deletions of keys: see `burst_finder.ts`. */
export interface Burst {
  /** A later report of the same burst has the same. */
  readonly id: string;
  readonly bucket: string;
  /** All its keys begin with these bytes. */
  readonly prefix: Uint8Array;
  /** Keys that did not exist count too. */
  readonly deletions: number;
  /** A moment without any of them, and one with all. */
  readonly beforeMs: number;
  readonly afterMs: number;
  /** The times of the first and the last. */
  readonly fromMs: number;
  readonly toMs: number;
  /** It had not ended when it was reported. */
  readonly isOpen: boolean;
}

/** Many writes, of new keys or old ones. It is reported once it has ended. */
export interface WriteBurst extends Omit<Burst, 'deletions' | 'isOpen'> {
  readonly writes: number;
}

export interface BurstsObject {
  readonly bursts: readonly Burst[];
  /** 2.0.0 has stored none. */
  readonly writeBursts?: readonly WriteBurst[];
}

/** See `known_nodes.ts`. */
export interface NodesObject {
  readonly history: string;
  readonly ancestors: readonly string[];
  /** Both are addresses. See `Cut`. */
  readonly members: readonly string[];
  readonly standbys: readonly string[];
}

export function encodeContent(
  content: LogObject | BaseObject | DropsObject | BurstsObject | NodesObject | Record<string, never>,
): Uint8Array {
  return encode({ version: VERSION, ...content });
}

/** @param address Names the object in an error. @throws EnvelopeError `FORMAT` */
export function decodeContent<Content>(bytes: Uint8Array, address: string): Content {
  const content = decode(bytes) as Content & { readonly version: number };
  if (content.version === VERSION) return content;
  throw new EnvelopeError('FORMAT', `${address} was written by a later version of envelopedb: use that one`);
}
