/**
 * Collects one transaction of a connection: the watched keys with their revisions, and the commands between MULTI and EXEC.
 * EXEC sends all of it to the group as one request.
 *
 * A transaction may stay open for long, and parsed commands take ten times their bytes. So the commands on named keys wait as
 * bytes, encoded as for the log, and are decoded at EXEC.
 */

import type { Rights } from '../../../access/rights.ts';
import { Packer } from '../../../codec/message_pack.ts';
import { unpackAll } from '../../../codec/message_pack_reader.ts';
import { footprintOf } from '../../../kv/operations/footprint.ts';
import { isPoint, isStep } from '../../../kv/operations/operation.ts';
import { decodeRequest, encodeRequest } from '../../../kv/operations/request_codec.ts';
import {
  bytesOfFields,
  COMMAND_OVERHEAD_BYTES,
  DEFAULT_BUCKET,
  type Evaluated,
  type Guard,
  type OfKeys,
  type Request,
  type Script,
  type Step,
  type Transaction,
} from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { guardOfWatch } from '../../../kv/transactions/watch.ts';
import {
  ask,
  type ClientCommand,
  type FoundCommand,
  type ProtocolLimits,
} from '../../../protocol/command.ts';
import { OK, QUEUED, type Reply } from '../../../protocol/reply.ts';
import { heapBytesOf } from '../../connection/heap_bytes.ts';
import { DISCARDED, Multi } from '../../connection/multi.ts';

export interface QueuedCommand {
  readonly command: ClientCommand;
  readonly used: readonly FoundCommand[];
  /** Set for a call of a function. */
  readonly called?: Called;
  /** That of a PUBLISH, once it has run. */
  reply?: Reply | null;
}

/** What FCALL has asked for, before the function was looked up. */
export type Called = Pick<Script, 'source' | 'mode'>;

/** A command whose request is among the packed ones. */
interface PackedCommand {
  readonly command: null;
  readonly used: readonly FoundCommand[];
}

/** A transaction's size limit is the maximum key size, plus the maximum value size, plus this many bytes. */
const SPARE_BYTES = 1024 * 1024;
/** Reserved for the reply of a node command such as INFO, which is built at EXEC. */
const NODE_ANSWER_BYTES = 64 * 1024;
/** The memory counted for each key or value in a command's argument list, on top of its bytes. */
const LISTED_BYTES = 48;
/** The memory of a place in the queue, and of an entry that it does not share with the place before. */
const PLACE_BYTES = 8;
const ENTRY_BYTES = 200;
/** A copied word has a buffer of its own, which takes as much again as its view, and more. */
const COPY_FACTOR = 2;

export class TransactionQueue extends Multi<QueuedCommand | PackedCommand, Guard> {
  /** The bucket in use at MULTI, or null before MULTI. */
  bucketBefore: string | null = null;
  /** The queue's copies of the scripts' sources. */
  readonly #sources = new WeakMap<Uint8Array, Uint8Array>();
  /** EXEC needs its request twice: to see whether it fits into the batch, and to send it. */
  #built: { readonly rights: Rights; readonly request: Transaction | Evaluated } | null = null;

  /** The version of the libraries when the first call of a function was queued. Null without such a call. */
  libraries: object | null = null;
  /** The reply to EXEC if the transaction is broken. */
  refusal = DISCARDED;
  #packed: Packer | null = null;
  /** The heap that the packed requests will take once they are decoded. */
  #unpackedBytes = 0;
  /** The memory of everything but the packed requests. */
  #otherBytes = 0;

  constructor(limits: ProtocolLimits) {
    super(limits, SPARE_BYTES);
  }

  get heldBytes(): number {
    return this.#otherBytes + (this.#packed?.bytes.length ?? 0);
  }

  /** Decodes the packed commands, so only EXEC should ask. */
  get queued(): readonly QueuedCommand[] {
    const packed = this.#packed;
    if (packed !== null) {
      this.#packed = null;
      this.#otherBytes += packed.bytes.length + this.#unpackedBytes;
      this.#unpackedBytes = 0;
      const requests = unpackAll(packed.takeBytes()) as unknown[][];
      let next = 0;
      for (const [at, { command, used }] of this.commands.entries())
        if (command === null) this.commands[at] = { command: ask(decodeRequest(requests[next++])), used };
    }
    return this.commands as QueuedCommand[];
  }

  open(bucket: string): Reply {
    this.bucketBefore ??= bucket;
    return this.begin();
  }

  /** @param found What the `watch` or `revisions` request has answered for each key. */
  watch({ bucket, keys }: OfKeys, found: readonly Result[]): Reply {
    for (const [at, key] of keys.entries()) {
      const refusal = this.#count(bucket.length + key.length);
      if (refusal !== null) return refusal;
      this.#otherBytes += ENTRY_BYTES + key.length;
      this.watched.push(guardOfWatch({ bucket, key: key.slice() }, found[at]));
    }
    return OK;
  }

  /** Notes that the key of that guard has stayed missing up to index `since`. */
  renew(at: number, since: number): void {
    const guard = this.watched.at(at);
    if (guard?.type === 'missing' && since > guard.since) this.watched[at] = { ...guard, since };
  }

  add(command: ClientCommand, used: readonly FoundCommand[], called?: Called): Reply {
    const listed = command.verb === 'ask' && 'keys' in command.request ? command.request.keys.length : 0;
    const source =
      command.verb === 'ask' && command.request.type === 'script' ? command.request.source : null;
    const sharedBytes = source !== null && this.#sources.has(source) ? source.length : 0;
    const bytes =
      bytesOfFields(command) -
      sharedBytes +
      (command.verb === 'node' ? NODE_ANSWER_BYTES : LISTED_BYTES * listed);
    const refusal = this.#count(bytes);
    if (refusal !== null) return refusal;
    if (command.verb === 'ask' && isPoint(command.request)) {
      this.#pack(command.request, used);
      return QUEUED;
    }
    this.#otherBytes += ENTRY_BYTES + bytes + COPY_FACTOR * heapBytesOf(command);
    if (source !== null && sharedBytes === 0) this.#sources.set(source, source.slice());
    const copy = deepCopy(command, source === null ? null : this.#sources);
    this.commands.push({ command: copy as ClientCommand, used, ...(called && { called }) });
    return QUEUED;
  }

  /** Queues all commands again, with the calls of functions as `bind` gives them now. An error breaks the transaction. */
  rebind(bind: (call: Script) => ClientCommand | Reply): void {
    const [commands, watched] = [[...this.queued], [...this.watched]];
    this.free();
    for (const guard of watched) this.watched.push(guard);
    for (const { command, used, called } of commands) {
      const script = command.verb === 'ask' && command.request.type === 'script' ? command.request : null;
      // Binding has put the function's name before the arguments.
      const bound = called && script ? bind({ ...script, ...called, args: script.args.slice(1) }) : command;
      const reply = 'verb' in bound ? this.add(bound, used, called) : bound;
      if (reply === QUEUED) continue;
      this.drop(reply);
      return;
    }
  }

  /** Frees the commands, and lets EXEC fail with this reply. */
  drop(refusal: Reply): void {
    this.free();
    this.refuse();
    this.refusal = refusal;
  }

  requestFor(rights: Rights): Transaction | Evaluated {
    if (this.#built?.rights === rights) return this.#built.request;
    const steps: Step[] = [];
    for (const { command } of this.queued)
      if (command.verb === 'ask' && isStep(command.request)) steps.push(rights.restrict(command.request));
    const request = requestOfSteps(this.watched, steps);
    this.#built = { rights, request };
    return request;
  }

  protected override free(): void {
    super.free();
    this.libraries = null;
    this.#packed = null;
    this.#unpackedBytes = 0;
    this.#otherBytes = 0;
  }

  #pack(request: Request, used: readonly FoundCommand[]): void {
    this.#packed ??= new Packer('copied');
    this.#packed.write(encodeRequest(request));
    this.#unpackedBytes += ENTRY_BYTES + heapBytesOf(request);
    const last = this.commands.at(-1);
    const isLikeLast =
      last?.command === null && used.length === 1 && last.used.length === 1 && last.used[0] === used[0];
    this.commands.push(isLikeLast ? last : { command: null, used });
    this.#otherBytes += PLACE_BYTES + (isLikeLast ? 0 : ENTRY_BYTES);
  }

  #count(bytes: number): Reply | null {
    this.#built = null;
    return this.count(COMMAND_OVERHEAD_BYTES + bytes);
  }
}

/** Commands on named keys go into the log unchanged. With a script or a scan among them, the leader evaluates them first. */
export function requestOfSteps(guards: readonly Guard[], steps: readonly Step[]): Transaction | Evaluated {
  return steps.every(isPoint)
    ? { type: 'transaction', guards, success: steps, failure: [] }
    : { type: 'program', guards, steps };
}

/** Ends a session's transaction with a stamp. Only the attempt that executes it gets its own seed back. */
export function withStamp(write: Transaction, seed: number): Transaction {
  const footprint = footprintOf(write);
  const [first] = footprint === 'all' ? [] : footprint;
  const keys = first === undefined ? [] : [first.key];
  const stamp = { type: 'stamp', bucket: first?.bucket ?? DEFAULT_BUCKET, keys, seed } as const;
  return { ...write, success: [...write.success, stamp] };
}

/** Makes a deep copy. A small command is a view of a network chunk, and must not keep the whole chunk alive while queued. */
function deepCopy(part: unknown, copies: WeakMap<Uint8Array, Uint8Array> | null): unknown {
  if (part instanceof Uint8Array) return copies?.get(part) ?? part.slice();
  if (Array.isArray(part)) return part.map((item) => deepCopy(item, copies));
  if (typeof part !== 'object' || part === null) return part;
  const copy: Record<string, unknown> = { ...part };
  for (const name in copy) if (typeof copy[name] === 'object') copy[name] = deepCopy(copy[name], copies);
  return copy;
}
