/**
 * While a move follows Redis, only Redis may expire keys: the copy lags, and a key that expired here could still get a write that
 * Redis accepted in time. So every expiry is stored about 1,585 years too late, and `--finish` sets it back. An expiry that
 * is merely shifted still goes with its key through RENAME, COPY and KEEPTTL. One that is centuries away needs no shift.
 */

import {
  EXPIRY_FIELD,
  integerOf,
  itemsOf,
  type ReadReply,
  type Words,
} from '../../../protocol/kind_exchange.ts';
import type { Link } from '../export_run.ts';
import { readKeys } from '../from_redis/read_keys.ts';
import { toBuffer } from '../record.ts';

const SHIFT_MS = 5e13;
/** Held expiries lie from `SHIFT_MS` to here. Redis takes that for a field too. */
const HELD_END_MS = 7e13;
const TOO_FAR = Buffer.from(String(HELD_END_MS));

/**
 * An expiry in the years 3554 to 4188 would pass for a held one, so it moves to their end. The final comparison of a move finds
 * that, and copies the key again.
 */
export function held(expiresAtMs: number): Buffer {
  if (isHeld(expiresAtMs)) return TOO_FAR;
  const shiftedMs = Math.max(0, expiresAtMs) + SHIFT_MS;
  return Buffer.from(String(isHeld(shiftedMs) ? shiftedMs : Math.min(expiresAtMs, Number.MAX_SAFE_INTEGER)));
}

function isHeld(ms: number): boolean {
  return ms >= SHIFT_MS && ms < HELD_END_MS;
}

/** Whether `held` has made this word of such an expiry. */
export function isTooFarToHold(word: Buffer): boolean {
  return word === TOO_FAR;
}

/** A link whose answers show held expiries as they will be. @param onHeld Gets each key that has any. */
export function asIfReleased(link: Link, onHeld: (key: Buffer) => void): Link {
  const shown = (key: Words[number], reply: ReadReply): ReadReply => {
    if (reply.type === 'array')
      return { type: 'array', items: reply.items?.map((item) => shown(key, item)) ?? null };
    if (reply.type !== 'integer' || !isHeld(reply.value)) return reply;
    onHeld(toBuffer(key));
    return { type: 'integer', value: reply.value - SHIFT_MS };
  };
  const showAll = (commands: readonly Words[], replies: ReadReply[]): ReadReply[] =>
    replies.map((reply, at) => {
      const [verb, key] = commands[at];
      return verb === 'PEXPIRETIME' || verb === 'HPEXPIRETIME' ? shown(key, reply) : reply;
    });
  return {
    ask: async (commands) => showAll(commands, await link.ask(commands)),
    send: async (commands) => showAll(commands, await link.send(commands)),
  };
}

/**
 * Yields the commands that set back the held expiries of some keys.
 * @param scope `fields` also reads every hash whole.
 */
export async function* releases(
  link: Link,
  keys: readonly Buffer[],
  scope: 'keys' | 'fields',
): AsyncGenerator<Buffer[]> {
  yield* releasesOfKeys(keys, await link.ask(keys.map((key) => ['PEXPIRETIME', key])));
  if (scope === 'fields') yield* fieldReleases(link, keys);
}

async function* fieldReleases(link: Link, keys: readonly Buffer[]): AsyncGenerator<Buffer[]> {
  const types = await link.ask(keys.map((key) => ['TYPE', key]));
  const hashes = keys.filter((_key, at) => 'text' in types[at] && types[at].text === 'hash');
  for await (const { pages } of readKeys(link, hashes, null)) {
    for await (const records of pages) {
      for (const { words, fields } of records) {
        const ms = Number(fields[EXPIRY_FIELD]);
        if (words[0] === 'HPEXPIREAT' && isHeld(ms))
          yield [words[0], words[1], released(ms), ...words.slice(3)].map(toBuffer);
      }
    }
  }
}

/** Like `releases`, for some fields of one hash. */
export async function* namedFieldReleases(
  link: Link,
  key: Buffer,
  names: readonly Buffer[],
): AsyncGenerator<Buffer[]> {
  const [reply] = await link.send([['HPEXPIRETIME', key, 'FIELDS', String(names.length), ...names]]);
  yield* releasesOfFields(key, names, reply);
}

/** @param expiries The replies to PEXPIRETIME. */
export function releasesOfKeys(keys: readonly Buffer[], expiries: readonly ReadReply[]): Buffer[][] {
  return expiries
    .map(integerOf)
    .flatMap((ms, at) => (isHeld(ms) ? [['PEXPIREAT', keys[at], released(ms)].map(toBuffer)] : []));
}

/** @param reply That to HPEXPIRETIME. */
export function releasesOfFields(key: Buffer, names: readonly Buffer[], reply: ReadReply): Buffer[][] {
  // The key may have another type by now.
  const expiries = reply.type === 'array' ? itemsOf(reply).map(integerOf) : [];
  return expiries.flatMap((ms, at) =>
    isHeld(ms) ? [['HPEXPIREAT', key, released(ms), 'FIELDS', '1', names[at]].map(toBuffer)] : [],
  );
}

function released(heldMs: number): string {
  return String(Math.max(1, heldMs - SHIFT_MS));
}
