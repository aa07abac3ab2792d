/**
 * The keys that a script has read and written, for CLIENT TRACKING. A script need not declare them, so only the node that runs it
 * knows them. They travel with its result to the client's node, and a lane keeps them with that result for a retry.
 */

import { footprintOf } from '../operations/footprint.ts';
import { isWrite } from '../operations/operation.ts';
import { nameOf } from '../records/key_name.ts';
import { bytesOf, itemsOf } from '../requests/division.ts';
import type { Request, Script, Step } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';

export interface TouchedKeys {
  readonly read: readonly Uint8Array[];
  readonly written: readonly Uint8Array[];
  /** Any other key may have been touched too. */
  readonly unlisted: boolean;
}

export interface ScriptListener {
  onScript(touched: TouchedKeys): void;
}

/** With the longest answer and the most messages, this still fits a peer frame. */
const LISTED_BYTES_MAX = 1024 * 1024;
const KEY_OVERHEAD_BYTES = 48;

/** Collects the keys of one or several scripts, within one limit. */
export class KeyCollector implements ScriptListener {
  readonly #read = new Map<string, Uint8Array>();
  readonly #written = new Map<string, Uint8Array>();
  #bytes = 0;
  #isUnlisted = false;
  #hasScripts = false;

  /** As in Redis, a scan of all keys tracks none. */
  onStep(step: Exclude<Step, Script>): void {
    const footprint = footprintOf(step);
    const writes = isWrite(step);
    if (footprint === 'all') this.#isUnlisted ||= writes;
    else for (const { key } of footprint) this.#add(writes ? this.#written : this.#read, key);
  }

  onScript({ read, written, unlisted }: TouchedKeys): void {
    this.#hasScripts = true;
    this.#isUnlisted ||= unlisted;
    for (const key of read) this.#add(this.#read, key);
    for (const key of written) this.#add(this.#written, key);
  }

  get hasScripts(): boolean {
    return this.#hasScripts;
  }

  /** The keys since the last call. */
  take(): { read: Uint8Array[]; written: Uint8Array[]; unlisted: boolean } {
    const [read, written] = [this.#read, this.#written].map((keys) =>
      this.#isUnlisted ? [] : [...keys.values()],
    );
    this.#read.clear();
    this.#written.clear();
    return { read, written, unlisted: this.#isUnlisted };
  }

  #add(keys: Map<string, Uint8Array>, key: Uint8Array): void {
    if (this.#isUnlisted) return;
    const name = nameOf(key);
    if (keys.has(name)) return;
    keys.set(name, key);
    this.#bytes += KEY_OVERHEAD_BYTES + key.length;
    this.#isUnlisted = this.#bytes > LISTED_BYTES_MAX;
  }
}

/** Wraps a script's result in a map. It alone among a script's maps begins with a flag. */
export function withTouchedKeys(result: Result, { read, written, unlisted }: TouchedKeys): Result {
  // Routers and sessions must recognise the failure. Such a script has written nothing.
  if (result.type === 'error') return result;
  const lists = [read, written].map(
    (keys): Result => ({ type: 'list', items: keys.map((value) => ({ type: 'value', value })) }),
  );
  return { type: 'map', items: [{ type: 'flag', value: unlisted }, result, ...lists] };
}

/** Reports the keys of each script of the request, and returns the result without them. */
export function takeTouchedKeys(request: Request, result: Result, listener: ScriptListener | null): Result {
  if (request.type === 'program') {
    const { steps } = request;
    if (result.type === 'transaction')
      return {
        ...result,
        results: result.results.map((one, at) => takeTouchedKeys(steps[at], one, listener)),
      };
    for (const step of steps) takeTouchedKeys(step, result, listener);
  }
  if (request.type !== 'script') return result;
  if (result.type !== 'map' || result.items[0].type !== 'flag') {
    listener?.onScript(declaredKeys(request));
    return result;
  }
  const [read, written] = result.items
    .slice(2)
    .map((list) => itemsOf(list).flatMap((key) => bytesOf(key) ?? []));
  listener?.onScript({ read, written, unlisted: result.items[0].value });
  return result.items[1];
}

/** The best guess if no keys are reported, as when the outcome is unknown. */
export function declaredKeys({ keys, mode }: Script): TouchedKeys {
  return { read: keys, written: mode === 'write' ? keys : [], unlisted: false };
}
