/**
 * What a connection has gathered for one transaction: the keys that it watches, with the revisions that they had, and the
 * commands between MULTI and EXEC. The group knows nothing of it before EXEC sends it, as one request.
 */
import type { Rights } from '../../access/rights.ts';
import {
  bytesOfFields,
  COMMAND_OVERHEAD_BYTES,
  type Evaluated,
  type Guard,
  isPoint,
  isStep,
  type OfKeys,
  type Transaction,
} from '../../kv/request.ts';
import type { ClientCommand, FoundCommand, ProtocolLimits } from '../../protocol/command.ts';
import { errorReply, OK, QUEUED, type Reply } from '../../protocol/reply.ts';

export interface Queued {
  readonly command: ClientCommand;
  readonly used: readonly FoundCommand[];
}

/** Beyond the largest key and value. */
const SPARE_BYTES = 1024 * 1024;
/** Counted for a command that the node answers itself, such as INFO: its answer is made at EXEC. */
const NODE_ANSWER_BYTES = 64 * 1024;
/** Counted for each key or value of a list, beside what `bytesOfFields` counts: each is an object. */
const LISTED_BYTES = 48;

export class TransactionQueue {
  readonly watched: Guard[] = [];
  readonly commands: Queued[] = [];
  /** The bucket in use at MULTI; null: MULTI has not come. */
  bucketBefore: string | null = null;
  /** A command was refused: EXEC will not carry out the others. */
  isBroken = false;
  readonly #bytesMax: number;
  #bytes = 0;

  constructor({ keyBytes, valueBytes }: ProtocolLimits) {
    this.#bytesMax = keyBytes + valueBytes + SPARE_BYTES;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isOpen(): boolean {
    return this.bucketBefore !== null;
  }

  get isWatching(): boolean {
    return this.watched.length > 0;
  }

  open(bucket: string): Reply {
    if (this.isOpen) return errorReply('MULTI calls can not be nested');
    this.bucketBefore = bucket;
    return OK;
  }

  /** @param revisions Those of the keys, as they were read. */
  watch({ bucket, keys }: OfKeys, revisions: readonly number[]): Reply {
    for (const [at, key] of keys.entries()) {
      const refusal = this.#count(bucket.length + key.length);
      if (refusal !== null) return refusal;
      this.watched.push({ type: 'revision', bucket, key: key.slice(), is: '=', revision: revisions[at] });
    }
    return OK;
  }

  add(command: ClientCommand, used: readonly FoundCommand[]): Reply {
    const listed = command.verb === 'ask' && 'keys' in command.request ? command.request.keys.length : 0;
    const refusal = this.#count(
      bytesOfFields(command) + (command.verb === 'node' ? NODE_ANSWER_BYTES : LISTED_BYTES * listed),
    );
    if (refusal === null) this.commands.push({ command: detached(command) as ClientCommand, used });
    return refusal ?? QUEUED;
  }

  refuse(): void {
    this.isBroken = true;
  }

  #count(bytes: number): Reply | null {
    this.#bytes += COMMAND_OVERHEAD_BYTES + bytes;
    if (this.#bytes <= this.#bytesMax) return null;
    // Nothing of it will be carried out, so it need not be kept.
    this.watched.length = 0;
    this.commands.length = 0;
    this.#bytes = 0;
    this.refuse();
    return errorReply(`the transaction is longer than ${this.#bytesMax} bytes (max transaction bytes)`);
  }
}

/** Commands of named keys enter the log as they are; with a script or a scan among them the leader evaluates them. */
export function requestOf(
  { watched: guards, commands }: TransactionQueue,
  rights: Rights,
): Transaction | Evaluated {
  const steps = commands.flatMap(({ command }) =>
    command.verb === 'ask' && isStep(command.request) ? [rights.restrict(command.request)] : [],
  );
  return steps.every(isPoint)
    ? { type: 'transaction', guards, success: steps, failure: [] }
    : { type: 'program', guards, steps };
}

/** Small commands are views of what the network delivered at a time: one that waits must not keep all of that. */
function detached(part: unknown): unknown {
  if (part instanceof Uint8Array) return part.slice();
  if (Array.isArray(part)) return part.map(detached);
  if (typeof part !== 'object' || part === null) return part;
  return Object.fromEntries(Object.entries(part).map(([name, field]) => [name, detached(field)]));
}
