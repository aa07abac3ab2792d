/** Converts the reply to a generic command into plain JavaScript values. */
import type { Encoding } from '../../codec/encoding.ts';
import type { Value } from '../../wire/envelopedb_pb.ts';
import { type DriverError, errorOf, failureOf } from './driver_error.ts';

/** Stored bytes are a `Data`, a status is a string, an integer is a bigint, and an error inside a list is a `DriverError`. */
export type Reply<Data = string> =
  | Data
  | string
  | bigint
  | number
  | boolean
  | null
  | DriverError
  | Reply<Data>[]
  | Map<Reply<Data>, Reply<Data>>;

export function replyOf<Data>({ kind }: Value, data: Encoding<Data>): Reply<Data> {
  switch (kind.case) {
    case undefined:
      return null;
    case 'data':
      return data.decode(kind.value);
    case 'error':
      return errorOf(failureOf(kind.value));
    case 'list':
      return kind.value.items.map((item) => replyOf(item, data));
    case 'map': {
      const items = kind.value.items.map((item) => replyOf(item, data));
      const map = new Map<Reply<Data>, Reply<Data>>();
      for (let at = 0; at + 1 < items.length; at += 2) map.set(items[at], items[at + 1]);
      return map;
    }
    default:
      return kind.value;
  }
}
