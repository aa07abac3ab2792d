/** `envelopedb import --from`: copies the databases of a running Redis into buckets, and then compares the two. */

import { EnvelopeError, toError } from '../../../base/errors.ts';
import { bucketOfDatabase } from '../../../protocol/databases.ts';
import { BucketLink, type LinkOptions } from '../bucket_link.ts';
import type { Warn } from '../export_run.ts';
import type { Kept } from '../keeping_importer.ts';
import { loadLibrary, readLibraries } from '../libraries.ts';
import { compareKeys, type Difference, MISSING_IN_COPY } from './compare_keys.ts';
import { copyIndexes } from './copy_indexes.ts';
import { copyKeys } from './copy_keys.ts';
import { omissionsOfServer, setupOf, warnOfExpiringMembers } from './omissions.ts';
import { scanKeys } from './read_keys.ts';
import { RedisSource } from './redis_source.ts';
import type { RedisPlace } from './redis_url.ts';

export interface RedisImportOptions extends Omit<LinkOptions, 'bucket'> {
  readonly from: RedisPlace;
  /** Null: the bucket that SELECT chooses for each database. */
  readonly bucket: string | null;
  /** If it is given, existing keys are kept, and counted there. Only missing keys are differences then. */
  readonly kept?: Kept | null;
  /** Gets each thing that is not copied, whether or not the comparison can see it. */
  readonly warn: Warn;
  /** Gets what Redis has beside its data, such as users. That is never copied, and makes no copy incomplete. */
  readonly onSetup: Warn;
  readonly onProgress: (phase: 'copying' | 'comparing', database: CopiedDatabase, keys: number) => void;
  readonly onDifference: (database: CopiedDatabase, difference: Difference) => void;
}

export interface CopiedDatabase {
  readonly number: number;
  readonly bucket: string;
  /** During the copy, the keys that the database had at its start. Afterwards, those that were copied. */
  keys: number;
}

export const INCOMPLETE = 'The copy may be incomplete. It is safe to run the command again.';

/** @throws EnvelopeError */
export async function importFromRedis(options: RedisImportOptions): Promise<CopiedDatabase[]> {
  const { warn, onProgress, onDifference, kept = null } = options;
  using source = new RedisSource(options.from, options.timeoutMs);
  const databases: CopiedDatabase[] = [];
  const withTarget = async ({ bucket }: { bucket: string }, use: (target: BucketLink) => Promise<void>) => {
    const target = new BucketLink({ ...options, bucket });
    await use(target)
      .catch((error: unknown) => {
        throw new EnvelopeError('IMPORT', `${toError(error).message}\n${INCOMPLETE}`);
      })
      .finally(() => target.close());
  };
  const numbers = await source.survey();
  options.onSetup(await setupOf(source, options.from));
  for (const omission of omissionsOfServer(source.info, numbers)) warn(`not copied: ${omission}`);
  for (const number of numbers) {
    const warnOfKey: Warn = (message) => warn(`database ${number}: ${message}`);
    const bucket = options.bucket ?? bucketOfDatabase(number);
    const database = { number, bucket, keys: await source.select(number) };
    databases.push(database);
    await withTarget(database, async (target) => {
      const onKeys = (keys: number): void => onProgress('copying', database, keys);
      async function* pages(): AsyncGenerator<Buffer[]> {
        for await (const keys of scanKeys(source)) {
          await warnOfExpiringMembers(source, keys, warnOfKey);
          yield keys;
        }
      }
      database.keys = await copyKeys(source, target, warnOfKey, onKeys, pages(), kept);
    });
  }
  await withTarget({ bucket: options.bucket ?? bucketOfDatabase(0) }, async (target) => {
    await copyLibraries(source, target, warn, kept);
    await copyIndexes(source, (options.from.database ?? 0) === 0 ? target : null, warn);
  });
  const { toleranceMs } = source;
  for (const database of databases) {
    await withTarget(database, async (target) => {
      await source.select(database.number);
      const onKeys = (keys: number): void => onProgress('comparing', database, keys);
      for await (const difference of compareKeys({ source, target, toleranceMs }, onKeys))
        if (kept === null || difference.why === MISSING_IN_COPY || difference.isUnsupported === true)
          onDifference(database, difference);
    });
  }
  return databases;
}

/** Asks only if INFO counts any, so that a user who may only read gets no refusal. */
export async function copyLibraries(
  source: RedisSource,
  target: BucketLink,
  warn: Warn,
  kept: Kept | null = null,
): Promise<void> {
  if (!/^number_of_libraries:[1-9]/m.test(source.info ?? '')) return;
  // Each master of a Redis Cluster has libraries of its own.
  const codes = new Set<string>();
  for (const master of source.masterLinks)
    for (const code of await readLibraries(master, warn)) codes.add(code.toString('latin1'));
  for (const code of codes) await loadLibrary(target, Buffer.from(code, 'latin1'), warn, kept);
}
