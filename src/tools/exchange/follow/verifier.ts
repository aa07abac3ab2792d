/**
 * Compares the copy with Redis so that the writers need to pause only briefly.
 *
 * The first round reads all keys while clients write. Each later round reads only the keys that were written since the one before
 * began. A round also sets back the held expiries of its keys, and copies again those that differ although nobody has written them.
 * So the last round, in the pause, is left with the latest writes. Of a large key, it reads only the parts that they changed.
 *
 * Between rounds, every key was equal at its last comparison, or is due, or is kept for the last round. A follower makes a key due
 * after it has applied a write to it. So a comparison that runs ahead of the follower, a repair that races with a write, and a key
 * that expires here just before Redis prolongs it, are all followed by another comparison.
 */

import { integerOf } from '../../../protocol/kind_exchange.ts';
import { BucketLink } from '../bucket_link.ts';
import type { Warn } from '../export_run.ts';
import { type Difference, differences, keysOfBoth, lastingDifferences } from '../from_redis/compare_keys.ts';
import { copyIndexes } from '../from_redis/copy_indexes.ts';
import { copyKeys } from '../from_redis/copy_keys.ts';
import {
  type CopiedDatabase,
  copyLibraries,
  type RedisImportOptions,
} from '../from_redis/import_from_redis.ts';
import { omissionsOfServer, warnOfExpiringMembers } from '../from_redis/omissions.ts';
import { fitsHere, type KeyWarn } from '../from_redis/read_keys.ts';
import { RedisSource } from '../from_redis/redis_source.ts';
import type { Sides } from '../from_redis/small_keys.ts';
import { Importer } from '../importer.ts';
import { toBuffer, type Write } from '../record.ts';
import type { Following } from './following.ts';
import { asIfReleased, releases } from './held_expiry.ts';
import { KeySets } from './key_sets.ts';
import { LargeKeys } from './large_keys.ts';
import { ruleTargetsOf, writesSeries } from './rule_targets.ts';

export interface VerifierOptions extends RedisImportOptions {
  readonly buckets: ReadonlyMap<number, string>;
  /** Gets each key that is copied again. */
  readonly onRepair: (database: CopiedDatabase, difference: Difference) => void;
}

interface Visit extends Sides {
  readonly database: CopiedDatabase;
  readonly source: RedisSource;
  readonly target: BucketLink;
}

/** How a round treats the keys that differ. */
interface Repairing {
  /** Whether a write may explain the difference. Such a key is left for the next round. */
  readonly isWritten: (key: Buffer) => boolean;
  readonly warn: KeyWarn;
  /** Gets each difference that a repair cannot remove. */
  readonly onLeft: (difference: Difference) => void;
}

type Pages = AsyncIterable<Buffer[]> | Iterable<Buffer[]>;

export class Verifier {
  /** The keys for the next round. The followers add those that they have written. */
  due = new KeySets();
  readonly #options: VerifierOptions;
  readonly #following: Following;
  /** The time series among the due keys. The next round adds the targets of their rules. */
  #dueSeries = new KeySets();
  /** The keys that cannot be carried over whole. The last round names them. */
  #forLastRound = new KeySets();
  /** How long it took to find that out, which the last round repeats. */
  #lastRoundMs = 0;
  #hasDefinedIndexes = false;
  readonly #large: LargeKeys;

  constructor(options: VerifierOptions, following: Following) {
    this.#options = options;
    this.#following = following;
    this.#large = new LargeKeys(following);
    this.due.addAll();
  }

  /** The time that the last round needs beyond that of a rehearsal, and the large keys that it must copy again. */
  get backlog(): { readonly ms: number; readonly spoiled: readonly string[] } {
    const { spoiled } = this.#large;
    return {
      ms: spoiled.reduce((sum, { repairMs }) => sum + repairMs, this.#lastRoundMs),
      spoiled: spoiled.map(({ name }) => name),
    };
  }

  /** @param words As they were applied; none if the write was skipped. */
  onWrite(database: number, key: Buffer, words: readonly Buffer[]): void {
    this.due.add(database, key);
    if (writesSeries(words)) this.#dueSeries.add(database, key);
    this.#large.onWrite(database, key, words);
  }

  /** Any key may have changed. */
  onAnyWrite(): void {
    this.due.addAll();
    this.#large.clear();
  }

  /**
   * A round while clients may write. It reports only its repairs.
   * @param kind A `rehearsal` also reads the keys that are due again already, so that it takes as long as the last round would.
   */
  async check(kind: 'round' | 'rehearsal'): Promise<void> {
    // The nodes build the indexes while Redis still serves. The last round reports what they lack.
    const onServer = this.#hasDefinedIndexes
      ? undefined
      : (source: RedisSource, target: BucketLink) => this.#copyIndexes(source, target, () => {});
    this.#hasDefinedIndexes = true;
    await this.#round(async (visit, pages) => {
      const { number } = visit.database;
      const keep = (key: Buffer): void => this.#forLastRound.add(number, key);
      const repairing: Repairing = {
        isWritten: (key) => this.due.mayHave(number, key),
        warn: (_message, key) => keep(key),
        onLeft: ({ key }) => keep(key),
      };
      const isNeedless = (key: Buffer): boolean =>
        this.due.surelyHas(number, key) || this.#forLastRound.surelyHas(number, key);
      const suspects = new KeySets();
      for await (const page of pages) {
        await warnOfExpiringMembers(visit.source, page, repairing.warn);
        const large = await this.#compareLarge(visit, page, repairing.warn);
        for (const key of large.suspects) suspects.add(number, key);
        const keys = large.others.filter((key) => kind === 'rehearsal' || !isNeedless(key));
        for (const { key } of await this.#compareAndRelease(visit, keys, repairing.warn))
          suspects.add(number, key);
      }
      if (suspects.size > 0) await this.#following.catchUp();
      for (const page of suspects.drain(number)) {
        const keys = page.filter((key) => !isNeedless(key));
        const [startMs, kept] = [performance.now(), this.#forLastRound.size];
        await this.#compareAndRepair(visit, keys, repairing);
        if (this.#forLastRound.size > kept) this.#lastRoundMs += performance.now() - startMs;
      }
    }, onServer);
  }

  /**
   * The last round. It may be repeated. Returns the databases that have keys.
   * @param isDisturbed Whether clients have written to Redis meanwhile, which makes the round worthless.
   */
  async settle(isDisturbed: () => boolean): Promise<CopiedDatabase[]> {
    const options = this.#options;
    const numbers = [...options.buckets.keys()];
    for (const number of numbers)
      for (const keys of this.#forLastRound.drain(number)) for (const key of keys) this.due.add(number, key);
    this.#forLastRound = new KeySets();
    return await this.#round(
      async (visit, pages) => {
        const { database } = visit;
        // If another last round follows, it must name the same keys again.
        const keep = (key: Buffer): void => this.#forLastRound.add(database.number, key);
        // The copy of a key repeats the warnings of its comparison.
        const said = new Set<string>();
        const warn: KeyWarn = (message, key) => {
          if (!said.has(message)) options.warn(`database ${database.number}: ${message}`);
          said.add(message);
          keep(key);
        };
        const onLeft = (difference: Difference): void => {
          options.onDifference(database, difference);
          keep(difference.key);
        };
        for await (const keys of pages) {
          await warnOfExpiringMembers(visit.source, keys, warn);
          await this.#compareAndRepair(visit, keys, { isWritten: isDisturbed, warn, onLeft });
        }
      },
      async (source, target) => {
        for (const omission of omissionsOfServer(source.info, numbers))
          options.warn(`not copied: ${omission}`);
        await copyLibraries(source, target, options.warn);
        await this.#copyIndexes(source, target, options.warn);
      },
    );
  }

  #copyIndexes(source: RedisSource, first: BucketLink, warn: Warn): Promise<void> {
    const [number] = this.#options.buckets.keys();
    return copyIndexes(source, number === 0 ? first : null, warn);
  }

  /** @param onServer Called once, for what belongs to no database. */
  async #round(
    onDatabase: (visit: Visit, pages: Pages) => Promise<void>,
    onServer?: (source: RedisSource, target: BucketLink) => Promise<void>,
  ): Promise<CopiedDatabase[]> {
    const options = this.#options;
    const [keys, series] = [this.due, this.#dueSeries];
    [this.due, this.#dueSeries] = [new KeySets(), new KeySets()];
    const source = new RedisSource(options.from, options.timeoutMs, this.#following.topology().seeds);
    const databases: CopiedDatabase[] = [];
    try {
      const used = await source.survey();
      for (const [at, [number, bucket]] of [...options.buckets].entries()) {
        // Redis may have fewer than 16 databases, so one is selected only if either side may have keys.
        const isUsed = used.includes(number);
        if (at > 0 && !isUsed && keys.isEmpty(number)) continue;
        using target = new BucketLink({ ...options, bucket });
        if (at === 0) await onServer?.(source, target);
        if (!isUsed && integerOf((await target.ask([['DBSIZE']]))[0]) === 0) continue;
        const database = { number, bucket, keys: await source.select(number) };
        databases.push(database);
        for (const page of keys.isAll ? [] : series.drain(number))
          for (const key of await ruleTargetsOf(source, page)) keys.add(number, key);
        const visit = { database, source, target, toleranceMs: source.toleranceMs };
        await onDatabase(visit, this.#pagesOf(visit, keys));
      }
      return databases;
    } finally {
      source.close();
      keys.clear();
      series.clear();
    }
  }

  async *#pagesOf(visit: Visit, keys: KeySets): AsyncGenerator<Buffer[]> {
    const { database } = visit;
    let compared = 0;
    for await (const page of keys.isAll ? keysOfBoth(visit) : keys.drain(database.number)) {
      yield page;
      compared += page.length;
      if (keys.isAll) this.#options.onProgress('comparing', database, compared);
    }
  }

  #compareLarge(visit: Visit, keys: readonly Buffer[], warn: KeyWarn): ReturnType<LargeKeys['compare']> {
    const { database } = visit;
    const write = (commands: Pages) => this.#following.betweenBatches(() => this.#write(database, commands));
    return this.#large.compare({ ...visit, database: database.number, warn, write }, keys);
  }

  /** Sets back the expiries of the keys that are equal, and returns how the others differ. */
  async #compareAndRelease(visit: Visit, keys: readonly Buffer[], warn: KeyWarn): Promise<Difference[]> {
    const held = new Map<string, Buffer>();
    const target = asIfReleased(visit.target, (key) => held.set(key.toString('latin1'), key));
    const found = await differences({ ...visit, target }, keys, warn);
    for (const { key } of found) held.delete(key.toString('latin1'));
    await this.#release(visit, [...held.values()]);
    return found;
  }

  async #compareAndRepair(
    visit: Visit,
    page: readonly Buffer[],
    { isWritten, warn, onLeft }: Repairing,
  ): Promise<void> {
    const { database, source, target } = visit;
    const { others: keys, suspects } = await this.#compareLarge(visit, page, warn);
    if (suspects.length > 0) await this.#following.catchUp();
    // A deletion may have been on its way. Only a large key that still differs is read whole.
    const again = await this.#compareLarge(visit, suspects, warn);
    if (again.suspects.length > 0) await this.#following.catchUp();
    for (const key of [...again.others, ...again.suspects]) {
      if (isWritten(key)) this.due.add(database.number, key);
      else keys.push(key);
    }
    for (const key of keys) this.#large.forget(database.number, key);
    // This comes first, because a paused Redis hides an expired key without deleting it.
    await this.#release(visit, keys.filter(fitsHere));
    const found = await lastingDifferences(visit, keys, warn);
    if (found.some(({ isUnsupported }) => isUnsupported !== true)) await this.#following.catchUp();
    const wrong: Buffer[] = [];
    for (const difference of found) {
      if (difference.isUnsupported === true) onLeft(difference);
      else if (isWritten(difference.key)) this.due.add(database.number, difference.key);
      else {
        this.#options.onRepair(database, difference);
        wrong.push(difference.key);
      }
    }
    if (wrong.length === 0) return;
    await this.#write(
      database,
      wrong.map((key) => ['DEL', key].map(toBuffer)),
    );
    await copyKeys(source, target, warn, () => {}, [wrong]);
    for (const difference of await differences(visit, wrong)) onLeft(difference);
  }

  /** A write between the reading of an expiry and its release would get the old expiry, so the followers wait. */
  async #release({ database, target }: Visit, keys: Buffer[]): Promise<void> {
    if (keys.length === 0) return;
    const { betweenBatches, hasFieldExpiry } = this.#following;
    await betweenBatches(() =>
      this.#write(database, releases(target, keys, hasFieldExpiry() ? 'fields' : 'keys')),
    );
  }

  /** Uses a link of its own, since the commands may come from reads of the bucket. */
  async #write({ bucket }: CopiedDatabase, commands: Pages): Promise<void> {
    const link = new BucketLink({ ...this.#options, bucket });
    async function* writes(): AsyncGenerator<Write> {
      for await (const words of commands) yield { line: 0, words };
    }
    await new Importer(link, this.#options.warn).run(writes()).finally(() => link.close());
  }
}
