/** SUBSCRIBE and MONITOR at the prompt. They get a connection of their own, so the session's state outlives them. */
import { PassThrough } from 'node:stream';
import { type Address, formatAddress } from '../../../base/address.ts';
import { ClientError } from '../../../client/client_error.ts';
import { type CommandParts, encodeCommand } from '../../../client/command_connection.ts';
import { type ClientReply, ReplyReader } from '../../../client/reply_reader.ts';
import { type AccessOptions, seamsFor } from '../../../client/seams.ts';

export interface Listening {
  readonly address: Address;
  readonly transport: AccessOptions;
  /** The arguments of AUTH; empty for none. */
  readonly login: CommandParts;
  readonly command: CommandParts;
  readonly signal: AbortSignal;
}

const ANSWER_MS = 15_000;

/**
 * Yields all that the node sends after the command, until an error reply or the signal. While the caller is slow, the connection
 * is not read, so the node's limit bounds the backlog.
 * @throws ClientError if the connection ends. It is not made anew, because that would hide a gap.
 */
export async function* listen({
  address,
  transport,
  login,
  command,
  signal,
}: Listening): AsyncGenerator<ClientReply> {
  const { network, clock } = seamsFor(transport);
  const chunks = new PassThrough();
  let why = 'the node has ended the connection';
  const end = (reason = why): void => {
    if (chunks.writableEnded) return;
    why = reason;
    chunks.end();
  };
  const connection = network.connect(address, {
    onOpen: () => connection.write(encodeCommand(login.length > 0 ? ['AUTH', ...login] : command)),
    onData: (bytes) => {
      if (!chunks.writableEnded && !chunks.write(bytes)) connection.pause();
    },
    onEnd: () => end(),
    onClose: (error) => end(error?.message),
  });
  const timer = clock.after(ANSWER_MS, () => end(`${formatAddress(address)}: no answer`));
  chunks.on('drain', () => connection.resume());
  signal.addEventListener('abort', () => end());
  const reader = new ReplyReader();
  let state = login.length > 0 ? 'logging-in' : 'asking';
  try {
    for await (const chunk of chunks) {
      reader.push(chunk);
      for (let reply = reader.next(); reply !== null && !signal.aborted; reply = reader.next()) {
        if (state === 'logging-in' && reply.type !== 'error') {
          state = 'asking';
          connection.write(encodeCommand(command));
          continue;
        }
        state = 'listening';
        timer.cancel();
        yield reply;
        if (reply.type === 'error') return;
      }
    }
    if (!signal.aborted)
      throw new ClientError(
        'CONNECTION',
        state === 'listening' ? `${why}; messages may have been missed` : why,
      );
  } finally {
    timer.cancel();
    connection.destroy();
  }
}
