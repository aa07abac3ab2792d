/**
 * Scan cursors in scripts. Lua prints numbers with 14 digits, so scripts get short cursors. The leader maps each one to the
 * key at which the scan continues, as any node does for a RESP client.
 *
 * The client may be connected to another node. So a request carries the keys of the cursors that it mentions, and a result
 * carries the keys of the script's latest cursors. Both nodes can then resolve them.
 */
import { fromUtf8 } from '../codec/bytes.ts';
import type { Request, Script } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';

/** A node's table of short cursors. */
export interface CursorMemory {
  readonly isEmpty: boolean;
  /** Assigns the key a 14-digit cursor. */
  rememberForScript(key: Uint8Array, user: string): bigint;
  /** Records a cursor that another node issued. */
  learn(cursor: bigint, key: Uint8Array, user: string): void;
  find(cursor: bigint, user: string): Uint8Array | null;
}

type Carried = NonNullable<Script['cursors']>[number];

/** Limits on the cursors that one request or result carries. */
const CARRIED_MAX = 100;
const CARRIED_BYTES_MAX = 256 * 1024;
/** The search for cursors skips longer words, and stops after `SEARCHED_BYTES_MAX`. */
const WORD_BYTES_MAX = 4096;
const SEARCHED_BYTES_MAX = 256 * 1024;
/** Script cursors have 14 digits, and RESP cursors up to 16. */
const [DIGITS_MIN, DIGITS_MAX] = [14, 16];
const [ZERO, NINE] = [0x30, 0x39];

/** On the client's node: adds the user and any mentioned cursors to a script before it goes to the leader. */
export function withCursors(script: Script, user: string, memory: CursorMemory): Script {
  if (memory.isEmpty) return { ...script, user };
  const carried = new RecentCursors();
  let bytes = 0;
  for (const word of [script.source].concat(script.keys, script.args)) {
    if (word.length > WORD_BYTES_MAX) continue;
    bytes += word.length;
    if (bytes > SEARCHED_BYTES_MAX) break;
    for (const cursor of numbersIn(word)) {
      const key = memory.find(cursor, user);
      if (key !== null) carried.add(cursor, key);
    }
  }
  return { ...script, user, cursors: carried.all };
}

/** On the client's node: records the cursors attached to script results, and returns the result without them. */
export function takeCursors(request: Request, result: Result, memory: CursorMemory): Result {
  if (request.type === 'program' && result.type === 'transaction') {
    const results = result.results.map((item, at) => takeCursors(request.steps[at], item, memory));
    return { ...result, results };
  }
  if (request.type !== 'script' || request.user === undefined || result.type !== 'map') return result;
  const { items } = result;
  // Other maps are RESP3 forms: see `protocol/script_forms.ts`.
  if (items[0].type !== 'ok') return result;
  for (let at = 2; at < items.length; at += 2) {
    const [cursor, key] = [items[at], items[at + 1]];
    if (cursor.type === 'count' && key.type === 'value' && key.value !== null)
      memory.learn(BigInt(cursor.count), key.value, request.user);
  }
  return items[1];
}

/** At the leader: the cursors of one run of a script. */
export class ScriptCursors {
  readonly #memory: () => CursorMemory;
  readonly #user: string;
  readonly #given = new RecentCursors();

  constructor({ user = '', cursors = [] }: Script, memory: () => CursorMemory) {
    this.#memory = memory;
    this.#user = user;
    for (const { cursor, key } of cursors) memory().learn(BigInt(cursor), key, user);
  }

  /** The function that gives a key its short cursor. */
  get remember(): (key: Uint8Array) => bigint {
    return (key) => {
      const cursor = this.#memory().rememberForScript(key, this.#user);
      this.#given.add(cursor, key);
      return cursor;
    };
  }

  find(cursor: bigint): Uint8Array | null {
    return this.#memory().find(cursor, this.#user);
  }

  /** Wraps the result in a map: the result under `ok`, then each cursor with its key. */
  attachTo(result: Result): Result {
    const { all } = this.#given;
    if (all.length === 0 || result.type === 'error' || result.type === 'script-error') return result;
    const pairs = all.flatMap(({ cursor, key }): Result[] => [
      { type: 'count', count: cursor },
      { type: 'value', value: key },
    ]);
    return { type: 'map', items: [{ type: 'ok' }, result, ...pairs] };
  }
}

/** Keeps the most recent cursors, within the limits. */
class RecentCursors {
  readonly all: Carried[] = [];
  #bytes = 0;

  add(cursor: bigint, key: Uint8Array): void {
    this.all.push({ cursor: Number(cursor), key });
    this.#bytes += key.length;
    while (this.all.length > CARRIED_MAX || this.#bytes > CARRIED_BYTES_MAX)
      this.#bytes -= this.all.shift()?.key.length ?? 0;
  }
}

/** Finds the numbers that have as many digits as a short cursor. */
function numbersIn(word: Uint8Array): bigint[] {
  const numbers: bigint[] = [];
  let start = 0;
  for (let at = 0; at <= word.length; at++) {
    if (at < word.length && word[at] >= ZERO && word[at] <= NINE) continue;
    if (at - start >= DIGITS_MIN && at - start <= DIGITS_MAX)
      numbers.push(BigInt(fromUtf8(word.subarray(start, at))));
    start = at + 1;
  }
  return numbers;
}
