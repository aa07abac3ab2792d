/**
 * While a move follows Redis, only Redis may expire keys: the copy lags, and a key that expired here could still get a write that
 * Redis accepted in time. So every expiry is stored about 1,585 years too late, and `--finish` sets it back. An expiry that
 * is merely shifted still goes with its key through RENAME, COPY and KEEPTTL.
 */

import {
  EXPIRY_FIELD,
  integerOf,
  itemsOf,
  LATEST_EXPIRY_MS,
  type ReadReply,
  type Words,
} from '../../../protocol/kind_exchange.ts';
import type { Link } from '../export_run.ts';
import { readKeys } from '../from_redis/read_keys.ts';
import { toBuffer } from '../record.ts';

const SHIFT_MS = LATEST_EXPIRY_MS / 2;
const TOO_FAR = Buffer.from(String(LATEST_EXPIRY_MS));

/** An expiry after the year 3554 comes out wrong. The final comparison finds that, and copies the key again. */
export function held(expiresAtMs: number): Buffer {
  return expiresAtMs > SHIFT_MS ? TOO_FAR : Buffer.from(String(Math.max(0, expiresAtMs) + SHIFT_MS));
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
    if (reply.type !== 'integer' || reply.value < SHIFT_MS) return reply;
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
  const expiries = (await link.ask(keys.map((key) => ['PEXPIRETIME', key]))).map(integerOf);
  for (const [at, key] of keys.entries())
    if (expiries[at] >= SHIFT_MS) yield ['PEXPIREAT', key, released(expiries[at])].map(toBuffer);
  if (scope === 'fields') yield* fieldReleases(link, keys);
}

async function* fieldReleases(link: Link, keys: readonly Buffer[]): AsyncGenerator<Buffer[]> {
  const types = await link.ask(keys.map((key) => ['TYPE', key]));
  const hashes = keys.filter((_key, at) => 'text' in types[at] && types[at].text === 'hash');
  for await (const { pages } of readKeys(link, hashes, null)) {
    for await (const records of pages) {
      for (const { words, fields } of records) {
        const ms = Number(fields[EXPIRY_FIELD]);
        if (words[0] === 'HPEXPIREAT' && ms >= SHIFT_MS)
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
  // The key may have another type by now.
  const expiries = reply.type === 'array' ? itemsOf(reply) : [];
  for (const [at, ms] of expiries.map(integerOf).entries())
    if (ms >= SHIFT_MS) yield ['HPEXPIREAT', key, released(ms), 'FIELDS', '1', names[at]].map(toBuffer);
}

function released(heldMs: number): string {
  return String(Math.max(1, heldMs - SHIFT_MS));
}
