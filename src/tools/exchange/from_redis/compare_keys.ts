/**
 * Compares a Redis database with its copy, a page of keys at a time. Both sides are read by the same exporters, and each key is
 * reduced to the sum of its records' hashes, which does not depend on the order of a scan.
 */

import { createHash } from 'node:crypto';
import { JSON_TYPE } from '../../../kinds/rdb/read_module.ts';
import { DEFAULT_LIMITS } from '../../../protocol/command.ts';
import { EXPIRY_FIELD, integerOf, type Words } from '../../../protocol/kind_exchange.ts';
import type { Link } from '../export_run.ts';
import { toBuffer } from '../record.ts';
import { isSupported, type KeyWarn, readKeys, scanKeys } from './read_keys.ts';

export interface Difference {
  readonly key: Buffer;
  readonly why: string;
  /** No run could copy the key. */
  readonly isUnsupported?: boolean;
}

export interface Sides {
  readonly source: Link;
  readonly target: Link;
  /** How far two expiry times may lie apart. */
  readonly toleranceMs: number;
  /** Gets what Redis has and no copy can show, unless the copy has reported that already. */
  readonly warn?: KeyWarn;
}

interface Summary {
  readonly type: string;
  readonly sum: bigint;
  readonly expiresAtMs: number | null;
}

/**
 * @param onKeys Gets the number of keys so far.
 * @param pagesOfKeys Null: the keys of both sides.
 */
export async function* compareKeys(
  sides: Sides,
  onKeys: (keys: number) => void,
  pagesOfKeys: Iterable<Buffer[]> | null = null,
): AsyncGenerator<Difference> {
  let compared = 0;
  for await (const keys of pagesOfKeys ?? scanKeys(sides.source)) {
    const isTooLong = (key: Buffer): boolean => key.length > DEFAULT_LIMITS.keyBytes;
    for (const key of keys.filter(isTooLong))
      yield { key, why: 'its name is too long (max key bytes)', isUnsupported: true };
    const suspects = await differences(
      sides,
      keys.filter((key) => !isTooLong(key)),
      sides.warn,
    );
    // A key that expires between the two reads, or a scan that repeats a member, differs only once.
    yield* await differences(
      sides,
      suspects.map(({ key }) => key),
    );
    compared += keys.length;
    onKeys(compared);
  }
  if (pagesOfKeys !== null) return;
  for await (const keys of scanKeys(sides.target)) {
    const found = await sides.source.ask(keys.map((key) => ['EXISTS', key]));
    yield* await differences(
      sides,
      keys.filter((_key, at) => integerOf(found[at]) === 0),
    );
  }
}

export async function differences(
  { source, target, toleranceMs }: Sides,
  keys: readonly Buffer[],
  warn: KeyWarn | null = null,
): Promise<Difference[]> {
  const [theirs, ours] = await Promise.all([summarize(source, keys, warn), summarize(target, keys, null)]);
  return keys.flatMap((key, at) => {
    const why = describeDifference(theirs[at], ours[at], toleranceMs);
    return why === null ? [] : { key, why, isUnsupported: !isSupported(theirs[at].type) };
  });
}

function describeDifference(theirs: Summary, ours: Summary, toleranceMs: number): string | null {
  if (!isSupported(theirs.type)) return `its type ${theirs.type} is not supported`;
  if (theirs.type === 'none') return ours.type === 'none' ? null : 'it is not in Redis';
  if (ours.type === 'none') return 'it is missing in the copy';
  if (theirs.type !== ours.type) return `it is a ${theirs.type} in Redis, and a ${ours.type} in the copy`;
  if (theirs.sum !== ours.sum) return 'its content differs';
  const apartMs = Math.abs((theirs.expiresAtMs ?? 0) - (ours.expiresAtMs ?? 0));
  return apartMs > toleranceMs ? 'its expiry differs' : null;
}

async function summarize(link: Link, keys: readonly Buffer[], warn: KeyWarn | null): Promise<Summary[]> {
  const summaries: Summary[] = [];
  for await (const { type, pages } of readKeys(link, keys, warn)) {
    let sum = 0n;
    let expiresAtMs: number | null = null;
    for await (const records of pages) {
      for (const { words, fields, compared } of records) {
        if (EXPIRY_FIELD in fields && words[0] !== 'HPEXPIREAT') expiresAtMs = Number(fields[EXPIRY_FIELD]);
        if (words[0] !== 'PEXPIREAT') sum += hashOf([words[0], ...(compared ?? words)]);
      }
    }
    summaries.push({ type: type === JSON_TYPE ? 'string' : type, sum, expiresAtMs });
  }
  return summaries;
}

function hashOf(words: Words): bigint {
  const bytes = words.map(toBuffer);
  const hash = createHash('sha256').update(`${bytes.map(({ length }) => length).join()}:`);
  for (const word of bytes) hash.update(word);
  return hash.digest().readBigUInt64BE();
}
