/** How a large key of each type divides into parts that can be compared alone, and which parts a write of Redis' stream changes. */

import { itemsOf, type ReadReply, type Words } from '../../../protocol/kind_exchange.ts';
import type { Link } from '../export_run.ts';
import { bulkOf, toBuffer } from '../record.ts';
import { numberOf, streamOptionsOf, upper } from './translate.ts';

type Command = readonly Buffer[];

export interface PartsFormat {
  readonly sizeVerb: string;
  /** Yields the names of the parts. It misses none that is there all the time. */
  names(source: Link, key: Buffer, count: number, size: number): AsyncIterable<Buffer[]> | Iterable<Buffer[]>;
  read(key: Buffer, name: Buffer): Words;
  /** By verb. A write that only removes parts need not name them: the sizes show whether it did the same on both sides. */
  readonly changes: Readonly<Record<string, (words: Command) => Command>>;
}

/** The parts of a string are blocks of this size, named by their offsets. */
export const BLOCK_BYTES = 4096;
const BLOCKS_TOGETHER = 256;

const none = (): Command => [];
const first = (words: Command): Command => [words[2]];
const last = (words: Command): Command => words.slice(-1);
const all = (words: Command): Command => words.slice(2);
const evens = (words: Command): Command => words.filter((_word, at) => at % 2 === 0);
const fields = (words: Command): Command =>
  words.slice(2 + words.findIndex((word, at) => at >= 2 && upper(word) === 'FIELDS'));

function listedIds(words: Command): Command {
  const at = words.findLastIndex((word) => upper(word) === 'IDS');
  return words.slice(at + 2, at + 2 + numberOf(words[at + 1]));
}

/** By the answer of TYPE. Lists have no names for their parts: see `list_ends.ts`. */
export const PARTS: Readonly<Record<string, PartsFormat | undefined>> = {
  hash: {
    sizeVerb: 'HLEN',
    names: scan('HSCAN', evens),
    read: (key, name) => ['HGET', key, name],
    changes: {
      ...each('HSET HMSET', (words) => evens(all(words))),
      ...each('HSETNX HINCRBY', first),
      ...each('HPEXPIREAT HPERSIST', fields),
      HSETEX: (words) => evens(fields(words)),
      HDEL: all,
    },
  },
  set: {
    sizeVerb: 'SCARD',
    names: scan('SSCAN', (items) => items),
    read: (key, name) => ['SISMEMBER', key, name],
    changes: { SADD: all, SREM: all, SMOVE: last },
  },
  zset: {
    sizeVerb: 'ZCARD',
    names: scan('ZSCAN', evens),
    read: (key, name) => ['ZSCORE', key, name],
    changes: {
      // The options come first, and it does no harm to take one for a member.
      ZADD: (words) => evens(all(words).toReversed()),
      ZINCRBY: last,
      ZREM: all,
      ...each('ZPOPMIN ZPOPMAX ZREMRANGEBYRANK ZREMRANGEBYSCORE ZREMRANGEBYLEX', none),
    },
  },
  stream: {
    sizeVerb: 'XLEN',
    names: entryIds,
    read: (key, id) => ['XRANGE', key, id, id],
    changes: {
      XADD: (words) => [words[streamOptionsOf(words).end]],
      XDEL: all,
      ...each('XDELEX XACKDEL', listedIds),
      // Groups and counters are compared whole.
      ...each('XTRIM XSETID XGROUP XCLAIM XACK XNACK XCFGSET XIDMPRECORD', none),
    },
  },
  string: {
    sizeVerb: 'STRLEN',
    *names(_source, _key, _count, size) {
      const names = blocks(0, size);
      while (names.length > 0) yield names.splice(0, BLOCKS_TOGETHER);
    },
    read: (key, start) => ['GETRANGE', key, start, String(numberOf(start) + BLOCK_BYTES - 1)],
    changes: {
      SETBIT: ([, , bit]) => blocks(numberOf(bit) / 8, 1 / 8),
      SETRANGE: ([, , start, bytes]) => blocks(numberOf(start), bytes.length),
      BITFIELD: (words) =>
        words.flatMap((word, at) => {
          if (at < 2 || !/^(SET|INCRBY)$/.test(upper(word))) return [];
          const [bits, place] = [numberOf(words[at + 1].subarray(1)), String(words[at + 2])];
          return blocks(
            (place.startsWith('#') ? bits * Number(place.slice(1)) : Number(place)) / 8,
            bits / 8,
          );
        }),
      // What a string has grown by is always compared.
      APPEND: none,
    },
  },
};

/** The names of the blocks that hold these bytes. */
export function blocks(start: number, bytes: number): Buffer[] {
  const names: Buffer[] = [];
  for (let at = start - (start % BLOCK_BYTES); at < start + bytes; at += BLOCK_BYTES)
    names.push(toBuffer(String(at)));
  return names;
}

/** Equal replies give equal texts, and no text begins with another. */
export function replyText(reply: ReadReply): string {
  if (reply.type === 'array') return `[${itemsOf(reply).map(replyText).join('')}]`;
  const text =
    'text' in reply
      ? reply.text
      : reply.type === 'bulk'
        ? bulkOf(reply)?.toString('latin1')
        : String(reply.value);
  return `,${text?.length}:${text}`;
}

function each(verbs: string, change: (words: Command) => Command): PartsFormat['changes'] {
  return Object.fromEntries(verbs.split(' ').map((verb) => [verb, change]));
}

function scan(verb: string, namesOf: (items: Command) => Command): PartsFormat['names'] {
  return async function* (source, key, count) {
    let cursor = '0';
    do {
      const [next, page] = await readItems(source, [verb, key, cursor, 'COUNT', String(count)]);
      yield [...namesOf(itemsOf(page).flatMap((item) => bulkOf(item) ?? []))];
      cursor = String(bulkOf(next));
    } while (cursor !== '0');
  };
}

/** It stops after `size` entries, since the later ones are new, and their writes name them. */
async function* entryIds(source: Link, key: Buffer, count: number, size: number): AsyncGenerator<Buffer[]> {
  // Each page begins with the last entry of the one before: Redis 6.0 has no exclusive ranges.
  for (let [from, left] = [toBuffer('-'), size]; left > 0; left -= count) {
    const entries = await readItems(source, ['XRANGE', key, from, '+', 'COUNT', String(count + 1)]);
    const ids = entries.flatMap((entry) => bulkOf(itemsOf(entry)[0]) ?? []);
    yield ids;
    if (ids.length <= count) return;
    from = ids[count];
  }
}

/** The key cannot be compared in parts now: it has another type, or a part exceeds a limit. */
export class NotInParts extends Error {}

/** @throws NotInParts */
export async function readParts(link: Link, commands: readonly Words[]): Promise<ReadReply[]> {
  const replies = await link.send(commands);
  if (replies.some(({ type }) => type === 'error')) throw new NotInParts();
  return replies;
}

/** @throws NotInParts */
export async function readItems(link: Link, command: Words): Promise<readonly ReadReply[]> {
  return itemsOf((await readParts(link, [command]))[0]);
}
