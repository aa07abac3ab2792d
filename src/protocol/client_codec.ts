/**
 * The interface between a session and a wire protocol. A codec turns bytes into commands and replies into bytes. Order, batches,
 * access rules and memory limits are the same for every codec. Drivers need no order, and have their own session in
 * `server/frontends/driver`.
 */
import type { Dialect } from './answer.ts';
import type { ClientCommand, Commands, FoundCommand, ProtocolLimits } from './command.ts';
import type { Reply } from './reply.ts';
import type { Protocol } from './reply_writer.ts';

export interface ClientCodec {
  /** Each connection has its own parser. */
  newParser(limits: ProtocolLimits, commands: Commands): CommandParser;
  /** Called once for each command, in order. The caller does not change the bytes. */
  write(reply: Reply, style: ReplyStyle, retry: RetryAdvice): Uint8Array;
}

export interface CommandParser {
  /** The bucket that the next commands address. */
  bucket: string;
  /** The dialect of the last command returned. It decides the shape of some replies. */
  readonly dialect: Dialect;
  /** The rows of the command table that the last command used. Access rules check them. */
  readonly used: readonly FoundCommand[];
  /** Bytes received and not parsed yet. */
  readonly unreadBytes: number;
  /** The unread bytes plus the memory of a partly parsed command. */
  readonly heldBytes: number;
  /** No byte of a further command has arrived. */
  readonly isEmpty: boolean;
  /** The bytes must not change afterwards: commands may be views of them. */
  push(bytes: Uint8Array): void;
  /** Returns the next complete command, or null if it needs more bytes. */
  next(): ClientCommand | null;
  /** Called at the end of the input, after `next` returned null. Returns an invalid command if the last one is incomplete. */
  end(): ClientCommand | null;
  /** Drops all buffered input and ignores further input. */
  abandon(): void;
}

/** The settings of HELLO and ERRORS that were in force when the command was parsed. */
export interface ReplyStyle {
  readonly protocol: Protocol;
  readonly usesCodes: boolean;
}

/** Whether and when the client may safely resend all its unanswered commands. */
export type RetryAdvice = 'unsafe' | 'now' | 'after-election';
