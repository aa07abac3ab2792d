/**
 * The audited workload: clients that send the generator's requests, and the oracle that checks their answers. After the faults,
 * and again after the blackout, every key is read whole, and those answers are checked like any other.
 */

import { setWitness } from '../../../../src/base/witness.ts';
import { DATABASES, type Trait } from '../../model/command.ts';
import { CHANNELS } from '../../model/commands/messages.ts';
import { Generator } from '../../model/generator.ts';
import type { AuditOptions, WorldOptions } from '../options.ts';
import { Oracle } from '../oracle/oracle.ts';
import { readsOfAll } from '../oracle/reads_of_all.ts';
import { type Actor, repeat } from '../profiles/profile.ts';
import type { WorldState } from '../state.ts';
import { type Audit, AuditedClient } from './audited_client.ts';
import { CursorReader } from './cursor_reader.ts';
import { FeedReader } from './feed_reader.ts';
import { LAST_MESSAGE, Messages } from './messages.ts';
import { checkRecords } from './records.ts';
import { PROXY_HOST, SimProxy } from './sim_proxy.ts';
import { UnknownOutcomes } from './unknown_outcomes.ts';
import { advanceUntil } from './wire.ts';

const REQUEST_MS = 4;
/** Subscribers, feeds and cursors take a step once in so many times `requestMs`, and at most every 100 ms. */
const FOLLOWER_REQUESTS = 10;
const FOLLOWER_MS_MIN = 100;
const IDLE_SPELL_PERMILLE = 300;
const RACE_PERMILLE = 600;
const PATIENCE_MS = 20_000;
/** A switch takes seconds, so its clients are slow. */
export const SWITCH_STEP_MS = 40;

export class AuditedWorkload implements Actor {
  readonly audit: Audit;
  readonly messages: Messages;
  readonly #clients: readonly AuditedClient[];
  readonly #reader: AuditedClient;
  readonly #followers: readonly (FeedReader | CursorReader)[];
  readonly #stopStorm: readonly (() => void)[];

  constructor(world: WorldState, audited: AuditOptions) {
    const { clients, drivers, isSplit, upgrade, requestMs = REQUEST_MS, userPermille = 0 } = audited;
    const { options, scheduler } = world;
    const oracle = new Oracle({
      nowUs: () => scheduler.nowUs,
      onFlushedAll: () => {
        world.flushedAtUs = scheduler.nowUs;
      },
      fail: (message) => world.fail('oracle', message),
      ageFactor: ageFactorOf(options),
    });
    const without: Trait[] = isSplit ? ['unsplit'] : [];
    if (upgrade !== undefined) without.push('newest');
    // A proxy may still execute a command in the calm, when others write.
    if (options.clients + drivers > 0 || audited.hasProxy) without.push('flushes-all');
    const newGenerator: Audit['newGenerator'] = (latest) =>
      new Generator({ random: world.random.fork('generator'), latest, without, subjects: audited.subjects });
    const generator = newGenerator(oracle.latest);
    const isQuiet = quietTimes(world);
    this.audit = {
      isQuiet,
      world,
      oracle,
      generator,
      newGenerator,
      keys: generator.keys,
      proxy: audited.hasProxy ? new SimProxy(world) : null,
      unknownOutcomes: new UnknownOutcomes(world),
      blocked: new Map(),
      options: { requestMs, userPermille },
    };
    setWitness(oracle.commitOrder);
    const hasRace =
      isSplit &&
      audited.subjects?.includes('search') === true &&
      world.random.fork('race').chance(RACE_PERMILLE);
    const roles = ['client', 'chaser', ...(hasRace ? (['mover', 'searcher'] as const) : [])] as const;
    this.#clients = Array.from(
      { length: clients },
      (_none, at) => new AuditedClient(this.audit, options.clients + at + 1, roles[at] ?? 'client'),
    );
    this.#reader = new AuditedClient(this.audit, 0, 'reader');
    this.messages = new Messages(this.audit);
    this.#followers = [new FeedReader(this.audit), new CursorReader(this.audit)];
    this.#stopStorm = [
      this.#runClients(Math.max(1, requestMs / 2), isQuiet),
      repeat(world, Math.max(FOLLOWER_MS_MIN, FOLLOWER_REQUESTS * requestMs), () => {
        if (isQuiet()) return;
        for (const follower of this.#followers) follower.step();
        this.messages.step();
      }),
    ];
  }

  get features(): string[] {
    return this.audit.generator.families.map((name) => `${name} commands`);
  }

  get operations(): number {
    return this.audit.oracle.checked;
  }

  onCalm(): void {
    for (const stop of this.#stopStorm) stop();
    this.audit.proxy?.onCalm();
    for (const client of [...this.#clients, ...this.#followers]) client.leave();
  }

  finish(): void {
    const { world, proxy } = this.audit;
    this.#readAll();
    if (!world.failed) this.#checkDelivery();
    this.messages.finish();
    if (!world.failed) proxy?.finish();
  }

  afterBlackout(): void {
    this.#readAll();
    if (!this.audit.world.failed) checkRecords(this.audit.world);
  }

  /** Lets the clients send requests again, until the returned function is called. */
  resume(): () => void {
    const stop = this.#runClients(SWITCH_STEP_MS, () => false);
    return () => {
      stop();
      for (const client of this.#clients) client.leave();
    };
  }

  #runClients(everyMs: number, isQuiet: () => boolean): () => void {
    const { world, unknownOutcomes } = this.audit;
    return repeat(world, everyMs, (nowMs) => {
      unknownOutcomes.look();
      if (!isQuiet()) for (const client of this.#clients) client.step(nowMs);
    });
  }

  /** Without faults, a message reaches the subscribers of all nodes. */
  #checkDelivery(): void {
    const { world } = this.audit;
    const hosts = [...world.inService().map(({ host }) => host), ...(this.audit.proxy ? [PROXY_HOST] : [])];
    const subscribers = hosts.map((host) => this.messages.subscribe(host));
    advanceUntil(world, PATIENCE_MS, () =>
      subscribers.every(({ firstSerial, line }) => firstSerial !== null || line.isClosed),
    );
    this.#reader.askUntilAnswered([
      { database: DATABASES[0], action: ['PUBLISH', CHANNELS[0], LAST_MESSAGE] },
    ]);
    // A node that has just started may close its first subscribers.
    const missing = (): number =>
      subscribers.filter(({ line, received }) => received.size === 0 && !line.isClosed).length;
    if (!advanceUntil(world, PATIENCE_MS, () => missing() === 0))
      world.fail('messages', `in the calm, ${missing()} nodes have not delivered a message`);
  }

  #readAll(): void {
    this.#reader.askUntilAnswered(readsOfAll(this.audit.oracle));
  }
}

/** Idle shards fall asleep, and faults must meet them then too. */
function quietTimes({ random, scheduler }: WorldState): () => boolean {
  const spells = random.fork('idle spell');
  const fromMs = spells.chance(IDLE_SPELL_PERMILLE) ? spells.between(1500, 3000) : Number.POSITIVE_INFINITY;
  const untilMs = fromMs + spells.pick([1200, 5000]);
  return () => scheduler.nowUs >= 1000 * fromMs && scheduler.nowUs < 1000 * untilMs;
}

function ageFactorOf({ faults, surroundings }: WorldOptions): number {
  const mayStop = faults.driftEveryMs + faults.freezeEveryMs + faults.frozenLeaderEveryMs > 0;
  return mayStop ? Number.POSITIVE_INFINITY : 1 + (3 * surroundings.clockDriftPpm) / 1e6;
}
