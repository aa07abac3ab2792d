/** A reply to a client, before a codec turns it into bytes. */

import { utf8 } from '../codec/bytes.ts';
import { mapValues, type ValueRun } from '../codec/value_run.ts';
import type { ErrorCode, ListShape } from '../kv/requests/result.ts';

export type Reply =
  | { readonly type: 'simple'; readonly text: string }
  /** `text` starts with `ERR` or a similar word. After `ERRORS CODES`, `code` replaces `ERR`. */
  | { readonly type: 'error'; readonly text: string; readonly code?: FailureCode }
  | { readonly type: 'integer'; readonly value: number | bigint }
  | { readonly type: 'bulk'; readonly value: Uint8Array | null }
  | { readonly type: 'array'; readonly items: readonly Reply[] }
  /** RESP2 sends both as arrays. The items of a map are names and values, alternating. */
  | { readonly type: 'map' | 'set'; readonly items: readonly Reply[]; readonly isFlatInScripts?: true }
  /** A map that RESP2 sends as one flat array, with the items of any array value inlined. */
  | { readonly type: 'flat-map'; readonly items: readonly Reply[] }
  /** The items as RESP2 sends them. `inResp3` has the difference. */
  | { readonly type: 'pairs' | 'pair-map'; readonly items: readonly Reply[] }
  /** RESP2 has no booleans, so there it is sent as 1 or 0. */
  | { readonly type: 'boolean'; readonly value: boolean }
  /** Text for people to read. RESP2 sends it as a bulk string. */
  | { readonly type: 'verbatim'; readonly text: string | Uint8Array; readonly format?: string }
  /** An integer of any length. RESP2 sends it as a bulk string. */
  | { readonly type: 'big-number'; readonly text: string }
  /** RESP2 has no doubles, so there it is sent as a bulk string, or as a simple one if it is the value of a sample. */
  | { readonly type: 'double'; readonly value: number; readonly isSample?: boolean | undefined }
  /** Several pushes that answer one command, as SUBSCRIBE's confirmations do. RESP2 sends each as an array. */
  | { readonly type: 'pushes'; readonly pushes: readonly (readonly Reply[])[] }
  /** Only the header of a list, whose items are sent after it. */
  | ({ readonly type: 'list-head' } & ListShape)
  /** Another reply in RESP2 than in RESP3. */
  | { readonly type: 'by-protocol'; readonly 2: Reply; readonly 3: Reply }
  /** A null array. */
  | { readonly type: 'no-array' };

export type ListReply = Extract<Reply, { items: unknown }>;

/** An array of bulk strings that is written without an object for each: see `ValueList`. */
export class BulkArray {
  readonly type = 'array';
  readonly runs: readonly ValueRun[];

  constructor(runs: readonly ValueRun[]) {
    this.runs = runs;
  }

  get items(): readonly Reply[] {
    return mapValues(this.runs, bulkReply);
  }
}

/**
 * A list whose items are made when somebody takes them, so that its reply needs no more memory than its result. Code that may meet a
 * long one uses `lengthOf` and `eachOf`, or `reply_parts.ts`.
 */
export class LazyList {
  readonly type: 'array' | 'map' | 'set';
  readonly length: number;
  readonly each: () => Iterable<Reply>;
  #items: readonly Reply[] | null = null;

  constructor(type: LazyList['type'], length: number, each: () => Iterable<Reply>) {
    this.type = type;
    this.length = length;
    this.each = each;
  }

  /** Makes all items at once. */
  get items(): readonly Reply[] {
    this.#items ??= [...this.each()];
    return this.#items;
  }
}

/** A list with more items is made lazily. */
const EAGER_ITEMS_MAX = 4096;

export function lengthOf(list: ListReply): number {
  return list instanceof LazyList ? list.length : list.items.length;
}

export function eachOf(list: ListReply): Iterable<Reply> {
  return list instanceof LazyList ? list.each() : list.items;
}

/** A list with one reply for each item. `replyTo` may be called late, and more than once for an item. */
export function listReply<Item>(
  type: LazyList['type'],
  items: readonly Item[],
  replyTo: (item: Item) => Reply,
): Reply {
  if (items.length <= EAGER_ITEMS_MAX) return { type, items: items.map(replyTo) };
  return new LazyList(type, items.length, () => items.values().map(replyTo));
}

/** Builds only the reply that the client's protocol needs. */
export function replyByProtocol(replyIn: (protocol: 2 | 3) => Reply): Reply {
  return {
    type: 'by-protocol',
    get 2() {
      return replyIn(2);
    },
    get 3() {
      return replyIn(3);
    },
  };
}

export function inProtocol(reply: Reply, protocol: 2 | 3): Reply {
  return reply.type === 'by-protocol' ? inProtocol(reply[protocol], protocol) : reply;
}

export const OK: Reply = { type: 'simple', text: 'OK' };
export const QUEUED: Reply = { type: 'simple', text: 'QUEUED' };
export const NO_LIST: Reply = { type: 'no-array' };
export const PONG: Reply = { type: 'simple', text: 'PONG' };

/** The error codes that clients see: see `ErrorCode`. Errors in the command itself have none. */
export type FailureCode = Exclude<ErrorCode, 'invalid' | 'aborted'>;

/** Redis' modules send these errors without a code. */
const UNCODED = /^(CMS: |TopK: |WITHCOUNT keyword expected$)/;

export function errorReply(message: string): Reply {
  return { type: 'error', text: UNCODED.test(message) ? message : `ERR ${message}` };
}

/** Redis' clients wait and try again after LOADING, so that word stays the first. */
export function failureReply(code: FailureCode, message: string): Reply {
  return { type: 'error', text: message.startsWith('LOADING ') ? message : `ERR ${message}`, code };
}

/** Replaces `ERR` by the error code: `UNAVAILABLE no leader`. */
export function withCodes(reply: Reply): Reply {
  if (reply instanceof LazyList)
    return new LazyList(reply.type, reply.length, () => Iterator.from(reply.each()).map(withCodes));
  if (reply.type === 'array') return { type: 'array', items: reply.items.map(withCodes) };
  if (reply.type !== 'error' || reply.code === undefined) return reply;
  return { type: 'error', text: reply.text.replace(/^ERR/, reply.code.toUpperCase()) };
}

/**
 * Replaces `ERR` by a Redis error code. Clients retry after TRYAGAIN and CLUSTERDOWN, so only a command that
 * certainly did not execute gets those. An unknown outcome stays ERR.
 * @param retry The code for `unavailable`.
 */
export function withRedisCodes(reply: Reply, retry: 'TRYAGAIN' | 'CLUSTERDOWN' | 'ERR'): Reply {
  if (reply.type !== 'error' || (reply.code !== 'unavailable' && reply.code !== 'overloaded')) return reply;
  return { type: 'error', text: reply.text.replace(/^ERR/, reply.code === 'overloaded' ? 'OOM' : retry) };
}

/** An error that starts with its own code instead of ERR, on every connection. */
export function codedReply(
  code: 'NOAUTH' | 'WRONGPASS' | 'NOPERM' | 'NOPROTO' | 'NOSCRIPT' | 'NOTBUSY' | 'EXECABORT' | 'CLUSTERDOWN',
  message: string,
): Reply {
  return { type: 'error', text: `${code} ${message}` };
}

export type Plain =
  string | number | Uint8Array | null | readonly Plain[] | { readonly [name: string]: Plain };

/** Texts become bulk strings, numbers integers, objects maps. */
export function replyOf(plain: Plain): Reply {
  if (typeof plain === 'number') return { type: 'integer', value: plain };
  if (typeof plain === 'string') return bulkReply(utf8(plain));
  if (plain === null || plain instanceof Uint8Array) return bulkReply(plain);
  if (Array.isArray(plain)) return { type: 'array', items: plain.map(replyOf) };
  return { type: 'map', items: Object.entries(plain).flatMap((entry) => entry.map(replyOf)) };
}

export function itemsInResp2({ type, items }: ListReply): readonly Reply[] {
  return type === 'flat-map' ? items.flatMap((item) => (item.type === 'array' ? item.items : item)) : items;
}

/** A script gets the arrays of nested maps inlined too. */
export function itemsInScript(reply: ListReply): readonly Reply[] {
  return itemsInResp2('isFlatInScripts' in reply ? { type: 'flat-map', items: reply.items } : reply);
}

/** RESP3 groups the items of `pairs` by two, and sends the pairs of a `pair-map` as a map. */
export function inResp3(reply: ListReply): {
  readonly type: 'array' | 'map' | 'set';
  readonly items: readonly Reply[];
} {
  const { type, items } = reply;
  if (type === 'pair-map')
    return { type: 'map', items: items.flatMap((pair) => (pair.type === 'array' ? pair.items : pair)) };
  if (type !== 'pairs') return { type: type === 'flat-map' ? 'map' : type, items };
  const pairs: Reply[] = [];
  for (let at = 0; at < items.length; at += 2) pairs.push({ type: 'array', items: items.slice(at, at + 2) });
  return { type: 'array', items: pairs };
}

/** The answer of TIME: seconds since 1970, and microseconds. */
export function timeReply(ms: number): Reply {
  return replyOf([String(Math.floor(ms / 1000)), String(Math.floor((ms % 1000) * 1000))]);
}

export function bulkReply(value: Uint8Array | null): Reply {
  return { type: 'bulk', value };
}

export const SYNTAX_ERROR = errorReply('syntax error');
