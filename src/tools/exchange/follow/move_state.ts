/**
 * How far a move has come. It is one list in a bucket of its own: the plan, and then a position for each master of the source.
 *
 * Every batch of writes sets its position in the same transaction, so nothing is applied twice. The list is named after the run that
 * owns it, and a new run renames it. LSET fails on a missing key, so from then on no transaction of an earlier run takes effect.
 */

import { randomBytes } from 'node:crypto';
import type { CommandParts } from '../../../client/command_connection.ts';
import { bucketOfDatabase, DATABASES } from '../../../protocol/databases.ts';
import { integerOf, itemsOf } from '../../../protocol/kind_exchange.ts';
import { BucketLink, type LinkOptions } from '../bucket_link.ts';
import { numbersBelow } from '../databases.ts';
import { bulkOf } from '../record.ts';
import type { StreamPlace } from './replica_link.ts';

export interface Position extends StreamPlace {
  /** The database that the stream has selected. */
  readonly database: number;
  /** Whether any hash may have a held expiry. */
  readonly hasFieldExpiry: boolean;
  /** The offset after the last write that was no deletion. A Redis that has lost only what follows has lost no data. Default: `offset`. */
  readonly writtenOffset?: number;
}

export interface Plan {
  /** Null: all. */
  readonly database: number | null;
  /** The databases above 15 that are moved. They are chosen when the move begins. */
  readonly higher: readonly number[];
  /** The slots of each master. */
  readonly masters: readonly string[];
}

/** A later run owns the move. */
export class TakenOver extends Error {}
/** The same command would fail again. */
export class CannotBegin extends Error {}

/**
 * The bucket of each database below 16 that a move takes, and the bucket of its state.
 * @param database Null: all.
 * @param bucket Null: the one that SELECT chooses.
 */
export function bucketsOfMove(
  database: number | null,
  bucket: string | null,
): { buckets: Map<number, string>; stateBucket: string } {
  const numbers = database === null ? numbersBelow(DATABASES) : [database];
  const buckets = new Map(numbers.map((number) => [number, bucket ?? bucketOfDatabase(number)]));
  return { buckets, stateBucket: `moving.${buckets.get(numbers[0])}` };
}

export class MoveState {
  readonly #link: BucketLink;
  /** The tag keeps a renamed list in its shard. */
  readonly #key = `{move}${randomBytes(8).toString('hex')}`;

  /** @param options With the bucket of the state. */
  constructor(options: LinkOptions) {
    this.#link = new BucketLink(options);
  }

  /** Returns the positions, with null where a snapshot is needed; or null if no move has begun. @throws Error */
  async takeOver(
    plan: Plan,
  ): Promise<(Pick<Plan, 'higher'> & { readonly positions: (Position | null)[] }) | null> {
    const earlier = await this.adopt(plan.database);
    if (earlier === null) return null;
    const { higher, masters } = earlier.plan;
    const isSame = masters.join(' ') === plan.masters.join(' ');
    return { higher, positions: isSame ? earlier.positions : await this.begin({ ...plan, higher }) };
  }

  /** Makes this run the owner of the unfinished move, if there is one. @throws TakenOver, CannotBegin */
  async adopt(database: number | null): Promise<{ plan: Plan; positions: (Position | null)[] } | null> {
    const earlier = await this.#keys();
    if (earlier.length === 0) return null;
    // A repeated RENAME fails although the first has worked, so the list decides.
    await this.#link.send([['RENAME', earlier[0], this.#key]]);
    const [list] = await this.#link.ask([['LRANGE', this.#key, '0', '-1']]);
    const [stored, ...positions] = itemsOf(list).map((item) => JSON.parse(String(bulkOf(item))));
    if (stored === undefined) throw new TakenOver();
    if (stored.database !== database)
      throw new CannotBegin(
        `an unfinished move has another database in its URL: use that, or drop the bucket ${this.#link.bucket}`,
      );
    return { plan: { higher: [], ...stored }, positions };
  }

  async begin(plan: Plan): Promise<null[]> {
    const positions = plan.masters.map(() => null);
    const items = [plan, ...positions].map((item) => JSON.stringify(item));
    await this.#link.ask([['MULTI'], ['DEL', this.#key], ['RPUSH', this.#key, ...items], ['EXEC']]);
    if ((await this.#keys()).length === 1) return positions;
    await this.end();
    throw new Error('another run has begun the same move at the same time');
  }

  checkpoint(master: number, position: Position | null): CommandParts {
    return ['LSET', this.#key, String(1 + master), JSON.stringify(position)];
  }

  /** @param link To the bucket of the state. A link takes one request at a time, so concurrent callers bring their own. */
  async checkOwner(link = this.#link): Promise<void> {
    if (integerOf((await link.ask([['EXISTS', this.#key]]))[0]) === 0) throw new TakenOver();
  }

  async end(): Promise<void> {
    await this.#link.ask([['DEL', this.#key]]);
  }

  close(): void {
    this.#link.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #keys(): Promise<Buffer[]> {
    return itemsOf((await this.#link.ask([['KEYS', '{move}*']]))[0]).flatMap((key) => bulkOf(key) ?? []);
  }
}
