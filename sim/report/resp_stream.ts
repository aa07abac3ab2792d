/**
 * Describes one direction of a connection in Redis' protocol: commands as a user would type them, and answers as values. A
 * script goes by its first line, also where a command gives only its hash.
 */
import { createHash } from 'node:crypto';
import { concatBytes, fromUtf8 } from '../../src/codec/bytes.ts';
import { shortLine } from './short_line.ts';

type Value = string | readonly Value[];

interface Aggregate {
  readonly isPush: boolean;
  readonly items: Value[];
  left: number;
}

const LINE_END = 0x0a;
const WORD_LENGTH_MAX = 48;
const ITEMS_KEPT_MAX = 40;
const DEPTH_MAX = 32;
/** A script must be kept whole, for its hash. */
const STRING_BYTES_KEPT_MAX = 1 << 20;
const SUBSCRIBES = /^[ps]?(un)?subscribe$/i;

export class RespStream {
  /** Null on the side of the commands. */
  readonly #requests: RespStream | null;
  /** The titles of scripts, by their hashes. */
  readonly #scripts = new Map<string, string>();
  readonly #open: Aggregate[] = [];
  #hasSubscribed = false;
  /** The pieces of the current line or string. */
  #pieces: Uint8Array[] = [];
  #keptBytes = 0;
  /** The bytes that the current string still lacks, with its line end. 0 while a line is read. */
  #bytesLeft = 0;
  #texts: string[] = [];
  #isMalformed = false;

  /** @param requests For the side of the answers: the other direction. */
  constructor(requests: RespStream | null) {
    this.#requests = requests;
  }

  /** The commands or answers that these bytes complete. Null from the first byte on that breaks the protocol. */
  push(bytes: Uint8Array): string[] | null {
    this.#texts = [];
    for (let at = 0; at < bytes.length && !this.#isMalformed;) {
      const isString = this.#bytesLeft > 0;
      const end = isString ? at + this.#bytesLeft : bytes.indexOf(LINE_END, at) + 1 || bytes.length + 1;
      const piece = bytes.subarray(at, end);
      at += piece.length;
      if (isString) this.#bytesLeft -= piece.length;
      // The bytes are only valid during this call.
      if (this.#keptBytes < STRING_BYTES_KEPT_MAX) this.#pieces.push(new Uint8Array(piece));
      this.#keptBytes += piece.length;
      if (end > bytes.length) break;
      const text = fromUtf8(concatBytes(this.#pieces)).slice(0, -2);
      this.#pieces = [];
      this.#keptBytes = 0;
      if (isString) this.#onValue(text);
      else this.#onLine(text[0], text.slice(1));
    }
    return this.#isMalformed ? null : this.#texts;
  }

  #onLine(type: string | undefined, rest: string): void {
    const length = /^\d{1,10}$/.test(rest) ? Number(rest) : null;
    if (type === undefined) this.#isMalformed = true;
    else if (type === '-') this.#onValue(`error: ${rest}`);
    else if ('+:,(#'.includes(type)) this.#onValue(rest);
    else if (type === '_' || rest === '-1') this.#onValue('null');
    else if (length === null || !'$=!*~>%'.includes(type) || this.#open.length === DEPTH_MAX)
      this.#isMalformed = true;
    else if ('$=!'.includes(type)) this.#bytesLeft = length + 2;
    else if (length === 0) this.#onValue([]);
    else this.#open.push({ isPush: type === '>', items: [], left: type === '%' ? 2 * length : length });
  }

  #onValue(value: Value, kind: 'push' | 'plain' = 'plain'): void {
    const parent = this.#open.at(-1);
    if (parent === undefined) {
      if (this.#requests === null) this.#texts.push(shortLine(this.#describeCommand([value].flat())));
      else if (this.#isAnswer(value, kind)) this.#texts.push(shortLine(describeValue(value)));
      return;
    }
    if (parent.items.length < ITEMS_KEPT_MAX) parent.items.push(value);
    if (--parent.left > 0) return;
    this.#open.pop();
    this.#onValue(parent.items, parent.isPush ? 'push' : 'plain');
  }

  #isAnswer(value: Value, kind: 'push' | 'plain'): boolean {
    const first = typeof value === 'string' ? '' : String(value[0]);
    if (kind === 'push') return SUBSCRIBES.test(first);
    const requests = this.#requests ?? this;
    return !(requests.#hasSubscribed && /^[ps]?message$/.test(first));
  }

  #describeCommand(values: readonly Value[]): string {
    const words = values.map(String);
    const [name = '', first = ''] = words;
    this.#hasSubscribed ||= SUBSCRIBES.test(name);
    const source = /^eval(_ro)?$/i.test(name) ? 1 : /^script load$/i.test(`${name} ${first}`) ? 2 : null;
    if (source !== null && source < words.length) {
      const title = /[^\s[=-].*/.exec(words[source])?.[0] ?? '';
      this.#scripts.set(createHash('sha1').update(words[source]).digest('hex'), title);
      words[source] = title;
    } else if (/^evalsha/i.test(name)) words[1] = this.#scripts.get(first) ?? first.slice(0, 8);
    return words.map(quotedWord).join(' ');
  }
}

function quotedWord(word: string): string {
  const short = shortWord(word);
  return /^\S+$/.test(short) ? short : JSON.stringify(short);
}

function shortWord(word: string): string {
  return word.length > WORD_LENGTH_MAX ? `${word.slice(0, WORD_LENGTH_MAX)}...` : word;
}

function describeValue(value: Value): string {
  if (typeof value === 'string') return value === '' ? '""' : value;
  return `[${value.map((item) => describeValue(typeof item === 'string' ? shortWord(item) : item)).join(', ')}]`;
}
