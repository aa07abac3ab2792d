/**
 * The keys that one connection may have cached, for CLIENT TRACKING.
 *
 * A key is tracked from before its read, so no later change is missed. Its invalidation may then overtake the reply, and the client
 * would cache the old value for ever. So it is held back until the batch is answered.
 *
 * A script's keys are known only with its result. Those that may have changed since it was sent are invalidated after the reply.
 */

import { isPoint, isWrite, keysOf } from '../../kv/operations/operation.ts';
import { nameOf } from '../../kv/records/key_name.ts';
import type { OfKey, Request } from '../../kv/requests/request.ts';
import type { ScriptListener, TouchedKeys } from '../../kv/transactions/touched_keys.ts';
import type { ClientCommand } from '../../protocol/command.ts';
import type { ChangeMarks } from './change_marks.ts';
import { isBlocking } from './command_class.ts';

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
  readonly marks: ChangeMarks;
  /** Null invalidates all keys. */
  send(tracker: Tracker, keys: readonly Uint8Array[] | null): void;
}

/** Beyond this, the oldest keys are invalidated. */
const TRACKED_BYTES_MAX = 32 * 1024 * 1024;
const FREED_BYTES = TRACKED_BYTES_MAX / 16;
const KEY_OVERHEAD_BYTES = 320;

export class Tracker implements ScriptListener {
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
  /** When the first unanswered script whose reads count was sent, or null. */
  #scriptMark: number | null = null;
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

  /** Call it before the script's reply is sent. */
  onScript({ read, written, unlisted }: TouchedKeys): void {
    const mark = this.#scriptMark;
    if (unlisted) this.invalidateAll();
    if (mark !== null)
      for (const key of read)
        this.#onRead(key, this.#host.marks.mayHaveChanged(key, mark) ? 'stale' : 'current');
    for (const key of written) this.#onWrite(key);
  }

  /** Call it when all commands so far have their replies. */
  onAnswered(): void {
    const held = this.#held;
    this.#unanswered.clear();
    this.#scriptMark = null;
    this.#held = [];
    if (held === 'all') this.#host.send(this, null);
    else for (const key of held) this.#due.push(key);
    this.flush();
  }

  /** `flush` must follow. */
  invalidate(key: Uint8Array, name = nameOf(key)): void {
    this.#forget(name);
    if (!this.#unanswered.has(name)) this.#due.push(key);
    else if (this.#held !== 'all') this.#held.push(new Uint8Array(key));
  }

  invalidateAll(): void {
    for (const name of this.#keys.keys()) if (!this.#unanswered.has(name)) this.#forget(name);
    this.#due = [];
    if (this.#unanswered.size > 0 || this.#scriptMark !== null) this.#held = 'all';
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
    else if (request.type === 'script') {
      if (this.#readsCount) this.#scriptMark ??= this.#host.marks.mark();
      if (request.mode === 'read') this.#visitRead(keysOf(request), request);
    } else if (isPoint(request)) {
      if (isWrite(request)) for (const { key } of keysOf(request)) this.#onWrite(key);
      else this.#visitRead(keysOf(request), request);
    } else if ('key' in request) this.#visitRead([request], request);
  }

  get #readsCount(): boolean {
    const { mode } = this.options;
    return mode === 'all' || mode === 'broadcast' || this.isOpted === (mode === 'in');
  }

  #visitRead(keys: readonly Pick<OfKey, 'key'>[], read: Request): void {
    if (!this.#readsCount) return;
    const isStale = this.#readsStale || ('readLevel' in read && read.readLevel?.consistency === 'stale');
    for (const { key } of keys) this.#onRead(key, isStale ? 'stale' : 'current');
  }

  /** The feed would report the client's own write only after its reply. */
  #onWrite(key: Uint8Array): void {
    const name = nameOf(key);
    if (this.#scriptMark !== null) this.#host.marks.onChange(key);
    if (this.options.isNoLoop || !(this.#keys.has(name) || this.#covers(key))) return;
    this.invalidate(key, name);
    this.flush();
  }

  /** A `stale` read may show a value whose change the feed has passed already. */
  #onRead(key: Uint8Array, value: 'current' | 'stale'): void {
    const { mode } = this.options;
    if (mode === 'broadcast' && !this.#covers(key)) return;
    const name = nameOf(key);
    this.#unanswered.add(name);
    if (value === 'stale') this.invalidate(key, name);
    else if (mode !== 'broadcast' && !this.#keys.has(name)) this.#track(name, new Uint8Array(key));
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
