/**
 * The keys that one connection may have cached, for CLIENT TRACKING.
 *
 * A key is tracked from before its read, so no later change is missed. Its invalidation may then overtake the reply, and the client
 * would cache the old value for ever. So it is held back until the batch is answered.
 */
import { nameOf } from '../../kv/records/key_name.ts';
import { isPoint, isWrite, keysOf } from '../../kv/requests/operation.ts';
import type { Request } from '../../kv/requests/request.ts';
import type { ClientCommand } from '../../protocol/command.ts';
import { isBlocking } from '../session/command_class.ts';

export interface TrackingOptions {
  /** `in`: only reads after CLIENT CACHING YES count. `out`: all but those after CLIENT CACHING NO. */
  readonly mode: 'all' | 'in' | 'out' | 'broadcast';
  /** For `broadcast`. The empty prefix stands for all keys. */
  readonly prefixes: readonly Uint8Array[];
  /** The id of the connection that gets the invalidations, or 0. */
  readonly redirect: number;
  readonly isNoLoop: boolean;
}

export interface TrackerHost {
  /** The trackers of each key, by its `nameOf`. */
  readonly table: Map<string, Set<Tracker>>;
  /** Null invalidates all keys. */
  send(tracker: Tracker, keys: readonly Uint8Array[] | null): void;
}

/** Beyond this, the oldest keys are invalidated. */
const TRACKED_BYTES_MAX = 32 * 1024 * 1024;
const FREED_BYTES = TRACKED_BYTES_MAX / 16;
const KEY_OVERHEAD_BYTES = 320;

export class Tracker {
  options: TrackingOptions;
  /** CLIENT CACHING has been sent for the next command. */
  isOpted = false;
  /** The memory that its keys are counted as. */
  bytes = 0;
  readonly #host: TrackerHost;
  /** Oldest first. */
  readonly #keys = new Map<string, Uint8Array>();
  /** The keys that the unanswered commands read. */
  readonly #unanswered = new Set<string>();
  #readsStale = false;
  /** Invalidations that may be sent, and those that wait for the replies. `all` stands for a flush. */
  #due: Uint8Array[] = [];
  #held: Uint8Array[] | 'all' = [];

  constructor(options: TrackingOptions, host: TrackerHost) {
    this.options = options;
    this.#host = host;
  }

  /**
   * Call it for each command before it is executed.
   * @param isQueueing The command was MULTI, or has been queued.
   * @param level `stale`: its reads may be stale, though the request does not say so.
   */
  onCommand(
    command: ClientCommand,
    request: Request | null,
    isQueueing: boolean,
    level: 'stale' | 'as-asked' = 'as-asked',
  ): void {
    this.#readsStale = level === 'stale';
    if (request !== null && !isBlocking(command)) this.#visit(request);
    if (!isQueueing && !(command.verb === 'node' && command.name === 'client|caching')) this.isOpted = false;
  }

  /** Call it when all commands so far have their replies. */
  onAnswered(): void {
    const held = this.#held;
    this.#unanswered.clear();
    this.#held = [];
    if (held === 'all') this.#host.send(this, null);
    else for (const key of held) this.#due.push(key);
    this.flush();
  }

  /** `flush` must follow. */
  invalidate(key: Uint8Array, name = nameOf(key)): void {
    this.#forget(name);
    if (!this.#unanswered.has(name)) this.#due.push(key);
    else if (this.#held !== 'all') this.#held.push(key);
  }

  invalidateAll(): void {
    for (const name of this.#keys.keys()) if (!this.#unanswered.has(name)) this.#forget(name);
    this.#due = [];
    if (this.#unanswered.size > 0) this.#held = 'all';
    this.#host.send(this, null);
  }

  flush(): void {
    const due = this.#due;
    if (due.length === 0) return;
    this.#due = [];
    this.#host.send(this, due);
  }

  /** Whether it is a broadcast, and has the key. */
  #covers(key: Uint8Array): boolean {
    return this.options.prefixes.some(
      (prefix) => prefix.length <= key.length && prefix.every((byte, at) => byte === key[at]),
    );
  }

  close(): void {
    for (const name of this.#keys.keys()) this.#forget(name);
  }

  #visit(request: Request): void {
    if (request.type === 'transaction')
      for (const point of [...request.success, ...request.failure]) this.#visit(point);
    else if (request.type === 'program') for (const step of request.steps) this.#visit(step);
    else if (request.type === 'drop-bucket' || request.type === 'drop-all') this.invalidateAll();
    else if (request.type === 'session-write') this.#visit(request.write);
    else if (request.type === 'script' || isPoint(request)) {
      const writes = request.type === 'script' ? request.mode === 'write' : isWrite(request);
      for (const { key } of keysOf(request))
        if (writes) this.#onWrite(key);
        else this.#onRead(key, request);
    } else if ('key' in request) this.#onRead(request.key, request);
  }

  /** The feed would report the client's own write only after its reply. */
  #onWrite(key: Uint8Array): void {
    const name = nameOf(key);
    if (this.options.isNoLoop || !(this.#keys.has(name) || this.#covers(key))) return;
    this.invalidate(key, name);
    this.flush();
  }

  #onRead(key: Uint8Array, read: Request): void {
    const { mode } = this.options;
    if (mode === 'broadcast' ? !this.#covers(key) : mode !== 'all' && this.isOpted !== (mode === 'in'))
      return;
    const name = nameOf(key);
    this.#unanswered.add(name);
    // A stale read may show a value whose change the feed has passed already.
    if (this.#readsStale || ('terms' in read && read.terms?.consistency === 'stale'))
      this.invalidate(key, name);
    else if (mode !== 'broadcast' && !this.#keys.has(name)) this.#track(name, key.slice());
  }

  #track(name: string, key: Uint8Array): void {
    const { table } = this.#host;
    table.set(name, (table.get(name) ?? new Set()).add(this));
    this.#keys.set(name, key);
    this.bytes += bytesOf(name);
    if (this.bytes <= TRACKED_BYTES_MAX) return;
    // A new iterator passes all deleted entries, so it must not be made for each key.
    for (const [oldest, bytes] of this.#keys) {
      if (this.bytes <= TRACKED_BYTES_MAX - FREED_BYTES) break;
      this.invalidate(bytes, oldest);
    }
  }

  #forget(name: string): void {
    if (!this.#keys.delete(name)) return;
    const { table } = this.#host;
    const trackers = table.get(name);
    this.bytes -= bytesOf(name);
    trackers?.delete(this);
    if (trackers?.size === 0) table.delete(name);
  }
}

function bytesOf(name: string): number {
  return KEY_OVERHEAD_BYTES + 2 * name.length;
}
