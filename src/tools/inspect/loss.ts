/** Describes data that a repair could not recover, and the keys affected. */
import { compareBytes } from '../../codec/bytes.ts';

/** An inclusive range of store keys. Null means unbounded. */
export interface KeySpan {
  readonly from: Uint8Array | null;
  readonly to: Uint8Array | null;
}

export interface Loss {
  readonly path: string;
  /** Byte offset of the damaged structure. */
  readonly offset: number;
  readonly what: string;
  /** The consequence, in words for the operator. */
  readonly effect: string;
  /** Keys whose values may have changed. Null if nothing was lost. */
  readonly keys: KeySpan | null;
}

export const ANY_KEY: KeySpan = { from: null, to: null };

export function covers({ keys }: Loss, key: Uint8Array): boolean {
  return keys !== null && compareBytes(keys.from ?? key, key) <= 0 && compareBytes(keys.to ?? key, key) >= 0;
}
