/** Reads RESP2 and RESP3 into the model's replies. Unlike the product's reader, it keeps their types. */
import { ErrorReply, type Reply, textOf } from '../../model/reply.ts';

export interface Received {
  readonly reply: Reply;
  /** Its first byte. */
  readonly type: string;
  /** Some part of it has a type that RESP2 lacks. */
  readonly needsResp3: boolean;
}

export class RespReader {
  #text = '';
  #at = 0;
  #needsResp3 = false;

  get isMidReply(): boolean {
    return this.#at < this.#text.length;
  }

  push(bytes: Uint8Array): void {
    this.#text = this.#text.slice(this.#at) + textOf(bytes);
    this.#at = 0;
  }

  /** Null until a whole reply has arrived. @throws Error if it is no RESP. */
  next(): Received | null {
    const start = this.#at;
    this.#needsResp3 = false;
    const reply = this.#value();
    if (reply !== undefined) return { reply, type: this.#text[start], needsResp3: this.#needsResp3 };
    this.#at = start;
    return null;
  }

  #value(): Reply | undefined {
    const end = this.#text.indexOf('\r\n', this.#at);
    if (end < 0) return undefined;
    const [type, rest] = [this.#text[this.#at], this.#text.slice(this.#at + 1, end)];
    this.#at = end + 2;
    this.#needsResp3 ||= !'+-:$*'.includes(type);
    if ('+,('.includes(type)) return rest;
    if (type === '-') return new ErrorReply(rest);
    if (type === ':') return Number.isSafeInteger(Number(rest)) ? Number(rest) : BigInt(rest);
    if (type === '#') return Number(rest === 't');
    if (type === '_' || rest === '-1') return null;
    if (!'$=*~>%'.includes(type) || !/^\d+$/.test(rest))
      throw new Error(`not RESP: ${JSON.stringify(type + rest)}`);
    if (type === '$' || type === '=')
      return this.#string(Number(rest))?.slice(type === '=' ? 'txt:'.length : 0);
    return this.#items(Number(rest) * (type === '%' ? 2 : 1));
  }

  #string(length: number): string | undefined {
    const end = this.#at + length;
    if (end + 2 > this.#text.length) return undefined;
    if (!this.#text.startsWith('\r\n', end)) throw new Error('a string has another length than it states');
    this.#at = end + 2;
    return this.#text.slice(end - length, end);
  }

  #items(count: number): Reply[] | undefined {
    const items: Reply[] = [];
    while (items.length < count) {
      const item = this.#value();
      if (item === undefined) return undefined;
      items.push(item);
    }
    return items;
  }
}
