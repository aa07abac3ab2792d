/** Commands that list the fields of a hash: all, a page, or random ones. A small hash lists them in the order of their insertion. */

import { parseInteger } from '../../kv/integer.ts';
import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NO_VALUE } from '../../kv/requests/answers.ts';
import { itemsOf } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, isInvalid, isWord } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, type Documented, define, oneKey } from '../../protocol/definition.ts';
import { AnswerList, listResult } from '../collection/answer_list.ts';
import {
  drawRanks,
  type MemberScan,
  memberAt,
  memberScanFields,
  parseMemberScan,
  SMALL_MEMBERS_MAX,
  scanMembers,
} from '../collection/hashed_members.ts';
import { SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { parseRandomCount } from '../collection/random_count.ts';
import type { Cursor } from '../collection/tree.ts';
import { Hash, ordinalOf, READS, withoutOrdinal } from './stored_hash.ts';

type Part = 'fields' | 'values' | 'pairs';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'hash-all': OfKey & InPieces & { readonly part: Part };
    'hash-scan': MemberScan;
    'hash-scan-names': MemberScan;
    /** Without a count, the answer is one field instead of a list. */
    'hash-random': OfKey & {
      readonly count: number | null;
      readonly part: 'fields' | 'pairs';
      readonly seed: number;
    };
  }
}

const LISTS = { is: 'point-read', answersValues: true } as const;
/** Redis doubles the count of HRANDFIELD WITHVALUES in 64 bits. */
const PAIRS_MAX = 2n ** 62n - 1n;

export const HASH_LISTINGS = [
  define('hash-all', {
    commands: {
      HGETALL: listsAll('pairs', 'All fields and values of a hash'),
      HKEYS: listsAll('fields', 'All fields of a hash'),
      HVALS: listsAll('values', 'All values of a hash'),
    },
    ...LISTS,
    fields: { ...field.ofKey, part: field.oneOf('fields', 'values', 'pairs'), ...IN_PIECES },
    *run(keys, read) {
      const items = yield* listAll(new Hash(keys, read), read.part);
      return listResult(items, read.part === 'pairs' ? 'map' : undefined);
    },
    list: listInPieces,
  }),
  define('hash-scan', {
    commands: {
      HSCAN: {
        ...READS,
        help: [
          'key cursor [MATCH pattern] [COUNT n] [NOVALUES]',
          'A page of the fields and values of a hash',
        ],
        args: [2, ANY],
        parse(args, context) {
          let type: 'hash-scan' | 'hash-scan-names' = 'hash-scan';
          const scan =
            checkKeys([args[0]], context) ??
            parseMemberScan(args, context.bucket, () => {
              type = 'hash-scan-names';
            });
          return isInvalid(scan) ? scan : ask({ type, ...scan });
        },
      },
    },
    ...LISTS,
    fields: memberScanFields,
    run: scanFields,
  }),
  define('hash-scan-names', {
    ...LISTS,
    fields: memberScanFields,
    run: scanFields,
  }),
  define('hash-random', {
    commands: {
      HRANDFIELD: {
        ...READS,
        help: ['key [count [WITHVALUES]]', 'Random fields of a hash'],
        args: [1, ANY],
        parse: parseRandom,
      },
    },
    ...LISTS,
    fields: {
      ...field.ofKey,
      count: field.numberOrNull,
      part: field.oneOf('fields', 'pairs'),
      seed: field.number,
    },
    run: drawFields,
  }),
];

function listsAll(part: Part, summary: string): Documented {
  const parse = oneKey((key, bucket) => ({ type: 'hash-all', bucket, key, part }));
  return { ...READS, help: ['key', summary], args: [1, 1], parse };
}

export function* listAll(hash: Hash, part: Part): Work<readonly Result[]> {
  const { members, size } = hash;
  const isSmall = size <= SMALL_MEMBERS_MAX;
  const answer = new AnswerList();
  const ordinals: number[] = [];
  const ranks = yield* liveRanks(hash);
  for (const next = members.cursor(); next.next() && next.rank < size;) {
    const at = ranks === null ? next : members.at(ranks[next.rank]);
    if (part !== 'values') answer.add(memberAt(at));
    if (isSmall || part !== 'fields') {
      const stored = at.value();
      if (isSmall) ordinals.push(ordinalOf(stored));
      if (part !== 'fields') answer.add(withoutOrdinal(stored));
    }
    if (members.isCostDue) yield members.takeCost();
  }
  yield members.takeCost();
  return isSmall ? inOrder(answer.items, ordinals) : answer.items;
}

/** Like `listAll`, but never holds more than one value. */
function* listInPieces(keys: LiveKeys, read: RequestOf<'hash-all'>): Work<Result> {
  const hash = new Hash(keys, read);
  const { members, size } = hash;
  const { part } = read;
  const answer = part === 'pairs' ? AnswerList.whole(keys, 2 * size, 'map') : AnswerList.whole(keys, size);
  const ranks = yield* size <= SMALL_MEMBERS_MAX ? ranksByInsertion(keys, hash) : liveRanks(hash);
  for (const next = members.cursor(); next.next() && next.rank < size;) {
    const at = ranks === null ? next : members.at(ranks[next.rank]);
    if (part !== 'values') answer.add(memberAt(at));
    if (part !== 'fields') answer.add(withoutOrdinal(at.value()));
    if (members.isCostDue || answer.isPieceFull) yield members.takeCost();
  }
  yield members.takeCost();
  return answer.result(part === 'pairs' ? 'map' : undefined);
}

/** The ranks of the fields that have not expired. Null if that is all of them. */
function* liveRanks(hash: Hash): Work<number[] | null> {
  const { members, size } = hash;
  if (size === members.size) return null;
  const ranks: number[] = [];
  for (const at = members.cursor(); at.next();) {
    if (!hash.isExpired(at.key())) ranks.push(at.rank);
    yield members.takeCost();
  }
  return ranks;
}

function* ranksByInsertion(keys: LiveKeys, hash: Hash): Work<number[]> {
  const { members } = hash;
  const [ranks, ordinals]: number[][] = [[], []];
  for (const at = members.cursor(); at.next();) {
    if (!hash.isExpired(at.key())) ordinals[ranks.push(at.rank) - 1] = ordinalOf(at.value());
    // The few values may together be longer than one command may pass.
    keys.touchedBytes = 0;
    yield members.takeCost();
  }
  return placesInOrder(ordinals).map((place) => ranks[place]);
}

function placesInOrder(ordinals: readonly number[]): number[] {
  return ordinals.map((_ordinal, at) => at).sort((a, b) => ordinals[a] - ordinals[b]);
}

/** Sorts a short list that has one item, or two, for each ordinal. */
function inOrder(items: readonly Result[], ordinals: readonly number[]): Result[] {
  const width = items.length / ordinals.length;
  const sorted: Result[] = [];
  for (const place of placesInOrder(ordinals))
    for (let at = 0; at < width; at++) sorted.push(items[width * place + at]);
  return sorted;
}

function* scanFields(keys: LiveKeys, read: RequestOf<'hash-scan' | 'hash-scan-names'>): Work<Result> {
  const hash = new Hash(keys, read);
  const ordinals: number[] = [];
  const addValue = (page: AnswerList, at: Cursor): void => {
    const stored = at.value();
    ordinals.push(ordinalOf(stored));
    if (read.type === 'hash-scan') page.add(withoutOrdinal(stored));
  };
  const result = yield* scanMembers(hash.members, read, addValue, hash);
  if (hash.size > SMALL_MEMBERS_MAX) return result;
  const [cursor, page] = itemsOf(result);
  return listResult([cursor, listResult(inOrder(itemsOf(page), ordinals))]);
}

function parseRandom(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, amount, option] = args;
  const count = amount === undefined ? null : parseRandomCount(amount);
  if (count !== null && typeof count !== 'number') return count;
  if (option !== undefined) {
    if (args.length > 3 || !isWord(option, 'WITHVALUES')) return SYNTAX_ERROR;
    const exact = parseInteger(amount) ?? 0n;
    if (exact > PAIRS_MAX || exact < -PAIRS_MAX) return invalid('value is out of range');
  }
  const part = option === undefined ? 'fields' : 'pairs';
  return (
    checkKeys([key], context) ??
    ask({ type: 'hash-random', bucket: context.bucket, key, count, part, seed: 0 })
  );
}

function* drawFields(keys: LiveKeys, read: RequestOf<'hash-random'>): Work<Result> {
  const { count, part, seed } = read;
  const hash = new Hash(keys, read);
  const { members, size } = hash;
  const form = part === 'pairs' ? 'pairs' : undefined;
  if (count !== null && count >= size) return listResult(yield* listAll(hash, part), form);
  const answer = new AnswerList();
  const ranks = yield* liveRanks(hash);
  for (const rank of drawRanks(seed, size, count ?? 1)) {
    const at = members.at(ranks?.[rank] ?? rank);
    answer.add(memberAt(at));
    if (part === 'pairs') answer.add(withoutOrdinal(at.value()));
    yield members.takeCost();
  }
  return count === null ? (answer.items[0] ?? NO_VALUE) : answer.result(form);
}
