/**
 * Finds what Redis holds and the copy cannot. The comparison would miss these things, because it reads both sides only with the
 * commands that both have.
 */

import { printable } from '../../../protocol/arguments.ts';
import {
  bulkBytesOf,
  type Exporting,
  type ExportRecord,
  integerOf,
  itemsOf,
  type ReadReply,
  type Words,
} from '../../../protocol/kind_exchange.ts';

/** The default of Redis' `stream-idmp-duration` and `stream-idmp-maxsize`. */
const IDEMPOTENCY_DEFAULT = 100;

/**
 * What lies outside the copied databases.
 * @param info The text of INFO EVERYTHING; null if Redis refuses it.
 */
export function omissionsOfServer(info: string | null, copied: readonly number[]): string[] {
  if (info === null)
    return ['other databases, functions and search indexes, if there are any: Redis refuses INFO'];
  const omissions = [...info.matchAll(/^db(\d+):keys=(\d+)/gm)]
    .filter(([, number]) => !copied.includes(Number(number)))
    .map(([, number, keys]) => `database ${number}, with ${counted(Number(keys), 'key')}`);
  const numberOf = (field: string): number =>
    Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(info)?.[1] ?? 0);
  const [functions, indexes] = [numberOf('number_of_functions'), numberOf('search_number_of_indexes')];
  if (functions > 0) omissions.push(`${counted(functions, 'function')} (FUNCTION LIST)`);
  if (indexes > 0) omissions.push(`${counted(indexes, 'search index', 'search indexes')} (FT._LIST)`);
  return omissions;
}

/** Runs the export of a key in Redis, and adds a warning for each thing that its records leave out. */
export function* withOmissions(key: Uint8Array, exporting: Exporting): Exporting {
  const found = new KeyOmissions(key);
  for (let next = exporting.next([]); next.done !== true; ) {
    const step = next.value;
    let replies: readonly ReadReply[];
    try {
      replies = yield step;
    } catch (error) {
      next = exporting.throw(error);
      continue;
    }
    if ('records' in step) yield* found.checkFields(step.records);
    else if ('send' in step)
      for (const [at, words] of step.send.entries()) found.checkReply(words, replies[at]);
    next = exporting.next(replies);
  }
  for (const warning of found.describe()) yield { warning };
}

class KeyOmissions {
  readonly #key: Uint8Array;
  #expiringFields = 0;
  /** Why Redis does not tell the expiry of fields. */
  #refusal: string | null = null;
  #releasedEntries = 0;
  #hasIdempotency = false;

  constructor(key: Uint8Array) {
    this.#key = key;
  }

  *checkFields(records: readonly ExportRecord[]): Exporting {
    const fields = records.filter(({ words }) => words[0] === 'HSET').map(({ words }) => words[2]);
    if (fields.length === 0) return;
    const [reply] = yield { send: [['HPEXPIRETIME', this.#key, 'FIELDS', String(fields.length), ...fields]] };
    if (reply.type === 'error') {
      // Before version 7.4, fields cannot expire. A key that has changed its type is reported by its export.
      if (!/^(ERR unknown command|WRONGTYPE)/.test(reply.text)) this.#refusal = reply.text;
      return;
    }
    // -1 is a lasting field, and -2 one that has gone since it was read.
    this.#expiringFields += itemsOf(reply).filter((time) => integerOf(time) >= 0).length;
  }

  checkReply([verb, part]: Words, reply: ReadReply): void {
    const items = reply.type === 'array' ? itemsOf(reply) : [];
    // An entry that XNACK has released has no consumer, and an idle time of -1.
    if (verb === 'XPENDING')
      this.#releasedEntries += items.filter((one) => integerOf(itemsOf(one)[2]) < 0).length;
    if (verb !== 'XINFO' || part !== 'STREAM') return;
    for (let at = 0; at < items.length; at += 2) {
      const name = printable(bulkBytesOf(items[at]) ?? new Uint8Array(0));
      if (name === 'iids-tracked') this.#hasIdempotency ||= integerOf(items[at + 1]) > 0;
      else if (name.startsWith('idmp-'))
        this.#hasIdempotency ||= integerOf(items[at + 1]) !== IDEMPOTENCY_DEFAULT;
    }
  }

  *describe(): Generator<string> {
    const key = `'${printable(this.#key)}'`;
    if (this.#expiringFields > 0)
      yield `the hash ${key} has ${counted(this.#expiringFields, 'field')} with an expiry (HEXPIRE): in the copy no field expires`;
    if (this.#refusal !== null) yield `the hash ${key} may have fields with an expiry: ${this.#refusal}`;
    if (this.#hasIdempotency)
      yield `the stream ${key} has idempotency ids or settings (XADD IDMP, XCFGSET): they are left out`;
    if (this.#releasedEntries > 0)
      yield `the stream ${key} has ${counted(this.#releasedEntries, 'released entry', 'released entries')} (XNACK): in the copy a consumer with an empty name holds them`;
  }
}

export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}
