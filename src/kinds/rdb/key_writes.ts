/** Collects the commands that restore one key of an RDB file. They are those of an export's records, with members joined. */

import { MEMBER_DEADLINE_MS_MAX } from '../../kv/records/member_times.ts';
import { TIME_MS_MAX } from '../../kv/requests/request.ts';
import { DEFAULT_LIMITS } from '../../protocol/command.ts';
import type { Words } from '../../protocol/kind_exchange.ts';
import { type Reading, TOO_LONG } from './rdb_input.ts';

export type KeyPart =
  | { readonly type: 'command'; readonly key: Buffer; readonly words: Buffer[] }
  /** Something of the key, or all of it, that cannot be carried over. */
  | { readonly type: 'omission'; readonly key: Buffer; readonly why: string };

export type KeyReading<Result = void> = Reading<Result, KeyPart>;

/** The members of one key are joined into commands of about this size. */
export const JOINED_WORDS_MAX = 2048;
export const JOINED_BYTES_MAX = 256 * 1024;
const NOTHING: readonly KeyPart[] = [];

/** Each method returns the parts that are ready, which the reader must yield. */
export class KeyWrites {
  readonly key: Buffer;
  /** False for a RESTORE of peer revision 21. */
  takesFarFields = true;
  /** The command that still takes members, or null. */
  #open: Buffer[] | null = null;
  #openBytes = 0;
  /** Commands that must follow `#open`. */
  #later: KeyPart[] = [];
  /** Each reason is given once. */
  #reasons: Set<string> | null = null;

  constructor(key: Buffer) {
    this.key = key;
  }

  command(...words: Words): readonly KeyPart[] {
    return this.commandOf(words);
  }

  commandOf(words: Words): readonly KeyPart[] {
    const buffers = words.map(toBuffer);
    if (buffers.some(isTooLong)) return this.omitLongValue();
    return [...this.flush(), { type: 'command', key: this.key, words: buffers }];
  }

  /** @param verb The same for all members of the key. */
  member(verb: string, ...words: Buffer[]): readonly KeyPart[] {
    if (words.some(isTooLong)) return this.omitLongValue();
    const bytes = words.reduce((sum, { length }) => sum + length, 0);
    const isFull =
      (this.#open?.length ?? 0) >= JOINED_WORDS_MAX || this.#openBytes + bytes > JOINED_BYTES_MAX;
    const ready = isFull ? this.flush() : NOTHING;
    this.#open ??= [Buffer.from(verb), this.key];
    this.#open.push(...words);
    this.#openBytes += bytes;
    return ready;
  }

  /** @param expiresAtMs Null for a lasting field. */
  field(name: Buffer, value: Buffer, expiresAtMs: number | null): readonly KeyPart[] {
    const ready = this.member('HSET', name, value);
    if (expiresAtMs === null || isTooLong(name) || isTooLong(value)) return ready;
    if (expiresAtMs > TIME_MS_MAX && !this.takesFarFields)
      return [...ready, ...this.omit('a field expires after the year 5138: in the copy it never does')];
    const atMs = Math.min(expiresAtMs, MEMBER_DEADLINE_MS_MAX);
    const words = ['HPEXPIREAT', this.key, String(atMs), 'FIELDS', '1', name].map(toBuffer);
    this.#later.push({ type: 'command', key: this.key, words });
    return ready;
  }

  flush(): readonly KeyPart[] {
    if (this.#open === null) return NOTHING;
    const ready: KeyPart[] = [{ type: 'command', key: this.key, words: this.#open }, ...this.#later];
    this.#open = null;
    this.#openBytes = 0;
    this.#later = [];
    return ready;
  }

  omit(why: string): readonly KeyPart[] {
    this.#reasons ??= new Set();
    if (this.#reasons.has(why)) return NOTHING;
    this.#reasons.add(why);
    return [{ type: 'omission', key: this.key, why }];
  }

  omitLongValue(): readonly KeyPart[] {
    return this.omit(`a value has over ${DEFAULT_LIMITS.valueBytes} bytes (max value bytes)`);
  }
}

/** A view, not a copy, of bytes. */
export function toBuffer(word: string | Uint8Array): Buffer {
  if (typeof word === 'string') return Buffer.from(word);
  return Buffer.isBuffer(word) ? word : Buffer.from(word.buffer, word.byteOffset, word.length);
}

function isTooLong(word: Buffer): boolean {
  return word === TOO_LONG || word.length > DEFAULT_LIMITS.valueBytes;
}
