/** The answer to a request, independent of any protocol. */

import { assert } from '../../base/assert.ts';
import { RETIRED_MESSAGE } from '../../base/retirement.ts';

export type Result =
  | { readonly type: 'ok' }
  /** The value is null if the key does not exist. The receiver owns the bytes. */
  | { readonly type: 'value'; readonly value: Uint8Array | null }
  | { readonly type: 'count'; readonly count: number }
  | { readonly type: 'integer'; readonly value: bigint }
  | { readonly type: 'word'; readonly word: string }
  | { readonly type: 'names'; readonly names: readonly string[] }
  | { readonly type: 'list'; readonly items: readonly Result[] }
  /** Names and values, alternating. */
  | { readonly type: 'map'; readonly items: readonly Result[] }
  /** RESP2 has another notation for the value of a sample. */
  | { readonly type: 'double'; readonly value: number; readonly isSample?: boolean | undefined }
  | { readonly type: 'flag'; readonly value: boolean }
  /** A null array, as opposed to an empty one. */
  | { readonly type: 'nothing' }
  | {
      readonly type: 'transaction';
      readonly branch: 'success' | 'failure';
      readonly results: readonly Result[];
    }
  | PiecesResult
  /** The script chooses the error code at the start of the message. */
  | { readonly type: 'script-error'; readonly message: string; readonly denial?: Denial }
  | { readonly type: 'error'; readonly code: ErrorCode; readonly message: string; readonly reason?: Reason };

/**
 * What the header of a list says. `length` counts its items as RESP2 shows them. The form `bytes` is one string of that length, whose
 * parts come as items. Such a string may also be in a list: a `pieces` item without sources then comes before its parts.
 */
export interface ListShape {
  readonly form: 'array' | 'map' | 'set' | 'pairs' | 'bytes';
  readonly length: number;
}

/** An open answer on some node. */
export interface PieceSource {
  readonly node: number;
  readonly id: number;
}

/**
 * A list whose items are fetched in pieces (`long_answer.ts`). Only a request with `inPieces` gets it. If several shards contribute, each
 * source is sorted, and so are `items`, which came whole.
 */
export interface PiecesResult extends ListShape {
  readonly type: 'pieces';
  readonly sources: readonly PieceSource[];
  readonly items: readonly Result[];
}

/**
 * - `invalid`: the request can never succeed as it is (no such field, not JSON);
 * - `aborted`: a command of a transaction failed, so none took effect;
 * - `unavailable`: not executed, and safe to retry (no leader);
 * - `overloaded`: not executed, because too many requests are waiting;
 * - `unknown`: the write may take effect now, later or never;
 * - `corruption`: bytes on a disk are damaged; the message names file and offset;
 * - `internal`: a defect or a failed disk.
 */
export type ErrorCode =
  'invalid' | 'aborted' | 'unavailable' | 'overloaded' | 'unknown' | 'corruption' | 'internal';

/** The command, key, bucket or channel that the access rules deny to a user. */
export interface Denial {
  readonly reason: 'command' | 'key' | 'bucket' | 'channel';
  readonly object: string;
}

/**
 * The failures that code must tell apart from others with the same error code. Never reword these messages: an encoded
 * result holds only code and message, so the message identifies the reason to other nodes and in stored sessions.
 */
export const FAILURES = {
  'wrong-type': ['invalid', 'WRONGTYPE Operation against a key holding the wrong kind of value'],
  'leader-refetching': [
    'unavailable',
    'the leader waits for damaged entries of its log, which it fetches from other nodes: see INFO',
  ],
  'leader-rebuilding': [
    'unavailable',
    'the leader can apply nothing, since what it holds is being rebuilt from another node: see INFO',
  ],
  'leader-out-of-space': [
    'unavailable',
    'the disk of the leader has no space: see INFO, and make space; it goes on by itself then',
  ],
  'node-rebuilding': ['unavailable', 'what this node holds is being rebuilt from another node'],
  'node-diverged': [
    'unavailable',
    'what this node holds differs from what a majority of the nodes holds, and is being rebuilt from one of them',
  ],
  'wrong-shard': ['unavailable', 'the key has moved to another shard'],
  locked: [
    'unavailable',
    'a transaction over several shards holds the key, or its shard is splitting or has a new leader',
  ],
  'leaves-shard': ['invalid', 'the script needs keys of another shard'],
  'session-unproven': ['unavailable', 'the shard needs a later proof that the session is open'],
  'index-behind': [
    'unavailable',
    'the search index is still reading existing keys, or removing many expired ones: see FT.INFO',
  ],
  'locks-late': ['unavailable', 'a transaction over several shards could not get its locks in time'],
} as const satisfies Record<string, readonly [ErrorCode, string]>;

/** The same for `invalid` failures whose messages have figures in them. Each message must match its pattern. */
const REFUSALS = {
  'feed-expired': /^changes after .* are not kept any more/,
  'write-given-up': /^write \d+ was given up/,
  'session-not-open': /^session \d+ is not open/,
  'number-too-old': /^number \d+ of session \d+ is too old/,
  'answer-too-long': /^the answer is longer than \d+ bytes \(max answer bytes\)$/,
  'string-too-long': /^value is \d+ bytes, the limit is \d+: read it in parts with GETRANGE/,
  retired: RETIRED_MESSAGE,
} as const;

export type FixedReason = keyof typeof FAILURES;
type RefusalReason = keyof typeof REFUSALS;
export type Reason = FixedReason | RefusalReason;

const BY_MESSAGE = new Map<string, FixedReason>(
  (Object.keys(FAILURES) as FixedReason[]).map((reason) => [FAILURES[reason][1], reason]),
);

export function failure(reason: FixedReason): Result {
  const [code, message] = FAILURES[reason];
  return { type: 'error', code, message, reason };
}

export function refusalResult(reason: RefusalReason, message: string): Result {
  assert(REFUSALS[reason].test(message), 'other nodes can tell the reason from the message', { reason });
  return { type: 'error', code: 'invalid', message, reason };
}

/** Restores the reason of an error that was encoded. */
export function decodedError(code: ErrorCode, message: string): Result {
  const fixed = BY_MESSAGE.get(message);
  if (fixed !== undefined && FAILURES[fixed][0] === code) return failure(fixed);
  const reasons = code === 'invalid' ? (Object.keys(REFUSALS) as RefusalReason[]) : [];
  const reason = reasons.find((one) => REFUSALS[one].test(message));
  return reason === undefined ? errorResult(code, message) : { type: 'error', code, message, reason };
}

export function hasReason(result: Result | null | undefined, reason: Reason): boolean {
  return result?.type === 'error' && result.reason === reason;
}

export function errorResult(code: ErrorCode, message: string): Result {
  return { type: 'error', code, message };
}
