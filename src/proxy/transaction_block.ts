/**
 * Collects a client's transaction until EXEC, since a node gets it whole. The proxy answers the commands before EXEC itself. It
 * also keeps what the nodes have answered to WATCH, which is valid at every node.
 */

import type { ProtocolLimits } from '../protocol/command.ts';
import { QUEUED, type Reply } from '../protocol/reply.ts';
import { DISCARDED, EXEC_WITHOUT_MULTI, Multi } from '../server/connection/multi.ts';
import type { Watched } from '../wire/envelopedb_pb.ts';
import type { Parsed } from './command_input.ts';
import { Unit } from './unit.ts';

const SPARE_BYTES = 512 * 1024;
/** The memory of a queued command or a watched key, beside its bytes. */
const OVERHEAD_BYTES = 128;

/** Its commands begin with MULTI. */
export class TransactionBlock extends Multi<Parsed, Watched> {
  #sources: Uint8Array[] = [];

  constructor(limits: ProtocolLimits) {
    super(limits, SPARE_BYTES);
  }

  open(multi: Parsed): Reply {
    if (!this.isOpen) this.commands.push(multi);
    return this.begin();
  }

  /** @param source That of the command's script. */
  add(parsed: Parsed, source: Uint8Array | null): Reply {
    const refusal = this.count(OVERHEAD_BYTES + parsed.bytes.length);
    if (this.isBroken) return refusal ?? QUEUED;
    if (source !== null) this.#sources.push(source);
    this.commands.push(parsed);
    return QUEUED;
  }

  watch(watched: readonly Watched[]): void {
    for (const one of watched)
      if (this.count(OVERHEAD_BYTES + one.key.length) === null)
        this.watched.push({ ...one, key: one.key.slice() });
  }

  override refuse(): void {
    super.refuse();
    this.free();
  }

  /** Returns what a node is to execute, or the reply. */
  exec(exec: Parsed): Unit | Reply {
    if (!this.isOpen) return EXEC_WITHOUT_MULTI;
    const unit = this.isBroken
      ? DISCARDED
      : new Unit([...this.commands, exec], this.#sources, [...this.watched]);
    this.end();
    return unit;
  }

  end(): void {
    this.free();
    this.isOpen = false;
    this.isBroken = false;
  }

  protected override free(): void {
    super.free();
    this.#sources = [];
  }
}
