/**
 * Finds what Redis holds and the copy cannot. The comparison would miss these things, because it reads both sides only with the
 * commands that both have.
 */

import { OTHER_PROJECTION } from '../../../kinds/rdb/read_module.ts';
import { IDEMPOTENCY_DEFAULT } from '../../../kinds/rdb/read_stream.ts';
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
import { notWhole } from '../record.ts';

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
  const indexes = Number(/^search_number_of_indexes:(\d+)/m.exec(info)?.[1] ?? 0);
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
    if ('records' in step) found.checkRecords(step.records);
    else if ('send' in step)
      for (const [at, words] of step.send.entries()) found.checkReply(words, replies[at]);
    next = exporting.next(replies);
  }
  for (const warning of found.describe()) yield { warning };
}

class KeyOmissions {
  readonly #key: Uint8Array;
  #isReduced = false;
  #hasIdempotency = false;

  constructor(key: Uint8Array) {
    this.#key = key;
  }

  checkRecords(records: readonly ExportRecord[]): void {
    this.#isReduced ||= records.some(({ words }) => words[0] === 'VPROJECT');
  }

  checkReply([verb, part]: Words, reply: ReadReply): void {
    const items = reply.type === 'array' ? itemsOf(reply) : [];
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
    if (this.#isReduced) yield notWhole(this.#key, OTHER_PROJECTION);
    if (this.#hasIdempotency)
      yield `the stream ${key} has idempotency ids or settings (XADD IDMP, XCFGSET): they are left out`;
  }
}

export function farExpiry(key: Uint8Array): string {
  return `the key '${printable(key)}' expires after the year 5138: in the copy it never does`;
}

export function counted(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}
