/**
 * Collects a client's transaction until EXEC, since a node gets it whole. The proxy answers the commands before EXEC itself. It
 * also keeps what the nodes have answered to WATCH, which is valid at every node.
 *
 * Parsed commands take ten times their bytes. So those of a long transaction wait as the bytes that arrived, and are parsed again
 * at EXEC.
 */

import { assert } from '../base/assert.ts';
import type { ProtocolLimits } from '../protocol/command.ts';
import { QUEUED, type Reply } from '../protocol/reply.ts';
import { DISCARDED, EXEC_WITHOUT_MULTI, Multi } from '../server/connection/multi.ts';
import { ALLOWANCE_BYTES } from '../server/connection/read_admission.ts';
import type { Watched } from '../wire/envelopedb_pb.ts';
import { type CommandInput, heldBytesOf, type Parsed } from './command_input.ts';
import { BATCH_COMMANDS } from './proxy_batch.ts';
import { Unit } from './unit.ts';

const SPARE_BYTES = 512 * 1024;
/** The memory of a queued command or a watched key, beside its bytes. */
const OVERHEAD_BYTES = 128;
const NUMBER_BYTES = 8;
const EMPTY = new Uint8Array(0);
/** So many commands of a transaction stay parsed: a 16th of a batch. */
const PARSED_SHARE = 1 / 16;

/** Its commands begin with MULTI. */
export class TransactionBlock extends Multi<Parsed, Watched> {
  #sources: Uint8Array[] = [];
  /** The bytes of the commands after the parsed ones, and the number of each. */
  #rest = EMPTY;
  #restLength = 0;
  #restNumbers: number[] = [];
  /** The memory of the parsed commands and the watched keys. */
  #parsedBytes = 0;
  readonly #newInput: () => CommandInput;

  /** @param newInput Makes a parser like the connection's own. */
  constructor(limits: ProtocolLimits, newInput: () => CommandInput) {
    super(limits, SPARE_BYTES);
    this.#newInput = newInput;
  }

  get heldBytes(): number {
    return this.#parsedBytes + this.#rest.length + NUMBER_BYTES * this.#restNumbers.length;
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
    const staysParsed =
      this.#restLength === 0 &&
      parsed.bytes.length <= ALLOWANCE_BYTES &&
      this.commands.length < PARSED_SHARE * BATCH_COMMANDS.value;
    if (staysParsed) {
      this.commands.push(parsed);
      this.#parsedBytes += heldBytesOf(parsed);
    } else this.#append(parsed);
    return QUEUED;
  }

  watch(watched: readonly Watched[]): void {
    for (const one of watched) {
      if (this.count(OVERHEAD_BYTES + one.key.length) !== null) continue;
      this.watched.push({ ...one, key: one.key.slice() });
      this.#parsedBytes += OVERHEAD_BYTES + one.key.length;
    }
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
      : new Unit([...this.commands, ...this.#parseRest(), exec], this.#sources, [...this.watched]);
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
    this.#rest = EMPTY;
    this.#restLength = 0;
    this.#restNumbers = [];
    this.#parsedBytes = 0;
  }

  #append({ bytes, number }: Parsed): void {
    const length = this.#restLength + bytes.length;
    if (length > this.#rest.length) {
      const larger = new Uint8Array(Math.max(length, Math.floor(1.5 * this.#rest.length)));
      larger.set(this.#rest.subarray(0, this.#restLength));
      this.#rest = larger;
    }
    this.#rest.set(bytes, this.#restLength);
    this.#restLength = length;
    this.#restNumbers.push(number);
  }

  #parseRest(): Parsed[] {
    if (this.#restLength === 0) return [];
    const input = this.#newInput();
    input.push(this.#rest.subarray(0, this.#restLength));
    return this.#restNumbers.map((number) => {
      const parsed = input.next('open');
      assert(parsed !== null, 'a command that was whole is whole again');
      return { ...parsed, number };
    });
  }
}
