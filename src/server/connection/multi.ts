/**
 * The rules of WATCH, MULTI and EXEC that a node and the proxy share. They differ in what they queue: a node keeps checked
 * requests, and the proxy the client's bytes.
 */

import type { ClientCommand, ProtocolLimits } from '../../protocol/command.ts';
import { codedReply, errorReply, OK, type Reply } from '../../protocol/reply.ts';
export const DISCARDED = codedReply('EXECABORT', 'Transaction discarded because of previous errors.');
export const EXEC_WITHOUT_MULTI = errorReply('EXEC without MULTI');
export const DISCARD_WITHOUT_MULTI = errorReply('DISCARD without MULTI');

export class Multi<Command, Watch> {
  readonly commands: Command[] = [];
  readonly watched: Watch[] = [];
  /** Between MULTI and EXEC. */
  isOpen = false;
  /** A command was refused, so EXEC will fail. */
  isBroken = false;
  bytes = 0;
  readonly #bytesMax: number;

  /** @param spareBytes A transaction may be this much longer than the longest key and value. */
  constructor({ keyBytes, valueBytes }: ProtocolLimits, spareBytes: number) {
    this.#bytesMax = keyBytes + valueBytes + spareBytes;
  }

  refuse(): void {
    this.isBroken = true;
  }

  /** Returns the reply to MULTI. */
  protected begin(): Reply {
    if (this.isOpen) return errorReply('MULTI calls can not be nested');
    this.isOpen = true;
    return OK;
  }

  /** Counts a command or a watched key. Returns the error if that makes the transaction too long. */
  protected count(bytes: number): Reply | null {
    this.bytes += bytes;
    if (this.bytes <= this.#bytesMax) return null;
    this.free();
    this.refuse();
    return errorReply(`the transaction is longer than ${this.#bytesMax} bytes (max transaction bytes)`);
  }

  protected free(): void {
    this.watched.length = 0;
    this.commands.length = 0;
    this.bytes = 0;
  }
}

/** A pipelining client sends EXEC before it sees a command's error. The transaction must not run partly or unwatched. */
export function breaksIfRefused(command: ClientCommand, multi: { readonly isOpen: boolean } | null): boolean {
  const isWatch = command.verb === 'watch' || (command.verb === 'invalid' && command.unwatched === true);
  return isWatch || multi?.isOpen === true;
}
