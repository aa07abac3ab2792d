/**
 * Collects one transaction of a connection: the watched keys with their revisions, and the commands between MULTI and EXEC.
 * EXEC sends all of it to the group as one request.
 */

import type { Rights } from '../../../access/rights.ts';
import { mayUse, PeerRevision } from '../../../base/peer_revision.ts';
import { isPoint, isStep } from '../../../kv/operations/operation.ts';
import { countOf } from '../../../kv/requests/division.ts';
import {
  bytesOfFields,
  COMMAND_OVERHEAD_BYTES,
  type Evaluated,
  type Guard,
  type OfKeys,
  type Step,
  type Transaction,
} from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { ClientCommand, FoundCommand, ProtocolLimits } from '../../../protocol/command.ts';
import { OK, QUEUED, type Reply } from '../../../protocol/reply.ts';
import { Multi } from '../../connection/multi.ts';

export interface QueuedCommand {
  readonly command: ClientCommand;
  readonly used: readonly FoundCommand[];
}

/** A transaction's size limit is the maximum key size, plus the maximum value size, plus this many bytes. */
const SPARE_BYTES = 1024 * 1024;
/** Reserved for the reply of a node command such as INFO, which is built at EXEC. */
const NODE_ANSWER_BYTES = 64 * 1024;
/** The memory counted for each key or value in a command's argument list, on top of its bytes. */
const LISTED_BYTES = 48;

export class TransactionQueue extends Multi<QueuedCommand, Guard> {
  /** The bucket in use at MULTI, or null before MULTI. */
  bucketBefore: string | null = null;
  /** The queue's copies of the scripts' sources. Null while a leader may need each source as often as it is used. */
  readonly #sources: WeakMap<Uint8Array, Uint8Array> | null;
  /** EXEC needs its request twice: to see whether it fits into the batch, and to send it. */
  #built: { readonly rights: Rights; readonly request: Transaction | Evaluated } | null = null;

  constructor(limits: ProtocolLimits) {
    super(limits, SPARE_BYTES);
    this.#sources = mayUse(limits, PeerRevision.SharedSources) ? new WeakMap() : null;
  }

  get isWatching(): boolean {
    return this.watched.length > 0;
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
      const item = found[at];
      this.watched.push(
        item.type === 'list'
          ? { type: 'missing', bucket, key: key.slice(), since: countOf(item.items[0]) }
          : { type: 'revision', bucket, key: key.slice(), is: '=', revision: countOf(item) },
      );
    }
    return OK;
  }

  /** Notes that the key of that guard has stayed missing up to index `since`. */
  renew(at: number, since: number): void {
    const guard = this.watched.at(at);
    if (guard?.type === 'missing' && since > guard.since) this.watched[at] = { ...guard, since };
  }

  add(command: ClientCommand, used: readonly FoundCommand[]): Reply {
    const listed = command.verb === 'ask' && 'keys' in command.request ? command.request.keys.length : 0;
    const source =
      command.verb === 'ask' && command.request.type === 'script' ? command.request.source : null;
    const sharedBytes = source !== null && this.#sources?.has(source) === true ? source.length : 0;
    const refusal = this.#count(
      bytesOfFields(command) -
        sharedBytes +
        (command.verb === 'node' ? NODE_ANSWER_BYTES : LISTED_BYTES * listed),
    );
    if (refusal !== null) return refusal;
    if (source !== null && sharedBytes === 0) this.#sources?.set(source, source.slice());
    const copy = deepCopy(command, source === null ? null : this.#sources);
    this.commands.push({ command: copy as ClientCommand, used });
    return QUEUED;
  }

  requestFor(rights: Rights): Transaction | Evaluated {
    if (this.#built?.rights === rights) return this.#built.request;
    const steps: Step[] = [];
    for (const { command } of this.commands)
      if (command.verb === 'ask' && isStep(command.request)) steps.push(rights.restrict(command.request));
    const request = requestOfSteps(this.watched, steps);
    this.#built = { rights, request };
    return request;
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

/** Makes a deep copy. A small command is a view of a network chunk, and must not keep the whole chunk alive while queued. */
function deepCopy(part: unknown, copies: WeakMap<Uint8Array, Uint8Array> | null): unknown {
  if (part instanceof Uint8Array) return copies?.get(part) ?? part.slice();
  if (Array.isArray(part)) return part.map((item) => deepCopy(item, copies));
  if (typeof part !== 'object' || part === null) return part;
  const copy: Record<string, unknown> = { ...part };
  for (const name in copy) if (typeof copy[name] === 'object') copy[name] = deepCopy(copy[name], copies);
  return copy;
}
