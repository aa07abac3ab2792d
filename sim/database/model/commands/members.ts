/** What hashes, lists, sets and sorted sets share: how members are drawn, ranges of indexes, random picks and scans. */
import type { Draws, Slots } from '../command.ts';
import type { Database, Value } from '../database.ts';
import { describe, type Expected, groupsOf, inAnyOrder, Matcher, matches, type Reply } from '../reply.ts';
import type { Arguments } from '../syntax.ts';

type Collection = Extract<Value, { type: 'hash' | 'list' | 'set' | 'zset' }>;
/** A member, perhaps with its value or score. */
type Group = readonly string[];

/** Up to this size a scan has one page, and a hash keeps the order of its fields. */
export const SMALL_MEMBERS_MAX = 128;
export const SCAN = '0 [MATCH pattern] [COUNT count]';
const SCAN_COUNT = 10;
const PATTERNS: Readonly<Record<string, RegExp>> = {
  '*': /^/,
  '*1*': /1/,
  'm?': /^m.$/s,
  'm1*': /^m1/,
  '*[0-4]': /[0-4]$/,
  '[^m]*': /^[^m]/,
  '\\m2': /^m2$/,
  '?[\\]\\1]*': /^.[\]1]/s,
  '*[7-3]': /[3-7]$/,
};
const ODD_MEMBERS = ['', 'm', 'm1\x00', '\xff', 'm\r\n', '01', '-0', '1.5', '1e1', '-9223372036854775808'];
const SPELLINGS: readonly ((n: number) => string)[] = [
  (n) => `m${n}`,
  (n) => `${n % 4 === 2 ? -n : n}`,
  (n) => (n % 3 === 0 ? `m${n}${'_'.repeat((n * 97) % 700)}` : `m${n}`),
  (n) => (n % 2 === 0 ? `${n}` : ODD_MEMBERS[n >> 1]) ?? `m${n}`,
];

export const MEMBER_SLOTS: Slots = {
  /** All collections of a run spell their members in the same way, so that they overlap. */
  anyMember: (draws) => pickForRun(draws, SPELLINGS)(draws.random.below(Math.ceil(1.5 * draws.membersMax))),
  member: (draws) => {
    const members = membersOf(draws.stored);
    return members.length > 0 && draws.random.chance(600)
      ? draws.random.pick(members)
      : draws.word('anyMember');
  },
  index: ({ random, stored }) => {
    if (random.chance(30)) return random.pick(['9223372036854775807', '-9223372036854775808']);
    const reach = membersOf(stored).length + 1;
    return `${random.pick([random.between(-2, 2), random.between(-reach, reach), reach - random.below(3), random.below(3) - reach])}`;
  },
  /** These two mostly enclose all but a few members. */
  start: (draws) => (draws.random.chance(600) ? `${draws.random.below(3)}` : draws.word('index')),
  stop: (draws) => (draws.random.chance(600) ? `${-1 - draws.random.below(3)}` : draws.word('index')),
  countOrZero: (draws) => (draws.random.chance(150) ? '0' : draws.word('count')),
  signedCount: (draws) => `${draws.random.pick([1, 1, -1]) * Number(draws.word('countOrZero'))}`,
  pattern: ({ random }) => random.pick(Object.keys(PATTERNS)),
};

/** By the number of items. A fork costs more than drawing a whole command. */
const PICKS = new WeakMap<object, number[]>();

/** Picks the same item each time in one run. */
export function pickForRun<T>({ random }: Draws, items: readonly T[]): T {
  const picks = PICKS.get(random) ?? [];
  PICKS.set(random, picks);
  picks[items.length] ??= random.fork(`one of ${items.length}`).below(items.length);
  return items[picks[items.length]];
}

/** Like `part...`, but draws enough to fill a large collection. */
export function many(part: string): string {
  return `${part}... [(${`${part} `.repeat(8)})...]`;
}

/** In the collection's own order. Other types have none. */
export function membersOf(value: Value | undefined): readonly string[] {
  if (value?.type === 'list') return value.content;
  return value?.type === 'hash' || value?.type === 'set' || value?.type === 'zset'
    ? [...value.content.keys()]
    : [];
}

/** Deletes the key if the collection is empty. Returns the size. */
export function save(db: Database, key: string, value: Collection, expiry: null | 'keep' = 'keep'): number {
  const size = value.type === 'list' ? value.content.length : value.content.size;
  if (size === 0) db.delete(key);
  else db.put(key, value, expiry);
  return size;
}

/** The items from `start` to `stop`, both included. Negative indexes count from the end. */
export function indexRange<T>(items: readonly T[], args: Arguments): T[] {
  const [start, stop] = [args.number('start'), args.number('stop')].map((at) =>
    at < 0 ? at + items.length : at,
  );
  return items.filter((_item, at) => at >= start && at <= stop);
}

/** The size of an intersection, with the option LIMIT. */
export function limited(size: number, args: Arguments): number {
  return Math.min(size, args.number('limit', 0) || size);
}

/** Whether the text is a 64-bit integer in its shortest form. */
export function isInteger(text: string): boolean {
  return /^-?\d+$/.test(text) && `${BigInt.asIntN(64, BigInt(text))}` === text;
}

export function byBytes(one: string, other: string): number {
  return Number(one > other) - Number(one < other);
}

/** The answer of HRANDFIELD, SRANDMEMBER and ZRANDMEMBER. */
export function randomPick(groups: readonly Group[], args: Arguments): Expected {
  if (groups.length === 0) return args.has('count') ? [] : null;
  const count = args.number('count', 1);
  const length = count < 0 ? -count : Math.min(count, groups.length);
  return new Matcher(
    () => `${length} of ${describe(groups)}`,
    (reply) => {
      const members = membersIn(args.has('count') ? reply : [reply], groups);
      return members?.length === length && (count < 0 || new Set(members).size === length);
    },
  );
}

/** The first page of a scan. @param whole The answer if these groups are all that match. */
export function firstPage(
  groups: readonly Group[],
  args: Arguments,
  whole: (matching: readonly Group[]) => Expected = inAnyOrder,
): Expected {
  const matching = groups.filter(([member]) => PATTERNS[args.optional('pattern') ?? '*'].test(member));
  const count = args.number('count', SCAN_COUNT);
  if (groups.length <= SMALL_MEMBERS_MAX) return ['0', whole(matching)];
  if (groups.length <= count) return ['0', inAnyOrder(matching)];
  // COUNT counts the members that are read, whether they match or not.
  const least = count - (groups.length - matching.length);
  const page = new Matcher(
    () => `${least} to ${count} of ${describe(matching)}`,
    (reply) => {
      const members = membersIn(reply, matching);
      if (members === null || new Set(members).size < members.length) return false;
      return members.length >= least && members.length <= count;
    },
  );
  const cursor = new Matcher(
    () => 'a cursor',
    (reply) => typeof reply === 'string' && /^[1-9]\d*$/.test(reply),
  );
  return [cursor, page];
}

/** The members that a flat list names. Null unless it consists of these groups. */
function membersIn(reply: Reply, groups: readonly Group[]): Reply[] | null {
  if (!Array.isArray(reply)) return null;
  const found = groupsOf<Reply>(reply, groups[0]?.length ?? 1);
  const isKnown = found.every((one) => groups.some((group) => matches(group, one)));
  return isKnown ? found.map(([member]) => member) : null;
}
