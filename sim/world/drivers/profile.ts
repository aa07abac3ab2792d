/**
 * Clients that use the TypeScript driver's engine, beside one that does not, under the general faults. Each driver has
 * several callers on shared connections, a scan and a feed (`stream_check.ts`), and a contender for a lock.
 *
 * Without shards their calls join the world's history, which must be linearizable. With shards they join that profile's
 * history of appends. Both show a write that took effect twice, or although it was refused. After the faults, every driver
 * must write again and its feed must catch up.
 */
import { RequestSource } from '../clients/workload.ts';
import { type Actor, type Profile, quietWorld } from '../profiles/profile.ts';
import { SHARDS, ShardedCluster, thinned } from '../shards/profile.ts';
import type { WorldState } from '../state.ts';
import { AppendCaller } from './append_caller.ts';
import { HistoryCaller } from './history_caller.ts';
import { LockCaller, type Tokens } from './lock_caller.ts';
import { SimDriver, TIMEOUT_MS_MAX } from './sim_driver.ts';
import { StreamCheck } from './stream_check.ts';

const DRIVER_COUNT = 2;
const HARSH_PERMILLE = 400;
const STEP_MS = 20;
const LOCK_THINK_MS_MAX = 100;
const RECOVERY_MS_MAX = 60_000;

export const DRIVERS: Profile = {
  name: 'drivers',
  permille: 300,
  stormMs: 8000,
  options(general, random) {
    const isHarsh = random.chance(HARSH_PERMILLE);
    const { timing, tuning, surroundings } = isHarsh ? general : quietWorld(general);
    return {
      ...general,
      clients: 1,
      watchers: Math.min(general.watchers, 1),
      explorers: 0,
      profileClients: DRIVER_COUNT,
      timing,
      tuning,
      surroundings: { ...surroundings, ownership: general.surroundings.ownership },
      faults: isHarsh ? general.faults : thinned(general.faults, random),
      damage: 'recoverable',
      // Increments and appends show a repeated write. The callers send no scans, expiring values or JSON paths.
      workload: {
        ...general.workload,
        setPermille: 250,
        deletePermille: 50,
        incrementPermille: 250,
        appendPermille: 80,
        scanPermille: 0,
        ttlPermille: 0,
        jsonPermille: 0,
      },
    };
  },
  start(world) {
    const { clients, profileClients = 0, workload } = world.options;
    return new Drivers(world, clients + 1, profileClients, (driver, client) => {
      const source = new RequestSource(client, workload, driver.random.fork('requests'));
      const thinkMsMax = driver.random.pick([30, 200]);
      for (let count = driver.random.between(1, 3); count > 0; count--) {
        const caller = new HistoryCaller(driver, client, source);
        driver.loop(thinkMsMax, (next) => caller.step(next));
      }
    });
  },
};

export const DRIVER_SHARDS: Profile = {
  name: 'driver-shards',
  permille: 150,
  stormMs: 8000,
  options: (general, random) => ({ ...SHARDS.options(general, random), profileClients: DRIVER_COUNT + 1 }),
  start(world) {
    const count = world.options.profileClients ?? 0;
    const others = count > DRIVER_COUNT ? 1 : 0;
    const cluster = new ShardedCluster(world, others);
    const drivers = new Drivers(world, others + 1, count - others, (driver, client) => {
      const thinkMsMax = driver.random.pick([30, 200]);
      for (let number = driver.random.between(2, 6); number > 0; number--) {
        const caller = new AppendCaller(driver, `${client}.${number}`, cluster.history.transactions);
        driver.loop(thinkMsMax, (next) => caller.step(next));
      }
    });
    return {
      onCalm: () => {
        drivers.onCalm();
        cluster.onCalm();
      },
      finish: () => {
        drivers.finish();
        if (!world.failed) cluster.finish();
      },
      afterBlackout: () => cluster.afterBlackout(),
    };
  },
};

class Drivers implements Actor {
  readonly #world: WorldState;
  readonly #drivers: readonly SimDriver[];
  readonly #checks = new Map<SimDriver, StreamCheck>();
  readonly #contenders = new Map<SimDriver, LockCaller>();
  readonly #tokens: Tokens = { highest: 0n };

  /** @param firstClient The drivers are numbered from here on, after the other clients. */
  constructor(
    world: WorldState,
    firstClient: number,
    count: number,
    startCallers: (driver: SimDriver, client: number) => void,
  ) {
    this.#world = world;
    this.#drivers = Array.from(
      { length: count },
      (_none, at) =>
        new SimDriver(world, `client${firstClient + at}`, (driver) => {
          this.#checks.set(driver, new StreamCheck(driver));
          const contender = new LockCaller(driver, this.#tokens);
          this.#contenders.set(driver, contender);
          driver.loop(LOCK_THINK_MS_MAX, (next) => contender.step(next));
          startCallers(driver, firstClient + at);
        }),
    );
  }

  onCalm(): void {
    for (const driver of this.#drivers) driver.isCalm = true;
  }

  finish(): void {
    for (const driver of this.#drivers) {
      this.#await(driver, TIMEOUT_MS_MAX + STEP_MS, () =>
        driver.pending === 0 ? null : `${driver.pending} calls hang`,
      );
      this.#await(driver, RECOVERY_MS_MAX, () => (this.#checks.has(driver) ? null : 'it has not connected'));
      const check = this.#checks.get(driver);
      if (check === undefined || this.#world.failed) return;
      let hasWritten = false;
      const write = (): void =>
        check.write((isAcknowledged) => {
          hasWritten = isAcknowledged;
          if (!hasWritten) driver.soon(STEP_MS, write);
        });
      driver.soon(0, write);
      this.#await(driver, RECOVERY_MS_MAX, () => (hasWritten ? check.backlog : 'no write succeeds'));
      this.#awaitTurn(driver);
      check.finish();
      driver.close();
    }
  }

  #awaitTurn(driver: SimDriver): void {
    const contender = this.#contenders.get(driver);
    if (contender === undefined) return;
    const { turns } = contender;
    const step = (): void => contender.step(() => contender.turns > turns || driver.soon(0, step));
    driver.soon(0, step);
    this.#await(driver, RECOVERY_MS_MAX, () => (contender.turns > turns ? null : 'it does not get the lock'));
  }

  #await(driver: SimDriver, msMax: number, problem: () => string | null): void {
    for (let ms = 0; ms < msMax && problem() !== null && !this.#world.failed; ms += STEP_MS)
      this.#world.advance(STEP_MS);
    if (problem() !== null) driver.fail(`${msMax} ms into the calm, ${problem()}`);
  }
}
