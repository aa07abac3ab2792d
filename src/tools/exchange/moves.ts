/**
 * LMOVEM, ZMOVE and ZMOVEMEMBER, which a node lacks. Redis sends them as they were given, so only the keys tell what they have moved.
 * An import therefore reads that from the copy, once all earlier writes are applied, and sends the writes in one transaction.
 */

import { isWord } from '../../protocol/arguments.ts';
import {
  type Exporting,
  integerOf,
  itemsOf,
  type ReadReply,
  type Words,
} from '../../protocol/kind_exchange.ts';
import { bulkOf } from './record.ts';

type Command = readonly Buffer[];

const MOVES = { LMOVEM: moveElements, ZMOVE: moveRange, ZMOVEMEMBER: moveMembers };
const VERBS = Object.keys(MOVES) as (keyof typeof MOVES)[];
/** It is even, so a score stays with its member. */
const COMMAND_WORDS = 2048;

/** The source and the destination. Null for any other command. */
export function keysOfMove(words: Command): Command | null {
  return words.length > 3 && VERBS.some((verb) => isWord(words[0], verb)) ? words.slice(1, 3) : null;
}

/** Returns the writes that do the same. */
export function resolveMove(words: Command): Exporting<Words[]> {
  return MOVES[VERBS.find((verb) => isWord(words[0], verb)) ?? 'LMOVEM'](words);
}

/** `source destination LEFT|RIGHT LEFT|RIGHT [COUNT|EXACTLY count OBO|BULK]`. Redis sends it only if it has moved something. */
function* moveElements([, source, destination, ...words]: Command): Exporting<Words[]> {
  const [from, to, , count = '1', order] = words.map((word) => String(word).toUpperCase());
  const [length] = yield { ask: [['LLEN', source]] };
  const taken = Math.min(Number(count), integerOf(length));
  if (!(taken > 0)) return [];
  const [range, rest] =
    from === 'LEFT'
      ? [
          [0, taken - 1],
          [taken, -1],
        ]
      : [
          [-taken, -1],
          [0, -taken - 1],
        ];
  const moved = bytesIn((yield { ask: [['LRANGE', source, ...range.map(String)]] })[0]);
  // OBO pushes in the order of the pops, and BULK keeps the order of the list.
  if (order === 'BULK' ? to === 'LEFT' : from === 'RIGHT') moved.reverse();
  const pushes = inCommands(to === 'LEFT' ? 'LPUSH' : 'RPUSH', destination, moved);
  if (!source.equals(destination) || taken < integerOf(length))
    return [['LTRIM', source, ...rest.map(String)], ...pushes];
  // A list that was empty in between would lose its expiry.
  return [...pushes, ['LTRIM', source, ...(to === 'LEFT' ? [0, taken - 1] : [-taken, -1]).map(String)]];
}

/** `source destination MIN|MAX|BYSCORE min max [COUNT count]` */
function* moveRange([, source, destination, where, ...words]: Command): Exporting<Words[]> {
  const isByScore = isWord(where, 'BYSCORE');
  const count = words.at(isByScore ? 3 : 1) ?? (isByScore ? '-1' : '1');
  const range = isByScore ? words.slice(0, 2) : isWord(where, 'MAX') ? ['+inf', '-inf'] : ['-inf', '+inf'];
  const order = isWord(where, 'MAX') ? ['REV'] : [];
  const read = ['ZRANGE', source, ...range, 'BYSCORE', ...order, 'LIMIT', '0', count, 'WITHSCORES'];
  const items = bytesIn((yield { ask: [read] })[0]);
  const pairs = items.flatMap((member, at) => (at % 2 === 0 ? [[items[at + 1], member]] : []));
  return transfer(source, destination, pairs);
}

/** `source destination MEMBERS count member...`, with `NX` or `XX` before or after the members. */
function* moveMembers([, source, destination, ...words]: Command): Exporting<Words[]> {
  const start = isWord(words[0], 'MEMBERS') ? 2 : 3;
  const end = start + Number(String(words[start - 1]));
  const condition = String(words.at(start === 3 ? 0 : end)).toUpperCase();
  const members = words.slice(start, end);
  const replies = yield { ask: [source, destination].map((key) => ['ZMSCORE', key, ...members]) };
  const [scores, existing] = replies.map((reply) => itemsOf(reply).map(bulkOf));
  const pairs = scores.flatMap((score, at) =>
    score === null || condition === (existing[at] === null ? 'XX' : 'NX') ? [] : [[score, members[at]]],
  );
  return transfer(source, destination, pairs);
}

/** @param pairs A score and its member each. */
function transfer(source: Buffer, destination: Buffer, pairs: readonly Command[]): Words[] {
  if (source.equals(destination)) return [];
  const members = pairs.map(([, member]) => member);
  return [...inCommands('ZREM', source, members), ...inCommands('ZADD', destination, pairs.flat())];
}

function inCommands(verb: string, key: Buffer, words: Command): Words[] {
  return Array.from({ length: Math.ceil(words.length / COMMAND_WORDS) }, (_none, at) => [
    verb,
    key,
    ...words.slice(at * COMMAND_WORDS, (at + 1) * COMMAND_WORDS),
  ]);
}

function bytesIn(reply: ReadReply): Buffer[] {
  return itemsOf(reply).flatMap((item) => bulkOf(item) ?? []);
}
