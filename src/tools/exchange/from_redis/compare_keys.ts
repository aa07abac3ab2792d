/**
 * Compares a Redis database with its copy, a page of keys at a time. Both sides are read by the same exporters, and each key is
 * reduced to the sum of its records' hashes, which does not depend on the order of a scan.
 */

import { createHash } from 'node:crypto';
import { JSON_TYPE } from '../../../kinds/json/document_type.ts';
import { EXPIRY_FIELD, integerOf, type Words } from '../../../protocol/kind_exchange.ts';
import type { Link } from '../export_run.ts';
import { toBuffer } from '../record.ts';
import { fitsHere, isSupported, type KeyWarn, readKeys, scanKeys } from './read_keys.ts';
import { type Sides, withoutEqualSmallKeys } from './small_keys.ts';

export interface Difference {
  readonly key: Buffer;
  readonly why: string;
  /** No run could copy the key. */
  readonly isUnsupported?: boolean;
}

interface Summary {
  readonly type: string;
  readonly sum: bigint;
  readonly expiresAtMs: number | null;
}

export const MISSING_IN_COPY = 'it is missing in the copy';

/** A page takes several round trips, and on a busy node each waits for a batch of writes. */
export const COMPARED_TOGETHER = 2000;

/** @param onKeys Gets the number of keys so far. */
export async function* compareKeys(sides: Sides, onKeys: (keys: number) => void): AsyncGenerator<Difference> {
  let compared = 0;
  for await (const keys of keysOfBoth(sides)) {
    yield* await lastingDifferences(sides, keys);
    compared += keys.length;
    onKeys(compared);
  }
}

/** The keys of Redis, and then those that only the copy has. */
export async function* keysOfBoth({ source, target }: Sides): AsyncGenerator<Buffer[]> {
  yield* scanKeys(source, COMPARED_TOGETHER);
  for await (const keys of scanKeys(target, COMPARED_TOGETHER)) {
    const found = await source.ask(keys.map((key) => ['EXISTS', key]));
    yield keys.filter((_key, at) => integerOf(found[at]) === 0);
  }
}

/** Reads what differs a second time. A key that expires between two reads, or a scan that repeats a member, differs only once. */
export async function lastingDifferences(
  sides: Sides,
  keys: readonly Buffer[],
  warn: KeyWarn | null = null,
): Promise<Difference[]> {
  const suspects = await differences(sides, keys, warn);
  return await differences(
    sides,
    suspects.map(({ key }) => key),
  );
}

/** @param warn Gets what Redis has and no copy can show. */
export async function differences(
  sides: Sides,
  keys: readonly Buffer[],
  warn: KeyWarn | null = null,
): Promise<Difference[]> {
  const { source, target, toleranceMs } = sides;
  const read = await withoutEqualSmallKeys(sides, keys.filter(fitsHere));
  const [theirs, ours] = await Promise.all([summarize(source, read, warn), summarize(target, read, null)]);
  const documents = [...read.keys()].filter(
    (at) => theirs[at].type === JSON_TYPE && ours[at].type === 'string',
  );
  const reread = await summarize(
    target,
    documents.map((at) => read[at]),
    null,
    JSON_TYPE,
  );
  for (const [place, at] of documents.entries()) ours[at] = reread[place];
  const found = read.flatMap((key, at): Difference | [] => {
    const why = describeDifference(theirs[at], ours[at], toleranceMs);
    return why === null ? [] : { key, why, isUnsupported: !isSupported(theirs[at].type) };
  });
  for (const key of keys)
    if (!fitsHere(key) && integerOf((await source.ask([['EXISTS', key]]))[0]) > 0)
      found.push({ key, why: 'its name is too long (max key bytes)', isUnsupported: true });
  return found;
}

function describeDifference(theirs: Summary, ours: Summary, toleranceMs: number): string | null {
  if (!isSupported(theirs.type)) return `its type ${theirs.type} is not supported`;
  if (theirs.type === 'none') return ours.type === 'none' ? null : 'it is not in Redis';
  if (ours.type === 'none') return MISSING_IN_COPY;
  if (theirs.type !== ours.type) return `it is a ${theirs.type} in Redis, and a ${ours.type} in the copy`;
  if (theirs.sum !== ours.sum) return 'its content differs';
  const apartMs = Math.abs((theirs.expiresAtMs ?? 0) - (ours.expiresAtMs ?? 0));
  return apartMs > toleranceMs ? 'its expiry differs' : null;
}

async function summarize(
  link: Link,
  keys: readonly Buffer[],
  warn: KeyWarn | null,
  strings?: string,
): Promise<Summary[]> {
  const summaries: Summary[] = [];
  for await (const { type, pages } of readKeys(link, keys, warn, strings)) {
    let sum = 0n;
    let expiresAtMs: number | null = null;
    for await (const records of pages) {
      for (const { words, fields, compared } of records) {
        if (EXPIRY_FIELD in fields && words[0] !== 'HPEXPIREAT') expiresAtMs = Number(fields[EXPIRY_FIELD]);
        if (words[0] !== 'PEXPIREAT') sum += hashOf([words[0], ...(compared ?? words)]);
      }
    }
    summaries.push({ type, sum, expiresAtMs });
  }
  return summaries;
}

function hashOf(words: Words): bigint {
  const bytes = words.map(toBuffer);
  const hash = createHash('sha256').update(`${bytes.map(({ length }) => length).join()}:`);
  for (const word of bytes) hash.update(word);
  return hash.digest().readBigUInt64BE();
}
