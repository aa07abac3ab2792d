/**
 * Clients that use the TypeScript driver's engine. Each has several callers on shared connections, a scan and a feed
 * (`stream_check.ts`), and a contender for a lock. After the faults, each must write again and its feed must catch up.
 */
import type { AuditOptions } from '../options.ts';
import type { Actor } from '../profiles/profile.ts';
import type { WorldState } from '../state.ts';
import { FencedList } from './fenced_list.ts';
import { LockCaller, type Tokens } from './lock_caller.ts';
import { SimDriver, TIMEOUT_MS_MAX } from './sim_driver.ts';
import { StreamCheck } from './stream_check.ts';

const STEP_MS = 20;
const LOCK_THINK_MS_MAX = 100;
const OUTAGE_PERMILLE = 250;
const SHORT_OUTAGE_MS = 400;
const LONG_OUTAGE_MS = 12_000;
const RECOVERY_MS_MAX = 60_000;
/** A contender that gets the lock makes this many calls in a row. */
const FENCED_CALLS = 4;

export class Drivers implements Actor {
  readonly #world: WorldState;
  readonly #drivers: readonly SimDriver[];
  readonly #checks = new Map<SimDriver, StreamCheck>();
  readonly #contenders = new Map<SimDriver, LockCaller>();
  readonly #tokens: Tokens = { highest: 0n };
  readonly #fenced: FencedList | null;

  /** @param firstClient The drivers are numbered from here on, after the other clients. */
  constructor(
    world: WorldState,
    firstClient: number,
    { drivers: count, hasDriverCollections }: AuditOptions,
    startCallers: (driver: SimDriver) => void,
  ) {
    this.#world = world;
    this.#fenced = hasDriverCollections ? new FencedList() : null;
    this.#drivers = Array.from(
      { length: count },
      (_none, at) =>
        new SimDriver(world, `client${firstClient + at}`, (driver) => {
          this.#checks.set(driver, new StreamCheck(driver));
          const contender = new LockCaller(driver, this.#tokens, this.#fenced);
          this.#contenders.set(driver, contender);
          driver.loop(LOCK_THINK_MS_MAX, (next) => contender.step(next));
          startCallers(driver);
        }),
    );
  }

  onCalm(): void {
    for (const driver of this.#drivers) driver.isCalm = true;
  }

  finish(): void {
    for (const driver of this.#drivers) {
      this.#await(driver, (this.#fenced === null ? 1 : FENCED_CALLS) * TIMEOUT_MS_MAX + STEP_MS, () =>
        driver.pending === 0 ? null : `${driver.pending} calls hang`,
      );
      this.#await(driver, RECOVERY_MS_MAX, () => (this.#checks.has(driver) ? null : 'it has not connected'));
      const check = this.#checks.get(driver);
      if (check === undefined || this.#world.failed) return;
      if (driver.random.chance(OUTAGE_PERMILLE)) this.#cutOff(driver, check);
      let hasWritten = false;
      const write = (): void =>
        check.write((isAcknowledged) => {
          hasWritten = isAcknowledged;
          if (!hasWritten) driver.soon(STEP_MS, write);
        });
      driver.soon(0, write);
      this.#await(driver, RECOVERY_MS_MAX, () => (hasWritten ? check.backlog : 'no write succeeds'));
      this.#awaitTurn(driver);
      this.#checkFenced(driver);
      check.finish();
      driver.close();
    }
  }

  /** After a short outage a lone write must end before its timeout. A long one outlasts every timeout, and the driver must recover. */
  #cutOff(driver: SimDriver, check: StreamCheck): void {
    const outageMs = driver.random.pick([SHORT_OUTAGE_MS, SHORT_OUTAGE_MS, LONG_OUTAGE_MS]);
    let hasEnded = false;
    driver.cutOff(outageMs);
    driver.soon(STEP_MS, () =>
      check.write(() => {
        hasEnded = true;
      }),
    );
    this.#world.advance(outageMs);
    const msMax = this.#world.atlas.isAnyInjured ? TIMEOUT_MS_MAX : TIMEOUT_MS_MAX - 2 * SHORT_OUTAGE_MS;
    this.#await(driver, msMax, () => (hasEnded ? null : `a write hangs after an outage of ${outageMs} ms`));
  }

  #awaitTurn(driver: SimDriver): void {
    const contender = this.#contenders.get(driver);
    if (contender === undefined) return;
    const { turns } = contender;
    const step = (): void => contender.step(() => contender.turns > turns || driver.soon(0, step));
    driver.soon(0, step);
    this.#await(driver, RECOVERY_MS_MAX, () => (contender.turns > turns ? null : 'it does not get the lock'));
  }

  #checkFenced(driver: SimDriver): void {
    const fenced = this.#fenced;
    if (fenced === null) return;
    let isChecked = false;
    driver.soon(0, () =>
      fenced.check(driver, () => {
        isChecked = true;
      }),
    );
    this.#await(driver, RECOVERY_MS_MAX, () =>
      isChecked && driver.pending === 0 ? null : 'it cannot read the fenced list',
    );
  }

  #await(driver: SimDriver, msMax: number, problem: () => string | null): void {
    for (let ms = 0; ms < msMax && problem() !== null && !this.#world.failed; ms += STEP_MS)
      this.#world.advance(STEP_MS);
    if (problem() !== null) driver.fail(`${msMax} ms into the calm, ${problem()}`);
  }
}
