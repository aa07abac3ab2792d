/**
 * Collects a client's transaction until EXEC, since a node gets it whole. The proxy answers the commands before EXEC itself. It
 * also keeps what the nodes have answered to WATCH, which is valid at every node.
 */

import type { ProtocolLimits } from '../protocol/command.ts';
import { codedReply, errorReply, OK, QUEUED, type Reply } from '../protocol/reply.ts';
import type { Watched } from '../wire/envelopedb_pb.ts';
import type { Parsed } from './command_input.ts';
import { Unit } from './unit.ts';

const DISCARDED = codedReply('EXECABORT', 'Transaction discarded because of previous errors.');
const SPARE_BYTES = 512 * 1024;
/** The memory of a queued command or a watched key, beside its bytes. */
const OVERHEAD_BYTES = 128;

export class TransactionBlock {
  bytes = 0;
  readonly #bytesMax: number;
  /** From MULTI on. */
  #commands: Parsed[] = [];
  #sources: Uint8Array[] = [];
  #watched: Watched[] = [];
  /** A command was refused, so EXEC will fail. */
  #isBroken = false;

  constructor({ keyBytes, valueBytes }: ProtocolLimits) {
    this.#bytesMax = keyBytes + valueBytes + SPARE_BYTES;
  }

  get isOpen(): boolean {
    return this.#commands.length > 0;
  }

  open(multi: Parsed): Reply {
    if (this.isOpen) return errorReply('MULTI calls can not be nested');
    this.#commands.push(multi);
    return OK;
  }

  /** @param source That of the command's script. */
  add(parsed: Parsed, source: Uint8Array | null): Reply {
    if (!this.#fits(parsed.bytes.length))
      return errorReply(`the transaction is longer than ${this.#bytesMax} bytes (max transaction bytes)`);
    if (this.#isBroken) return QUEUED;
    if (source !== null) this.#sources.push(source);
    this.#commands.push(parsed);
    return QUEUED;
  }

  watch(watched: readonly Watched[]): void {
    for (const one of watched)
      if (this.#fits(one.key.length)) this.#watched.push({ ...one, key: one.key.slice() });
  }

  refuse(): void {
    this.#isBroken = true;
    this.#commands.length = Math.min(1, this.#commands.length);
    this.#sources = [];
    this.#watched = [];
    this.bytes = 0;
  }

  /** Returns what a node is to execute, or the reply. */
  exec(exec: Parsed): Unit | Reply {
    if (!this.isOpen) return errorReply('EXEC without MULTI');
    const unit = this.#isBroken
      ? DISCARDED
      : new Unit([...this.#commands, exec], this.#sources, this.#watched);
    this.end();
    return unit;
  }

  end(): void {
    this.#commands = [];
    this.#sources = [];
    this.#watched = [];
    this.#isBroken = false;
    this.bytes = 0;
  }

  #fits(bytes: number): boolean {
    this.bytes += OVERHEAD_BYTES + bytes;
    if (this.bytes <= this.#bytesMax) return true;
    this.refuse();
    return false;
  }
}
