/** Unpacks replies whose type is known. Each function throws `ClientError` for any other type. */
import { ClientError } from '../../client/client_error.ts';
import type { ClientReply } from '../../client/reply_reader.ts';

/** A null array has no items. */
export function itemsOf(reply: ClientReply): readonly ClientReply[] {
  if (reply.type !== 'array') throw unexpected(reply);
  return reply.items ?? [];
}

export function integerOf(reply: ClientReply): number {
  if (reply.type !== 'integer') throw unexpected(reply);
  return reply.value;
}

export function bulkOf(reply: ClientReply): Buffer | null {
  if (reply.type !== 'bulk') throw unexpected(reply);
  const { value } = reply;
  return value && Buffer.from(value.buffer, value.byteOffset, value.length);
}

function unexpected(reply: ClientReply): ClientError {
  return new ClientError('REPLY', `the node sent an unexpected ${reply.type} reply`);
}
