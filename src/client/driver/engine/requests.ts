/** The requests that callers send through the engine, and the response that answers each. */

import type { Response } from '../../../wire/envelopedb_pb.ts';
import type { RequestInit } from '../../../wire/messages.ts';
import type { CommandParts } from '../../command_connection.ts';
import type { ClientReply } from '../../reply_reader.ts';

export const UINT32_MAX = 2 ** 32 - 1;

export const ANSWERS = {
  operation: 'result',
  awaitChange: 'result',
  openSession: 'result',
  closeSession: 'result',
  transaction: 'transaction',
  getMany: 'page',
  scan: 'page',
  feed: 'changes',
  vectorSearch: 'hits',
  command: 'reply',
  relay: 'relayed',
  listen: 'published',
  subscribe: 'messages',
  /** A write in the words of RESP, for `session_channel.ts`. */
  resp: 'respReply',
} as const;

export type Kind = keyof typeof ANSWERS;
type AnyBody = Extract<RequestInit['body'], { case: Kind }> | { case: 'resp'; value: CommandParts };
export type AnswerBody = Response['body'] | { case: 'respReply'; value: ClientReply };
export type SentRequest = Pick<RequestInit, 'timeoutMs' | 'once' | 'consistency'> & {
  id: number;
  body: AnyBody;
};
type Answers = { [K in Kind]: Extract<AnswerBody, { case: (typeof ANSWERS)[K] }>['value'] };

export type Body<K extends Kind> = AnyBody & { readonly case: K };
export type Answer<K extends Kind> = Answers[K];
export type Fields<K extends Kind> = Extract<AnyBody, { case: K }>['value'];
export type OperationInit = Fields<'operation'>;
export type GuardInit = NonNullable<Fields<'transaction'>['guards']>[number];
export type ConsistencyInit = RequestInit['consistency'];

/** The key that decides where the request goes, or null. */
export function keyOf(body: AnyBody): Uint8Array | null {
  switch (body.case) {
    case 'operation':
    case 'awaitChange':
      return body.value.key ?? null;
    case 'transaction':
      return (body.value.guards?.[0] ?? body.value.success?.[0])?.key ?? null;
    case 'getMany':
      return body.value.keys?.[0] ?? null;
    case 'vectorSearch':
      return body.value.source?.case === 'key' ? body.value.source.value : null;
    case 'command':
      return body.value.words?.[1] ?? null;
    default:
      return null;
  }
}

export function canWrite(body: AnyBody): boolean {
  if (body.case !== 'operation')
    return (
      body.case === 'transaction' || body.case === 'command' || body.case === 'relay' || body.case === 'resp'
    );
  const kind = body.value.kind?.case;
  return (
    kind !== 'get' && kind !== 'exists' && kind !== 'timeToLive' && kind !== 'jsonGet' && kind !== 'revision'
  );
}

export function isStream(body: AnyBody): boolean {
  return body.case === 'scan' || body.case === 'feed' || body.case === 'listen' || body.case === 'subscribe';
}
