/**
 * How a kind exports and imports its values. An export is a generator: it yields the commands that it needs answered and the
 * records that it has made, and `tools/exchange` does the I/O. Strings are the default form of a record and need none of this.
 */

import { EnvelopeError } from '../base/errors.ts';

export type Words = readonly (string | Uint8Array)[];

/** A RESP2 reply, as a client reads it. */
export type ReadReply =
  | { readonly type: 'simple' | 'error'; readonly text: string }
  | { readonly type: 'integer'; readonly value: number }
  | { readonly type: 'big-integer'; readonly value: bigint }
  | { readonly type: 'bulk'; readonly value: Uint8Array | null }
  | { readonly type: 'array'; readonly items: readonly ReadReply[] | null };

/** One part of a value in both formats. A large value has many records, so that it streams. */
export interface ExportRecord {
  /** The command that restores the part. */
  readonly words: Words;
  /** What a file of Redis commands holds instead, if Redis lacks that command. */
  readonly redisWords?: Words;
  /** The fields of its JSON object, without the key. */
  readonly fields: Readonly<
    Record<string, Uint8Array | readonly Uint8Array[] | Float32Array | string | number>
  >;
  /** What a comparison of two servers checks, if not `words`. It ignores the order of a key's records. */
  readonly compared?: Words;
}

/**
 * `ask` and `send` both run commands and resume the generator with the replies. An error reply is thrown into the generator after
 * `ask`, but is passed to it after `send`.
 */
export type ExportStep =
  | { readonly ask: readonly Words[] }
  | { readonly send: readonly Words[] }
  | {
      readonly records: readonly ExportRecord[];
      /** Parts that no command restores, but that a payload of DUMP can hold. */
      readonly onlyInPayload?: readonly ExportRecord[];
    }
  | { readonly warning: string };
export type Exporting<T = void> = Generator<ExportStep, T, readonly ReadReply[]>;

/** A JSON object of an import. Each method throws an error that names the line. */
export interface ImportedObject {
  /** The JSON text of each field, by name. */
  readonly fields: ReadonlyMap<string, string>;
  /** The field `name`, or `name_base64`. */
  bytes(name: string): Uint8Array;
  /** Like `bytes`, for a field that is an array of strings. */
  list(name: string): Uint8Array[];
  expiresAtMs(): number | null;
  refuse(why: string): never;
}

/** The fields of a key's links at the instant of the export. Null if it had none, and `outside` if the export does not cover it. */
export type LinksOf = (key: Uint8Array) => ExportRecord['fields'] | null | 'outside';

export interface KindExchange {
  /** The JSON field that marks the kind's records. */
  readonly marker: string;
  /** The first `ask` must be answered WRONGTYPE if the key is of another kind. */
  exportKey(key: Uint8Array): Exporting;
  /** For a kind whose keys name each other. Inside a node an exporter can read only its key, since others may be in other shards. */
  readonly links?: {
    /** Makes one record if the key names others. An export begins with those of all its keys. */
    read(key: Uint8Array): Exporting;
    /** The tool runs this for each page of such a key, to add what depends on the others. Null if the page needs nothing. */
    complete(
      key: Uint8Array,
      page: readonly ExportRecord[],
      linksOf: LinksOf,
    ): Exporting<ExportRecord[]> | null;
  };
  importCommand(object: ImportedObject): Words;
  /** For a kind that has an EVAL as `redisWords`, which an import refuses: the command that it stands for. Null for another script. */
  readonly ownWords?: (words: readonly Uint8Array[]) => Words | null;
}

/** Data of a bucket that belongs to no key, such as an index. Its records follow those of the keys, and are imported one by one. */
export interface DefinitionExchange {
  /** The JSON field that marks the records. */
  readonly marker: string;
  /** Exports the definitions that concern keys with the prefix. Their commands act on the connection's bucket. */
  exportAll(bucket: string, prefix: Uint8Array): Exporting;
  importCommand(object: ImportedObject): Words;
  /** Whether the words of a Redis command make such a definition. */
  isCommand(words: readonly Uint8Array[]): boolean;
  namesBucket(words: readonly Uint8Array[]): boolean;
  /** Whether the import goes on after the node has refused the command. */
  isHarmless(refusal: string, words: readonly Uint8Array[], bucket: string): Exporting<boolean>;
  /** The warning of an RDB export, for the words of an exported record. */
  notInRdb(words: Words): string;
}

export const EXPIRY_FIELD = 'expires_at_ms';

/** A null array has no items. */
export function itemsOf(reply: ReadReply): readonly ReadReply[] {
  if (reply.type !== 'array') throw unexpected(reply);
  return reply.items ?? [];
}

export function integerOf(reply: ReadReply): number {
  if (reply.type !== 'integer') throw unexpected(reply);
  return reply.value;
}

export function bulkBytesOf(reply: ReadReply): Uint8Array | null {
  if (reply.type !== 'bulk') throw unexpected(reply);
  return reply.value;
}

function unexpected(reply: ReadReply): EnvelopeError {
  return new EnvelopeError('REPLY', `the node sent an unexpected ${reply.type} reply`);
}

/** Redis' commands refuse a later deadline for a field. It is in the year 4199. */
export const REDIS_FIELD_DEADLINE_MS_MAX = 2 ** 46 - 1;
