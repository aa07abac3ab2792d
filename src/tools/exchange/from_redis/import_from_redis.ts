/** `envelopedb import --from`: copies the databases of a running Redis into buckets, and then compares the two. */

import { EnvelopeError, toError } from '../../../base/errors.ts';
import { printable } from '../../../protocol/arguments.ts';
import { bucketOfDatabase } from '../../../protocol/databases.ts';
import { BucketLink, type LinkOptions } from '../bucket_link.ts';
import type { Warn } from '../export_run.ts';
import { toBuffer } from '../record.ts';
import { compareKeys, type Difference } from './compare_keys.ts';
import { copyKeys } from './copy_keys.ts';
import { omissionsOfServer } from './omissions.ts';
import { RedisSource } from './redis_source.ts';
import type { RedisPlace } from './redis_url.ts';

export interface RedisImportOptions extends Omit<LinkOptions, 'bucket'> {
  readonly from: RedisPlace;
  /** Null: the bucket that SELECT chooses for each database. */
  readonly bucket: string | null;
  /** Gets each thing that is not copied, whether or not the comparison can see it. */
  readonly warn: Warn;
  readonly onProgress: (phase: 'copying' | 'comparing', database: CopiedDatabase, keys: number) => void;
  readonly onDifference: (database: CopiedDatabase, difference: Difference) => void;
}

export interface CopiedDatabase {
  readonly number: number;
  readonly bucket: string;
  /** During the copy, the keys that the database had at its start. Afterwards, those that were copied. */
  keys: number;
}

/** An expiry that is computed from the time left is off by the delay of its reply. */
const INEXACT_EXPIRY_MS = 10_000;
export const INCOMPLETE = 'The copy may be incomplete. It is safe to run the command again.';

/** @throws EnvelopeError */
export async function importFromRedis(options: RedisImportOptions): Promise<CopiedDatabase[]> {
  const { warn, onProgress, onDifference } = options;
  const source = new RedisSource(options.from, options.timeoutMs);
  const databases: CopiedDatabase[] = [];
  const withTarget = async ({ bucket }: CopiedDatabase, use: (target: BucketLink) => Promise<void>) => {
    const target = new BucketLink({ ...options, bucket });
    await use(target)
      .catch((error: unknown) => {
        throw new EnvelopeError('IMPORT', `${toError(error).message}\n${INCOMPLETE}`);
      })
      .finally(() => target.close());
  };
  try {
    const numbers = await source.survey();
    for (const omission of omissionsOfServer(source.info, numbers)) warn(`not copied: ${omission}`);
    for (const number of numbers) {
      const warnOfKey: Warn = (message) => warn(`database ${number}: ${message}`);
      source.onFarExpiry = (key) =>
        warnOfKey(
          `the key '${printable(toBuffer(key))}' expires after the year 5138: in the copy it never does`,
        );
      const bucket = options.bucket ?? bucketOfDatabase(number);
      const database = { number, bucket, keys: await source.select(number) };
      databases.push(database);
      await withTarget(database, async (target) => {
        database.keys = await copyKeys(source, target, warnOfKey, (keys) =>
          onProgress('copying', database, keys),
        );
      });
    }
    source.onFarExpiry = () => {};
    const toleranceMs = source.hasExactExpiry ? 0 : INEXACT_EXPIRY_MS;
    for (const database of databases) {
      await withTarget(database, async (target) => {
        await source.select(database.number);
        const onKeys = (keys: number): void => onProgress('comparing', database, keys);
        for await (const difference of compareKeys({ source, target, toleranceMs }, onKeys))
          onDifference(database, difference);
      });
    }
    return databases;
  } finally {
    source.close();
  }
}
