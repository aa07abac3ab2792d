/** The answer to a request, independent of any protocol. */

export type Result =
  | { readonly type: 'ok' }
  /** `null`: no such key. The bytes are the receiver's. */
  | { readonly type: 'value'; readonly value: Uint8Array | null }
  | { readonly type: 'count'; readonly count: number }
  | { readonly type: 'integer'; readonly value: bigint }
  | { readonly type: 'word'; readonly word: string }
  | { readonly type: 'names'; readonly names: readonly string[] }
  | { readonly type: 'list'; readonly items: readonly Result[] }
  /** Names and values by turns. */
  | { readonly type: 'map'; readonly items: readonly Result[] }
  | { readonly type: 'double'; readonly value: number }
  | { readonly type: 'flag'; readonly value: boolean }
  /** In place of a list. */
  | { readonly type: 'nothing' }
  | {
      readonly type: 'transaction';
      readonly branch: 'success' | 'failure';
      readonly results: readonly Result[];
    }
  /** The message begins with a code of the script's choice. */
  | { readonly type: 'script-error'; readonly message: string }
  | { readonly type: 'error'; readonly code: ErrorCode; readonly message: string };

/**
 * - `invalid`: the request can never succeed as it is (no such field, not JSON);
 * - `aborted`: a command of a transaction failed, and none was carried out;
 * - `unavailable`: not executed, and it is safe to try again (no leader);
 * - `overloaded`: not executed, too much is waiting already;
 * - `unknown`: a write whose outcome cannot be told: it may take effect, now or later, or never;
 * - `corruption`: bytes on a disk are damaged; the message names file and offset;
 * - `internal`: a defect or a failed disk.
 */
export type ErrorCode =
  | 'invalid'
  | 'aborted'
  | 'unavailable'
  | 'overloaded'
  | 'unknown'
  | 'corruption'
  | 'internal';

export function errorResult(code: ErrorCode, message: string): Result {
  return { type: 'error', code, message };
}
