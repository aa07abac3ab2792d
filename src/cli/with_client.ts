/** A connection for the few commands of one step of a tool. */

import type { Address } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import { Client } from '../client/client.ts';
import { messageOf } from '../client/error_reason.ts';
import type { ClientReply } from '../client/reply_reader.ts';
import type { AccessOptions } from '../client/seams.ts';
import { textOf } from '../display/replies.ts';

/** @param limitMs Then the commands fail, because a frozen node accepts the connection and never answers. */
export async function withClient<Result>(
  address: Address,
  access: AccessOptions | undefined,
  limitMs: number,
  use: (client: Client) => Promise<Result>,
): Promise<Result> {
  using client = await Client.connect(address, access);
  using _timer = setTimeout(() => client.close(), limitMs);
  return await use(client);
}

/** @throws EnvelopeError `REPLY` for an error reply. */
export function acceptedText(reply: ClientReply): string {
  if (reply.type === 'error') throw new EnvelopeError('REPLY', messageOf(reply.text));
  return textOf(reply);
}
