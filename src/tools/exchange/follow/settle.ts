/** The end of a move, while Redis gets no writes: sets the held expiries back, compares both sides, and copies again what differs. */

import { integerOf } from '../../../protocol/kind_exchange.ts';
import { BucketLink, type LinkOptions } from '../bucket_link.ts';
import { compareKeys, type Difference, differences } from '../from_redis/compare_keys.ts';
import { copyKeys } from '../from_redis/copy_keys.ts';
import {
  type CopiedDatabase,
  copyLibraries,
  type RedisImportOptions,
  warnOfFarExpiry,
} from '../from_redis/import_from_redis.ts';
import { omissionsOfServer } from '../from_redis/omissions.ts';
import { RedisSource } from '../from_redis/redis_source.ts';
import { Importer } from '../importer.ts';
import { leaveOutExcess, toBuffer, type Write } from '../record.ts';
import { releases } from './held_expiry.ts';

export interface SettleOptions extends RedisImportOptions {
  readonly buckets: ReadonlyMap<number, string>;
  readonly hasFieldExpiry: boolean;
  /** Whether clients have written to Redis meanwhile, which makes the comparison worthless. */
  readonly isDisturbed: () => boolean;
  /** Gets each key that is copied again. */
  readonly onRepair: (database: CopiedDatabase, difference: Difference) => void;
}

const REPAIRED_TOGETHER = 500;

/** Returns the databases that have keys. It may be repeated. */
export async function settle(options: SettleOptions): Promise<CopiedDatabase[]> {
  const { buckets, warn } = options;
  const source = new RedisSource(options.from, options.timeoutMs);
  const databases: CopiedDatabase[] = [];
  try {
    const used = await source.survey();
    for (const omission of omissionsOfServer(source.info, [...buckets.keys()]))
      warn(`not copied: ${omission}`);
    for (const [number, bucket] of buckets) {
      const target = new BucketLink({ ...options, bucket });
      try {
        await release({ ...options, bucket }, target, options.hasFieldExpiry ? 'fields' : 'keys');
        // Redis may have fewer than 16 databases, so one is selected only if either side has keys.
        if (used.includes(number) || integerOf((await target.ask([['DBSIZE']]))[0]) > 0) {
          const database = { number, bucket, keys: await source.select(number) };
          databases.push(database);
          await compareAndRepair(options, database, source, target);
        }
        if (number === [...buckets.keys()][0]) await copyLibraries(source, target, warn);
      } finally {
        target.close();
      }
    }
    return databases;
  } finally {
    source.close();
  }
}

async function release(options: LinkOptions, reader: BucketLink, scope: 'keys' | 'fields'): Promise<void> {
  const writer = new BucketLink(options);
  async function* writes(): AsyncGenerator<Write> {
    for await (const words of releases(reader, scope)) yield { line: 0, words };
  }
  await new Importer(writer, () => {}).run(writes()).finally(() => writer.close());
}

async function compareAndRepair(
  options: SettleOptions,
  database: CopiedDatabase,
  source: RedisSource,
  target: BucketLink,
): Promise<void> {
  const warn = (message: string): void => options.warn(`database ${database.number}: ${message}`);
  const sides = { source, target, toleranceMs: source.toleranceMs };
  const suspects: Buffer[] = [];
  async function repair(): Promise<void> {
    const keys = suspects.splice(0);
    if (keys.length === 0) return;
    async function* deletions(): AsyncGenerator<Write> {
      for (const key of keys) yield { line: 0, words: ['DEL', key].map(toBuffer), key };
    }
    await new Importer(target, warn, { onRefused: (write, why) => leaveOutExcess(write, why, warn) }).run(
      deletions(),
    );
    await copyKeys(source, target, warn, () => {}, [keys]);
    for (const difference of await differences(sides, keys)) options.onDifference(database, difference);
  }
  warnOfFarExpiry(source, warn);
  const onKeys = (keys: number): void => options.onProgress('comparing', database, keys);
  for await (const difference of compareKeys({ ...sides, warn }, onKeys)) {
    if (options.isDisturbed()) return;
    if (difference.isUnsupported === true) options.onDifference(database, difference);
    else {
      options.onRepair(database, difference);
      if (suspects.push(difference.key) === REPAIRED_TOGETHER) await repair();
    }
  }
  await repair();
}
