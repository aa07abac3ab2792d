/**
 * The limits of COPY and BITOP for bitmaps. They lie above those of other collections, since a chunk is much cheaper to copy or
 * combine than as many bytes of members. They decide what a log entry yields, so other limits need another form of the requests.
 */

import { BUILT_BITMAP_BYTES_MAX } from '../../kv/records/chunked_strings.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { TRANSACTION_VALUE_BYTES_MAX } from '../../kv/requests/request.ts';

export interface MayBeLong {
  /** Without this, as in entries of revision 20, a bitmap has `USUAL_LIMITS`. */
  readonly isLong?: boolean;
}

export interface BitmapLimits {
  /** The stored bytes of the result. One entry writes them, so every replica holds them in memory. */
  readonly builtBytesMax: number;
  /** A pass over chunks counts only one in so many bytes towards `MET_BYTES_MAX`. */
  readonly bytesPerMetByte: number;
}

/** The longest bitmap can be read once. */
export const USUAL_LIMITS: BitmapLimits = { builtBytesMax: TRANSACTION_VALUE_BYTES_MAX, bytesPerMetByte: 4 };
/** A billion dense bits can be built, and a hundred dense bitmaps of 300 million bits can be combined. */
export const LONG_LIMITS: BitmapLimits = { builtBytesMax: BUILT_BITMAP_BYTES_MAX, bytesPerMetByte: 16 };

export const MAY_BE_LONG = { isLong: field.optional(field.flag) };

export function limitsOf({ isLong }: MayBeLong): BitmapLimits {
  return isLong === true ? LONG_LIMITS : USUAL_LIMITS;
}
