/**
 * `envelopedb import --from URL --follow` and `--finish`: copies a running Redis and keeps the copy up to date, with one follower for
 * each master. To finish, it compares both sides again and again, until clients have stopped writing.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { EnvelopeError, toError } from '../../../base/errors.ts';
import { bucketOfDatabase, DATABASES } from '../../../protocol/databases.ts';
import { integerOf } from '../../../protocol/kind_exchange.ts';
import { BucketLink } from '../bucket_link.ts';
import { countDatabases, numbersBelow } from '../databases.ts';
import type { Warn } from '../export_run.ts';
import type { CopiedDatabase, RedisImportOptions } from '../from_redis/import_from_redis.ts';
import { findMasters, isSameServer, type Master, slotsText, type Topology } from '../from_redis/masters.ts';
import { setupOf } from '../from_redis/omissions.ts';
import { RedisSource } from '../from_redis/redis_source.ts';
import { Follower } from './follower.ts';
import { SourceLost } from './history.ts';
import { type Lag, LagMeter } from './lag.ts';
import { bucketsOfMove, CannotBegin, MoveState, TakenOver } from './move_state.ts';
import { LinkBroken, PsyncRefused } from './replica_link.ts';
import { Verifier } from './verifier.ts';

export type FollowStatus =
  | { readonly phase: 'connecting' }
  | { readonly phase: 'loading'; readonly keys: number }
  /** `waiting`: for clients to stop writing. */
  | { readonly phase: 'following' | 'waiting'; readonly lag: Lag };

export interface FollowOptions extends RedisImportOptions {
  /** `follow` goes on until another run takes over. */
  readonly goal: 'follow' | 'finish';
  /** Whether the operator has said that the writers are paused. Silence alone may be a lull. */
  readonly isPaused: () => boolean;
  /** Gets events that need no action. */
  readonly note: Warn;
  /** Gets each way in which following puts Redis at risk. The copy lacks nothing because of it. */
  readonly onHazard: Warn;
  readonly onStatus: (status: FollowStatus) => void;
  readonly onRepair: RedisImportOptions['onDifference'];
  /** A comparison begins. It replaces the warnings and differences of an earlier one. */
  readonly onComparison: () => void;
}

export const RESUMABLE =
  'The move is not finished, so do not use the buckets: their expiries are about 1,585 years late.\n' +
  'Run the command again to go on. If Redis is gone, run it with --keep-copy instead of --follow or --finish.';
/** The move ends only after Redis has had no write for this long. */
const QUIET_MS = 1000;
/** The last round begins after this part of that time. */
const LULL_MS = 200;
/** The operator is asked for the pause once a round takes no longer than this. */
const SHORT_ROUND_MS = 500;
/** Or once this many rounds in a row were not a tenth shorter than all before. A single one may be a burst of writes. */
const FUTILE_ROUNDS = 3;
const SPOILED_NAMED = 3;
const STATUS_MS = 1000;
const CATCH_UP_MS = 25;
const BETWEEN_ROUNDS_MS = 100;
const LOCATE_MS = 8000;

/** Returns the databases that have keys, or null if another run has taken over. @throws EnvelopeError */
export async function followRedis(options: FollowOptions): Promise<CopiedDatabase[] | null> {
  const source = new RedisSource(options.from, options.timeoutMs);
  let used: number[];
  try {
    used = await source.survey();
    options.onSetup(await setupOf(source, options.from));
  } finally {
    source.close();
  }
  if (source.info === null) throw new EnvelopeError('IMPORT', 'Redis refuses INFO, which --follow needs');
  using move = new Move(options, source.topology);
  try {
    return await move.run(used);
  } catch (error) {
    if (error instanceof TakenOver) return null;
    if (error instanceof CannotBegin) throw new EnvelopeError('IMPORT', error.message);
    if (error instanceof SourceLost)
      throw new EnvelopeError(
        'IMPORT',
        `${error.message}\nThe move has stopped, and the copy keeps its keys. Choose one of the two:\n` +
          '- To keep the copy, run the command with --keep-copy instead of --follow or --finish. Until then its expiries are far too late.\n' +
          `- To copy what Redis has now, drop the buckets of the copy and ${bucketsOfMove(options.from.database, options.bucket).stateBucket}, and run the command again.`,
      );
    if (!(error instanceof PsyncRefused))
      throw new EnvelopeError('IMPORT', `${toError(error).message}\n${RESUMABLE}`);
    await move.abandonIfEmpty();
    throw new EnvelopeError(
      'IMPORT',
      `Redis does not allow a replica (PSYNC): ${error.message}\n` +
        'Give the user +psync +replconf. If the service forbids that, stop the writers and copy without --follow, or import its RDB backup.',
    );
  }
}

class Move {
  readonly #options: FollowOptions;
  readonly #buckets: Map<number, string>;
  readonly #stateBucket: string;
  readonly #state: MoveState;
  readonly #verifier: Verifier;
  #topology: Topology;
  #followers: Follower[] = [];
  #meters: LagMeter[] = [];
  /** Why a follower has ended. */
  #failure: unknown = null;
  /** Whether the last question for the masters has failed. */
  #isUnanswered = false;
  /** The pause that was last announced. */
  #forecast = { seconds: 0, spoiled: 0 };
  #phase: 'following' | 'waiting' = 'following';

  constructor(options: FollowOptions, topology: Topology) {
    const { buckets, stateBucket } = bucketsOfMove(options.from.database, options.bucket);
    this.#options = options;
    this.#topology = topology;
    this.#buckets = buckets;
    this.#stateBucket = stateBucket;
    this.#state = new MoveState({ ...options, bucket: this.#stateBucket });
    this.#verifier = new Verifier(
      { ...options, buckets: this.#buckets },
      {
        topology: () => this.#topology,
        hasFieldExpiry: () => this.#followers.some(({ position }) => position?.hasFieldExpiry),
        catchUp: () => this.#catchUp(),
        betweenBatches: (work) => this.#betweenBatches(work),
      },
    );
  }

  /** @param used The databases that have keys in Redis. */
  async run(used: readonly number[]): Promise<CopiedDatabase[]> {
    const options = this.#options;
    const { from, note } = options;
    const { masters } = this.#topology;
    const plan = {
      database: from.database,
      masters: masters.map(slotsText),
      higher: await this.#higherDatabases(used),
    };
    const earlier = await this.#state.takeOver(plan);
    for (const number of (earlier ?? plan).higher) this.#buckets.set(number, bucketOfDatabase(number));
    const taken = earlier === null ? await this.#usedBucket() : null;
    if (taken !== null)
      throw new CannotBegin(
        `the bucket ${taken} has keys, and following would delete them: empty it, or name a database and --bucket`,
      );
    const positions = earlier?.positions ?? (await this.#state.begin(plan));
    note(
      'Redis and its Sentinels list this tool as a replica with port 0. It confirms no write, and cannot take over',
    );
    note('do not use the buckets before the move has ended: until then their expiries are far too late');
    const shared = {
      from,
      note,
      onHazard: options.onHazard,
      state: this.#state,
      verifier: this.#verifier,
      buckets: this.#buckets,
      target: { ...options, bucket: this.#stateBucket },
    };
    this.#followers = masters.map(
      (master, index) =>
        new Follower({ ...shared, index, locate: () => this.#locate(master) }, master, positions[index]),
    );
    this.#meters = this.#followers.map((follower) => new LagMeter(follower, from));
    const running = this.#followers.map((follower) =>
      follower.run().catch((error: unknown) => {
        this.#failure ??= error;
      }),
    );
    let databases: CopiedDatabase[];
    try {
      while (options.goal === 'follow') {
        await this.#tick(STATUS_MS);
        await this.#followsMasters();
      }
      databases = await this.#finish();
    } finally {
      for (const follower of this.#followers) follower.stop();
      await Promise.all(running);
    }
    await this.#state.checkOwner();
    await this.#state.end();
    return databases;
  }

  /** Leaves nothing behind if nothing was copied. */
  async abandonIfEmpty(): Promise<void> {
    if ((await this.#usedBucket()) === null) await this.#state.end();
  }

  close(): void {
    this.#state.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #finish(): Promise<CopiedDatabase[]> {
    const { isPaused, note, onComparison } = this.#options;
    await this.#converge();
    this.#phase = 'waiting';
    for (;;) {
      const writtenAtMs = this.#writtenAtMs();
      const isDisturbed = (): boolean => this.#writtenAtMs() !== writtenAtMs;
      await this.#catchUp(isPaused() ? writtenAtMs + LULL_MS : performance.now() + BETWEEN_ROUNDS_MS);
      if (!isPaused() || isDisturbed()) {
        if (this.#verifier.due.size > 0) await this.#rehearse();
        continue;
      }
      onComparison();
      const databases = await this.#compare(() => this.#verifier.settle(isDisturbed));
      if (databases === null) continue;
      await this.#catchUp(writtenAtMs + QUIET_MS);
      if (!isDisturbed()) return databases;
      note('clients wrote to Redis during the comparison: it is repeated once they pause');
    }
  }

  /** Compares all keys, and then those written meanwhile, until little is left for the pause. */
  async #converge(): Promise<void> {
    const { isPaused, note } = this.#options;
    for (let [shortestMs, futile] = [Number.POSITIVE_INFINITY, 0]; ;) {
      await this.#catchUp();
      const startMs = performance.now();
      if ((await this.#compare(() => this.#verifier.check('round'))) === null) continue;
      const [roundMs, left] = [performance.now() - startMs, this.#verifier.due.size];
      if (isPaused()) return;
      if (left === 0 || roundMs <= SHORT_ROUND_MS) break;
      futile = roundMs < 0.9 * shortestMs ? 0 : futile + 1;
      shortestMs = Math.min(shortestMs, roundMs);
      if (futile === FUTILE_ROUNDS) break;
    }
    await this.#rehearse();
    note('all keys were compared: pause the writers now, and then press Enter');
  }

  /** Does the work of the last round while clients write, and announces the pause if it is far from the last forecast. */
  async #rehearse(): Promise<void> {
    const startMs = performance.now();
    await this.#catchUp();
    await this.#compare(() => this.#verifier.check('rehearsal'));
    const { ms, spoiled } = this.#verifier.backlog;
    // When the writers pause, such a round may just have begun.
    const seconds = Math.ceil(Math.max(QUIET_MS, LULL_MS + 2 * (performance.now() - startMs) + ms) / 1000);
    const last = this.#forecast;
    if (seconds <= 2 * last.seconds && 2 * seconds >= last.seconds && spoiled.length === last.spoiled) return;
    this.#forecast = { seconds, spoiled: spoiled.length };
    const names = spoiled
      .slice(0, SPOILED_NAMED)
      .map((name) => `'${name}'`)
      .join(', ');
    const why = names === '' ? '' : `: large keys that differ are copied whole in it, such as ${names}`;
    this.#options.note(`expect a pause of about ${seconds} s${why}`);
  }

  async #betweenBatches(work: () => Promise<void>): Promise<void> {
    // A round may take long, and the followers of a later run would not wait.
    await this.#state.checkOwner();
    await this.#followers.reduce((inner, follower) => () => follower.inTurn(inner), work)();
  }

  /** Runs a round. Returns null if it has failed together with a master, and then the next round reads all keys. */
  async #compare<Result>(round: () => Promise<Result>): Promise<Result | null> {
    const before = this.#followers.map(({ master }) => master);
    try {
      return await round();
    } catch (error) {
      await this.#catchUp();
      if (this.#followers.every(({ master }, at) => isSameServer(master, before[at]))) throw error;
      this.#verifier.onAnyWrite();
      return null;
    }
  }

  /** Waits until the target has all writes that the current masters have now, or at a later time. */
  async #catchUp(laterMs = 0): Promise<void> {
    const timeMs = Math.max(laterMs, performance.now());
    for (let pauseMs = timeMs - performance.now(); ; pauseMs = CATCH_UP_MS) {
      await this.#tick(Math.max(0, pauseMs));
      if (this.#meters.every(({ reachedMs }) => reachedMs >= timeMs) && (await this.#followsMasters()))
        return;
    }
  }

  /** @throws whatever has ended a follower */
  async #tick(pauseMs: number): Promise<void> {
    await sleep(pauseMs);
    if (this.#failure !== null) throw this.#failure;
    await this.#state.checkOwner();
    const lags = await Promise.all(this.#meters.map((meter) => meter.measure()));
    const known = lags.filter((lag) => lag !== null);
    const sum = (numbers: number[]): number => numbers.reduce((total, number) => total + number, 0);
    if (known.length === lags.length) {
      const lag = { bytes: sum(known.map(({ bytes }) => bytes)), ms: Math.max(...known.map(({ ms }) => ms)) };
      this.#options.onStatus({ phase: this.#phase, lag });
    } else if (this.#followers.some(({ position, loadedKeys }) => position === null && loadedKeys > 0))
      this.#options.onStatus({
        phase: 'loading',
        keys: sum(this.#followers.map(({ loadedKeys }) => loadedKeys)),
      });
    else this.#options.onStatus({ phase: 'connecting' });
  }

  #writtenAtMs(): number {
    return Math.max(...this.#followers.map(({ writtenAtMs }) => writtenAtMs));
  }

  /**
   * Neither a failover nor a migration of slots needs to break a link, so this asks who the masters are now.
   * @returns false if a follower must change its server, or nobody answers.
   * @throws Error if slots have moved
   */
  async #followsMasters(): Promise<boolean> {
    try {
      await this.#updateTopology();
    } catch (error) {
      if (!this.#isUnanswered)
        this.#options.note(`cannot ask who the masters are, which --finish needs: ${toError(error).message}`);
      this.#isUnanswered = true;
      return false;
    }
    this.#isUnanswered = false;
    const misled = this.#followers.filter(({ master }) => !isSameServer(master, this.#successorOf(master)));
    for (const follower of misled) follower.onMasterReplaced();
    return misled.length === 0;
  }

  async #locate(earlier: Master): Promise<Master> {
    await this.#updateTopology();
    return this.#successorOf(earlier);
  }

  async #updateTopology(): Promise<void> {
    try {
      this.#topology = await findMasters(this.#options.from, this.#topology.seeds, LOCATE_MS);
    } catch (error) {
      throw new LinkBroken(toError(error).message);
    }
  }

  #successorOf(earlier: Master): Master {
    const master = this.#topology.masters.find((one) => slotsText(one) === slotsText(earlier));
    if (master === undefined)
      throw new Error('slots of the Redis Cluster have moved, so everything must be copied again');
    return master;
  }

  /** The databases above 15 that Redis uses, or that the nodes are set up for. */
  async #higherDatabases(used: readonly number[]): Promise<number[]> {
    if (this.#options.from.database !== null) return [];
    const link = new BucketLink({ ...this.#options, bucket: this.#stateBucket });
    const count = await countDatabases(link).finally(() => link.close());
    return [...new Set([...numbersBelow(count), ...used])].filter((number) => number >= DATABASES);
  }

  async #usedBucket(): Promise<string | null> {
    for (const bucket of this.#buckets.values()) {
      const link = new BucketLink({ ...this.#options, bucket });
      const [size] = await link.ask([['DBSIZE']]).finally(() => link.close());
      if (integerOf(size) > 0) return bucket;
    }
    return null;
  }
}
