/**
 * Requests as plain arrays for MessagePack: `[tag, ...fields]`. Nodes forward requests in this form, and the log holds all writes
 * but SET, DEL and batches in it. The request's operation lists the fields.
 */

import type { Codec } from '../requests/field_codecs.ts';
import { decodeBytes, decodeFields, decodeList, encodeFields, malformed } from '../requests/field_codecs.ts';
import type { Request } from '../requests/request.ts';
import { checkEdits } from '../requests/write_batch.ts';
import { findTag, formOf, type InAnyForm, OLD_FORM } from './operation.ts';

export function encodeRequest(request: Request): unknown[] {
  const { tag, fields } = formOf(request);
  return encodeFields(request, fields, tag);
}

/** @throws EnvelopeError `FORMAT` when the array is not a request. */
export function decodeRequest(raw: readonly unknown[]): Request {
  const array = decodeList(raw);
  const found = findTag(array[0]);
  if (found === undefined) throw malformed(`unknown request ${String(array[0]).slice(0, 64)}`);
  const request = decodeFields(found.operation.type, found.operation.fields, array) as InAnyForm;
  const oldForm = found.oldForm?.(request) ?? null;
  if (oldForm !== null) request[OLD_FORM] = oldForm;
  return request;
}

/** The codec of a request inside another request. */
export function nested<T extends Request>(
  isAllowed: (value: Request) => value is T,
  place: string,
): Codec<T> {
  return {
    encode: encodeRequest,
    decode: (raw) => {
      const decoded = decodeRequest(decodeList(raw));
      if (!isAllowed(decoded)) throw malformed(`'${decoded.type}' in ${place}`);
      return decoded;
    },
  };
}

export const editsField: Codec<Uint8Array> = {
  encode: (edits) => edits,
  decode: (raw) => {
    const edits = decodeBytes(raw);
    checkEdits(edits);
    return edits;
  },
};
