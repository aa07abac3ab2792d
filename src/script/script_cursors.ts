/**
 * Scan cursors in scripts. A script keeps numbers in doubles and prints them with 14 digits, so its cursors are short: the leader
 * remembers the key under a number, as any node does for a client of RESP.
 *
 * The client may be connected to another node. So the keys travel: a request carries those of the cursors that its words name, and the
 * result those of the last cursors that the script got. Both nodes then know the numbers.
 *
 * A node of an earlier version names no user in the request. Its scripts get the long cursors that it can read.
 */
import { fromUtf8 } from '../codec/bytes.ts';
import type { Request, Script } from '../kv/request.ts';
import type { Result } from '../kv/result.ts';

/** The cursors of a node. */
export interface CursorMemory {
  readonly isEmpty: boolean;
  /** Gives the key a number of 14 digits. */
  rememberForScript(key: Uint8Array, user: string): bigint;
  /** Takes over a cursor that another node gave out. */
  learn(cursor: bigint, key: Uint8Array, user: string): void;
  find(cursor: bigint, user: string): Uint8Array | null;
}

type Carried = NonNullable<Script['cursors']>[number];

/** Of one request or result. */
const CARRIED_MAX = 100;
const CARRIED_BYTES_MAX = 256 * 1024;
/** Cursors are looked for in words up to this length, and in so many bytes in all. */
const WORD_BYTES_MAX = 4096;
const SEARCHED_BYTES_MAX = 256 * 1024;
/** Of remembered cursors: those of scripts, and those of RESP. */
const [DIGITS_MIN, DIGITS_MAX] = [14, 16];
const [ZERO, NINE] = [0x30, 0x39];

/** At the client's node: the script as it is sent to the leader. */
export function withCursors(script: Script, user: string, memory: CursorMemory): Script {
  if (memory.isEmpty) return { ...script, user };
  const carried = new CarriedCursors();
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

/** At the client's node: learns the cursors that came with the results of scripts, and returns the result without them. */
export function takeCursors(request: Request, result: Result, memory: CursorMemory): Result {
  if (request.type === 'program' && result.type === 'transaction') {
    const results = result.results.map((item, at) => takeCursors(request.steps[at], item, memory));
    return { ...result, results };
  }
  // No script can answer with a map itself.
  if (request.type !== 'script' || request.user === undefined || result.type !== 'map') return result;
  const { items } = result;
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
  readonly #user: string | undefined;
  readonly #given = new CarriedCursors();

  constructor({ user, cursors = [] }: Script, memory: () => CursorMemory) {
    this.#memory = memory;
    this.#user = user;
    if (user === undefined) return;
    for (const { cursor, key } of cursors) memory().learn(BigInt(cursor), key, user);
  }

  /** Null: the script gets long cursors. */
  get remember(): ((key: Uint8Array) => bigint) | null {
    const user = this.#user;
    if (user === undefined) return null;
    return (key) => {
      const cursor = this.#memory().rememberForScript(key, user);
      this.#given.add(cursor, key);
      return cursor;
    };
  }

  find(cursor: bigint): Uint8Array | null {
    return this.#user === undefined ? null : this.#memory().find(cursor, this.#user);
  }

  /** A map: the script's result under `ok`, then the key of each cursor. */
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

/** Keeps the last few. */
class CarriedCursors {
  readonly all: Carried[] = [];
  #bytes = 0;

  add(cursor: bigint, key: Uint8Array): void {
    this.all.push({ cursor: Number(cursor), key });
    this.#bytes += key.length;
    while (this.all.length > CARRIED_MAX || this.#bytes > CARRIED_BYTES_MAX)
      this.#bytes -= this.all.shift()?.key.length ?? 0;
  }
}

/** The runs of digits that are as long as a remembered cursor. */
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
