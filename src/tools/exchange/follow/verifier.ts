/**
 * Compares the copy with Redis so that the writers need to pause only briefly.
 *
 * The first round reads all keys while clients write. Each later round reads only the keys that were written since the one before,
 * and those that differed in it. So the last round, in the pause, has little to do. It also sets the held expiries back, and copies
 * again what still differs.
 */

import { integerOf } from '../../../protocol/kind_exchange.ts';
import { BucketLink } from '../bucket_link.ts';
import { compareKeys, type Difference, differences } from '../from_redis/compare_keys.ts';
import { copyKeys } from '../from_redis/copy_keys.ts';
import {
  type CopiedDatabase,
  copyLibraries,
  type RedisImportOptions,
  warnOfFarExpiry,
} from '../from_redis/import_from_redis.ts';
import { omissionsOfServer } from '../from_redis/omissions.ts';
import { scanKeys } from '../from_redis/read_keys.ts';
import { RedisSource } from '../from_redis/redis_source.ts';
import { Importer } from '../importer.ts';
import { toBuffer, type Write } from '../record.ts';
import { asIfReleased, releases } from './held_expiry.ts';
import { KeySets } from './key_sets.ts';

export interface VerifierOptions extends RedisImportOptions {
  readonly buckets: ReadonlyMap<number, string>;
  /** Gets each key that is copied again. */
  readonly onRepair: (database: CopiedDatabase, difference: Difference) => void;
}

export interface LastRound {
  /** Whether any hash may have a held expiry. */
  readonly hasFieldExpiry: boolean;
  /** Whether clients have written to Redis meanwhile, which makes the round worthless. */
  readonly isDisturbed: () => boolean;
}

interface Visit {
  readonly database: CopiedDatabase;
  readonly source: RedisSource;
  readonly target: BucketLink;
  /** The keys to compare. */
  readonly keys: KeySets;
}

const REPAIRED_TOGETHER = 500;

export class Verifier {
  /** The keys for the next round. The followers add those that they write. */
  due = new KeySets();
  readonly #options: VerifierOptions;
  /** The keys that a round has seen with a held expiry. */
  readonly #held = new KeySets();

  constructor(options: VerifierOptions) {
    this.#options = options;
    this.due.addAll();
  }

  /** A round while clients may write. It reports nothing, and leaves whatever it finds for the next. */
  async check(): Promise<void> {
    await this.#round(async ({ database, source, target, keys }) => {
      const { number } = database;
      const again = (key: Buffer): void => this.due.add(number, key);
      source.onFarExpiry = (key) => again(toBuffer(key));
      const sides = {
        source,
        target: asIfReleased(target, (key) => this.#held.add(number, key)),
        toleranceMs: source.toleranceMs,
        warn: (_message: string, key: Buffer) => again(key),
      };
      for await (const { key } of compareKeys(sides, this.#progressOf(database, keys), keys.pages(number)))
        again(key);
    });
  }

  /** The last round. It may be repeated. Returns the databases that have keys. */
  async settle({ hasFieldExpiry, isDisturbed }: LastRound): Promise<CopiedDatabase[]> {
    const { warn, buckets } = this.#options;
    const compared = new KeySets();
    compared.addSets(this.due);
    this.#held.addSets(this.due);
    const databases = await this.#round(
      async (visit) => {
        const { database, target } = visit;
        const keys = this.#held.pages(database.number) ?? scanKeys(target);
        await this.#write(database, releases(target, keys, hasFieldExpiry ? 'fields' : 'keys'));
        await this.#compareAndRepair(visit, isDisturbed);
      },
      async (source, target) => {
        for (const omission of omissionsOfServer(source.info, [...buckets.keys()]))
          warn(`not copied: ${omission}`);
        await copyLibraries(source, target, warn);
      },
    );
    // If another round follows, it must report the same keys again.
    this.due.addSets(compared);
    return databases;
  }

  /** @param onServer Called once, for what belongs to no database. */
  async #round(
    onDatabase: (visit: Visit) => Promise<void>,
    onServer?: (source: RedisSource, target: BucketLink) => Promise<void>,
  ): Promise<CopiedDatabase[]> {
    const options = this.#options;
    const keys = this.due;
    this.due = new KeySets();
    const source = new RedisSource(options.from, options.timeoutMs);
    const databases: CopiedDatabase[] = [];
    try {
      const used = await source.survey();
      for (const [at, [number, bucket]] of [...options.buckets].entries()) {
        // Redis may have fewer than 16 databases, so one is selected only if either side may have keys.
        const isUsed = used.includes(number);
        if (at > 0 && !isUsed && keys.isEmpty(number)) continue;
        const target = new BucketLink({ ...options, bucket });
        try {
          if (at === 0) await onServer?.(source, target);
          if (!isUsed && integerOf((await target.ask([['DBSIZE']]))[0]) === 0) continue;
          const database = { number, bucket, keys: await source.select(number) };
          databases.push(database);
          await onDatabase({ database, source, target, keys });
        } finally {
          target.close();
        }
      }
      return databases;
    } finally {
      source.close();
    }
  }

  async #compareAndRepair(
    { database, source, target, keys }: Visit,
    isDisturbed: () => boolean,
  ): Promise<void> {
    const options = this.#options;
    const said = new Set<string>();
    // The copy of a key repeats the warnings of its comparison.
    const warn = (message: string): void => {
      if (!said.has(message)) options.warn(`database ${database.number}: ${message}`);
      said.add(message);
    };
    const sides = { source, target, toleranceMs: source.toleranceMs };
    const differing: Buffer[] = [];
    const repair = async (): Promise<void> => {
      const some = differing.splice(0);
      if (some.length === 0) return;
      await this.#write(
        database,
        some.map((key) => ['DEL', key].map(toBuffer)),
      );
      await copyKeys(source, target, warn, () => {}, [some]);
      for (const difference of await differences(sides, some)) options.onDifference(database, difference);
    };
    warnOfFarExpiry(source, warn);
    const onKeys = this.#progressOf(database, keys);
    for await (const difference of compareKeys({ ...sides, warn }, onKeys, keys.pages(database.number))) {
      if (isDisturbed()) return;
      if (difference.isUnsupported === true) options.onDifference(database, difference);
      else {
        options.onRepair(database, difference);
        if (differing.push(difference.key) === REPAIRED_TOGETHER) await repair();
      }
    }
    await repair();
  }

  #progressOf(database: CopiedDatabase, { isAll }: KeySets): (keys: number) => void {
    return (keys) => isAll && this.#options.onProgress('comparing', database, keys);
  }

  /** Uses a link of its own, since the commands may come from reads of the bucket. */
  async #write(
    { bucket }: CopiedDatabase,
    commands: AsyncIterable<Buffer[]> | Iterable<Buffer[]>,
  ): Promise<void> {
    const link = new BucketLink({ ...this.#options, bucket });
    async function* writes(): AsyncGenerator<Write> {
      for await (const words of commands) yield { line: 0, words };
    }
    await new Importer(link, this.#options.warn).run(writes()).finally(() => link.close());
  }
}
