/**
 * The messages between the node of a blocked client (`tickets.ts`) and the leaders of its keys (`waiting_lines.ts`). The bus keeps
 * their order with the node's forwarded batches.
 */

import { isPoint } from '../../../kv/operations/operation.ts';
import { nested } from '../../../kv/operations/request_codec.ts';
import { decodeNumber } from '../../../kv/requests/field_codecs.ts';
import type { Point } from '../../../kv/requests/request.ts';
import type { GroupId } from '../../../log/entry.ts';
import { messageTypes } from '../../peers/node_messages.ts';

export const LineMessageType = messageTypes({ LineJoin: 70, LineCall: 71, LineComing: 72, LineLeave: 73 });

/** A ticket names one blocking command among those of its node. */
export type LineMessage = { readonly group: GroupId; readonly ticket: number } & (
  | {
      /** The client sleeps, and has waited for `ageMs`. Sent after each empty attempt, and once a second. */
      readonly type: 'join';
      readonly ageMs: number;
      readonly request: Point;
    }
  /** `call`: the leader has an element for the client. `coming`: its attempt follows. `leave`: its wait has ended. */
  | { readonly type: 'call' | 'coming' | 'leave' }
);

/** In the order of their numbers. */
const TYPES = ['join', 'call', 'coming', 'leave'] as const;
const requestField = nested(isPoint, 'a line of blocked clients');

export function encodeLineMessage(message: LineMessage): unknown[] {
  const head = [LineMessageType.LineJoin + TYPES.indexOf(message.type), message.group, message.ticket];
  return message.type === 'join' ? [...head, message.ageMs, requestField.encode(message.request)] : head;
}

/** @throws EnvelopeError `FORMAT` */
export function decodeLineMessage(fields: readonly unknown[]): LineMessage {
  const type = TYPES[Number(fields[0]) - LineMessageType.LineJoin];
  const [group, ticket] = [decodeNumber(fields[1]), decodeNumber(fields[2])];
  if (type !== 'join') return { type, group, ticket };
  // The request is kept, and must not be a view of the frame.
  const request = requestField.decode(copyBytes(fields[4]));
  return { type, group, ticket, ageMs: decodeNumber(fields[3]), request };
}

function copyBytes(raw: unknown): unknown {
  if (raw instanceof Uint8Array) return new Uint8Array(raw);
  return Array.isArray(raw) ? raw.map(copyBytes) : raw;
}
