/**
 * The bytes that one shard sends for an export: frames as in `export_frames.ts`, whose content is an array.
 *
 *     stream   ["visible", patterns or nil] | links | ["keys"] | keys | ["end"]
 *     links    for each bucket: ["bucket", name] | ["links", key, record]...
 *     keys     for each bucket: ["bucket", name] | key...
 *     key      ["string", key, value, expiry or nil, is a document], or: ["key", key] | (["records", records] or ["warning", text])...
 *
 * Databases come in the order of their numbers, and keys in that of their bytes. `["failure", text]` ends a stream early.
 */

import { commonPrefixLength } from '../codec/bytes.ts';
import { Visibility } from '../kv/reads/visibility.ts';
import type { PackedRecord } from './export_frames.ts';

export type StreamFrame =
  | readonly ['visible', patterns: readonly Uint8Array[] | null]
  | readonly ['bucket', name: string]
  | readonly ['links', key: Uint8Array, record: PackedRecord]
  | readonly ['keys']
  | readonly ['string', key: Uint8Array, value: Uint8Array, expiresAtMs: number | null, isDocument: boolean]
  | readonly ['key', key: Uint8Array]
  | readonly ['records', records: readonly PackedRecord[]]
  | readonly ['warning', text: string]
  | readonly ['failure', text: string]
  | readonly ['end'];

/** Tells whether an export would have a key, if that existed. @param patterns Those of the stream's first frame. */
export function coverageOf(
  prefix: Uint8Array,
  patterns: readonly Uint8Array[] | null,
): (key: Uint8Array) => boolean {
  const visibility = new Visibility(patterns ?? undefined);
  return (key) => commonPrefixLength(prefix, key) === prefix.length && visibility.shows(key);
}

/** A node's error once it cannot go on with an export. */
export const EXPORT_LOST =
  'the state that the export reads is gone: a node has stopped, a replica has moved, memory was short, the rights have changed, or nothing was read for 5 minutes';
