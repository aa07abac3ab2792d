/**
 * The cursor of SCAN. It is the key to continue at, as a decimal number, because Redis clients expect a number: the byte 01 and
 * the key's bytes, read as one big integer. So a scan keeps no state on the server, and can continue at any node or after a restart.
 *
 * Redis clients also assume that the number fits a double. So in RESP a node remembers a long key, and returns a short number for it.
 */

const CURSOR_MARK = '01';
/** Keys up to this length make cursors below 2^53. */
export const RESP_KEY_BYTES = 6;
/** Keys up to this length make cursors of at most 14 digits, which is as many as Lua prints. */
export const SCRIPT_KEY_BYTES = 5;
/** Cursors from 2^52 to 2^53 are handles for long keys that a node remembers. No directly encoded key is in that range. */
export const REMEMBERED_CURSORS = 2n ** 52n;
/** The lowest cursor for a key remembered in a script. These cursors have 14 digits. */
export const SCRIPT_CURSORS = 2n ** 45n;
/** Decimal digits that a byte takes, rounded up. */
const DIGITS_PER_BYTE = 2.5;
const EMPTY: Uint8Array = new Uint8Array(0);

/** The rows that follow a page of FT.AGGREGATE. A node holds them while they are read at least every `idleMs`. */
export interface FurtherRows {
  readonly blocks: readonly Uint8Array[];
  readonly idleMs: number;
}

/** A cursor that a client continues. */
export interface OpenCursor {
  /** What the node has remembered. */
  readonly bytes: Uint8Array;
  /** The block of held rows at which it stands, or one so many after that. Undefined if this node does not hold it. */
  block(ahead: number): Uint8Array | undefined;
  /** Returns a new cursor, which stands so many blocks further. */
  next(bytes: Uint8Array, ahead: number): bigint;
  /** All nodes free the held rows. */
  dropRows(): void;
  /** They also forget the cursor. */
  delete(): void;
}

export function unknownCursor(cursor: bigint): string {
  return `cursor ${cursor} is not known here: begin the scan again`;
}

/**
 * Formats the SCAN cursor for the next key. As in Redis, `0` means both the start and the end of a scan.
 * @param remember Stores a key longer than `keyBytesMax` and returns a short cursor. If null, cursors may have any length.
 */
export function formatCursor(
  next: Uint8Array | null,
  remember: ((key: Uint8Array) => bigint) | null,
  keyBytesMax = RESP_KEY_BYTES,
): string {
  if (next === null) return '0';
  if (remember !== null && next.length > keyBytesMax) return remember(next).toString();
  return BigInt(`0x${CURSOR_MARK}${next.toHex()}`).toString();
}

/** Whether a node may remember a key under this number. */
export function isShortCursor(number: bigint): boolean {
  return number / REMEMBERED_CURSORS === 1n || number / SCRIPT_CURSORS === 1n;
}

/** Returns the number if the word could be a short cursor, which has 14 or 16 digits. */
export function shortCursorIn(word: Uint8Array): bigint | null {
  const number = word.length === 14 || word.length === 16 ? decimalIn(word) : null;
  return number !== null && isShortCursor(number) ? number : null;
}

function decimalIn(text: Uint8Array): bigint | null {
  let digits = '';
  for (const byte of text) {
    if (byte < 0x30 || byte > 0x39) return null;
    digits += String.fromCharCode(byte);
  }
  return BigInt(digits);
}

/** Returns the key, or the number under which a node remembers it. Null: the text is no cursor. */
export function parseCursor(
  text: Uint8Array,
  context: { readonly keyBytes: number },
): Uint8Array | bigint | null {
  const digitsMax = (context.keyBytes + 1) * DIGITS_PER_BYTE;
  if (text.length === 0 || text.length > digitsMax) return null;
  const number = decimalIn(text);
  if (number === null) return null;
  if (number === 0n && text.length === 1) return EMPTY;
  if (isShortCursor(number)) return number;
  const hex = number.toString(16);
  if (hex.length % 2 === 0 || hex[0] !== '1') return null;
  return Uint8Array.fromHex(hex.slice(1));
}
