/**
 * Confirms cheaply that small keys are the same on both sides, with one read of each. Most keys are small, and the exporters take
 * three times as long for them: too long to keep up with a busy Redis. Whatever this cannot confirm is left to the exporters.
 */

import { integerOf, itemsOf, type ReadReply, type Words } from '../../../protocol/kind_exchange.ts';
import type { Link } from '../export_run.ts';
import { bulkOf } from '../record.ts';

export interface Sides {
  readonly source: Link;
  readonly target: Link;
  /** How far two expiry times may lie apart. */
  readonly toleranceMs: number;
}

interface SmallRead {
  /** Its answer is bounded, because the copy's key may be large even though Redis' is small. */
  readonly command: (key: Buffer) => Words;
  /** Equal values give equal texts. Null if the answer may lack a part of the value. */
  readonly text: (reply: ReadReply) => string | null;
}

const BYTES_MAX = 4096;
const MEMBERS_MAX = 128;
const [LAST_BYTE, LAST_MEMBER, COUNT] = [BYTES_MAX - 1, MEMBERS_MAX - 1, MEMBERS_MAX].map(String);

/** By the answer of TYPE. */
const READS: Readonly<Record<string, SmallRead | undefined>> = {
  none: { command: (key) => ['EXISTS', key], text: (reply) => (integerOf(reply) === 0 ? '' : null) },
  string: {
    command: (key) => ['GETRANGE', key, '0', LAST_BYTE],
    text: (reply) => {
      const text = textOf(reply);
      return text.length < BYTES_MAX ? text : null;
    },
  },
  list: { command: (key) => ['LRANGE', key, '0', LAST_MEMBER], text: (reply) => rangeText(reply, 1) },
  zset: {
    command: (key) => ['ZRANGE', key, '0', LAST_MEMBER, 'WITHSCORES'],
    text: (reply) => rangeText(reply, 2),
  },
  set: { command: (key) => ['SSCAN', key, '0', 'COUNT', COUNT], text: (reply) => scanText(reply, 1) },
  hash: { command: (key) => ['HSCAN', key, '0', 'COUNT', COUNT], text: (reply) => scanText(reply, 2) },
};

/** Returns the keys that may differ, in their order. */
export async function withoutEqualSmallKeys(sides: Sides, keys: readonly Buffer[]): Promise<Buffer[]> {
  if (keys.length === 0) return [];
  const traits = await sides.source.send(
    keys.flatMap((key) => [
      ['TYPE', key],
      ['MEMORY', 'USAGE', key],
    ]),
  );
  const small = keys.flatMap((key, at) => {
    const [type, size] = [traits[2 * at], traits[2 * at + 1]];
    const read = type.type === 'simple' ? READS[type.text] : undefined;
    const isSmall = size.type === 'integer' ? size.value < BYTES_MAX : read === READS.none;
    return read !== undefined && isSmall ? { key, read } : [];
  });
  const [theirs, ours] = await askBoth(
    sides,
    small.flatMap(({ key, read }) => [read.command(key), ['PEXPIRETIME', key]]),
  );
  const equal = new Set<Buffer>();
  const fieldReads: Words[] = [];
  for (const [at, { key, read }] of small.entries()) {
    const [their, our] = [theirs[2 * at], ours[2 * at]];
    const text = their.type === 'error' || our.type === 'error' ? null : read.text(their);
    if (text === null || text !== read.text(our)) continue;
    if (!isSameExpiry(theirs[2 * at + 1], ours[2 * at + 1], sides.toleranceMs)) continue;
    equal.add(key);
    if (read !== READS.hash) continue;
    const fields = itemsOf(itemsOf(their)[1]).flatMap(
      (item, place) => (place % 2 === 0 && bulkOf(item)) || [],
    );
    fieldReads.push(['HPEXPIRETIME', key, 'FIELDS', String(fields.length), ...fields]);
  }
  const [theirTimes, ourTimes] = await askBoth(sides, fieldReads);
  for (const [at, [, key]] of fieldReads.entries())
    if (!areSameFieldExpiries(theirTimes[at], ourTimes[at])) equal.delete(key as Buffer);
  return keys.filter((key) => !equal.has(key));
}

async function askBoth({ source, target }: Sides, commands: readonly Words[]): Promise<ReadReply[][]> {
  return commands.length === 0 ? [[], []] : await Promise.all([source.send(commands), target.send(commands)]);
}

function isSameExpiry(theirs: ReadReply, ours: ReadReply, toleranceMs: number): boolean {
  if (theirs.type !== 'integer' || ours.type !== 'integer') return false;
  return Math.abs(theirs.value - ours.value) <= (theirs.value < 0 ? 0 : toleranceMs);
}

/** Before Redis 7.4 no field expires. */
function areSameFieldExpiries(theirs: ReadReply, ours: ReadReply): boolean {
  if (ours.type !== 'array') return false;
  if (theirs.type === 'error')
    return (
      theirs.text.startsWith('ERR unknown command') && itemsOf(ours).every((one) => integerOf(one) === -1)
    );
  return itemsOf(theirs).every((their, at) => isSameExpiry(their, itemsOf(ours)[at], 0));
}

/** @param width The number of items that each member has. */
function rangeText(reply: ReadReply, width: number): string | null {
  const items = itemsOf(reply);
  return items.length < width * MEMBERS_MAX ? items.map(delimited).join('') : null;
}

function scanText(reply: ReadReply, width: number): string | null {
  const [cursor, page] = itemsOf(reply);
  if (textOf(cursor) !== '0') return null;
  const items = itemsOf(page).map(delimited);
  const members: string[] = [];
  for (let at = 0; at < items.length; at += width) members.push(items.slice(at, at + width).join(''));
  return members.sort().join('');
}

function delimited(reply: ReadReply): string {
  const text = textOf(reply);
  return `${text.length}:${text}`;
}

function textOf(reply: ReadReply): string {
  return bulkOf(reply)?.toString('latin1') ?? '';
}
