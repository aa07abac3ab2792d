/**
 * What all followers of the audited world share: a machine with faults of its own (`outside_machine.ts`), a source, and these checks.
 *
 * - Each moment is one instant of the cluster (`../history/entry_order.ts`).
 * - No moment lacks anything of one that was shown before, also after a restart or a new base.
 * - In the calm the follower catches up. It is restarted only where an operator would have to.
 */

import {
  ClusterSource,
  type ClusterSourceOptions,
} from '../../../../../src/backup/follower/cluster_source.ts';
import { HistorySource } from '../../../../../src/backup/follower/history_source.ts';
import { hasCode } from '../../../../../src/backup/history/history_store.ts';
import type { ReplayOptions } from '../../../../../src/backup/restore/replay.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import { nodeSecrets } from '../../../../../src/io/node/secrets.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import type { SimRandom } from '../../../../env/random.ts';
import type { Machine } from '../../machine.ts';
import { PORT } from '../../members.ts';
import { repeat } from '../../profiles/profile.ts';
import type { Audited } from '../audited.ts';
import type { ContinuousBackup } from '../history/continuous_backup.ts';
import { ENTRIES_MAX, type Ends, EntryOrder } from '../history/entry_order.ts';
import { momentsOf } from '../history/stored_history.ts';
import { knownMachines } from '../wire.ts';
import { type Life, OutsideMachine, type OutsideParts } from './outside_machine.ts';

export const DIRECTORY = '/follower';
const STEP_MS = 100;
/** A base may wait a minute for a lost answer. */
const PATIENCE_MS = 150_000;
const HISTORY_PERMILLE = 750;
/** Faults are so many times rarer until a run shows a moment. Otherwise most followers would spend the storm on starting. */
const STARTING_RARITY = 5;

export interface FollowingParts extends Partial<Pick<OutsideParts, 'explains' | 'prepare'>> {
  readonly audit: Audited;
  readonly history: ContinuousBackup | null;
  readonly program: (life: Life) => Steps<void>;
  /** What the follower says of itself, for the message if it does not catch up. */
  readonly status: () => unknown;
  /** It starts only then. */
  readonly mayStart?: () => boolean;
  readonly access?: Pick<ClusterSourceOptions, 'login' | 'reportAs'>;
}

export class Following {
  readonly random: SimRandom;
  /** The order of entries in the cluster that it follows now. */
  order: EntryOrder;
  readonly machine: OutsideMachine;
  /** Null if it follows the cluster itself. */
  readonly history: ContinuousBackup | null;
  isCalm = false;
  /** The operator has given it this node of a promoted standby. */
  newContact: string | null = null;
  /** False once the world has too many entries to check, or the follower has been shut down. */
  isOn = true;
  readonly #parts: FollowingParts;
  readonly #stopStorm: () => void;
  #shown: Ends | null = null;
  /** Since its last start. */
  #hasShown = false;
  /** The node whose address it was given, until a moment shows that it knows the others. */
  #onlyContact: Machine | null = null;
  /** The history had a moment when the follower last started. */
  #hadBase = false;
  #hasAskedToChoose = false;

  constructor(name: string, parts: FollowingParts) {
    const { world, oracle } = parts.audit;
    const random = world.random.fork(name);
    this.#parts = parts;
    this.random = random;
    this.history = random.chance(HISTORY_PERMILLE) ? parts.history : null;
    this.order = new EntryOrder(oracle.timeline, () => world.scheduler.nowUs);
    oracle.commitOrder.watchers.add(this.order);
    this.machine = new OutsideMachine(name, {
      world,
      ...parts,
      explains: (error) => this.#explains(error),
      prepare: () => {
        this.#hasShown = false;
        parts.prepare?.();
      },
    });
    // A switch needs a standby that has got somewhere.
    const isEarly = world.options.audit?.secondRegion !== undefined;
    const faultPermille = random.pick(isEarly ? [0, 30, 100, 200] : [0, 100, 200, 400]);
    // A follower that starts late finds tables, and not only a log.
    const fromMs = isEarly ? 0 : random.pick([0, random.below(world.stormMs / 4 + 1)]);
    this.#stopStorm = repeat(world, STEP_MS, (nowMs) => {
      if (this.order.size > ENTRIES_MAX) this.abandon();
      else if (nowMs >= fromMs && parts.mayStart?.() !== false)
        this.machine.step(this.#hasShown ? faultPermille : faultPermille / STARTING_RARITY);
    });
  }

  get features(): string[] {
    return [`${this.machine.name} of a ${this.history === null ? 'cluster' : 'history'}`];
  }

  sourceOf(
    { clock, network, random }: Life,
    startMs = Number.POSITIVE_INFINITY,
  ): ClusterSource | HistorySource {
    const { world } = this.#parts.audit;
    const intervalMs = Math.ceil(world.stormMs / random.pick([20, 70, 200])) + 5;
    if (this.history !== null) {
      const objects = this.history.store.attach(clock);
      this.#hadBase = momentsOf(this.history.store.names()).length > 0;
      return new HistorySource({ objects, clock, history: null, startMs, intervalMs });
    }
    const contact = random.pick(this.isCalm ? world.inService() : knownMachines(world));
    this.#onlyContact = this.newContact === null ? contact : null;
    return new ClusterSource({
      ...this.#parts.access,
      clock,
      network,
      intervalMs,
      secrets: nodeSecrets,
      from: { host: this.newContact ?? contact.host, port: PORT },
      bytesPerSecond: random.pick([200_000, 10_000_000]),
    });
  }

  /** The follower's copy is at this moment. After a restart that may be an earlier one again. */
  onReached(positions: Ends): void {
    const problem = this.order.problemOf(positions);
    if (problem !== null) this.fail(`has reached a moment that ${problem}`);
  }

  /** Users may see this moment. */
  onShown(positions: Ends): void {
    const last = this.#shown ?? [];
    if (!covers(positions, last)) this.fail(`goes back from ${describe(last)} to ${describe(positions)}`);
    this.#shown = positions;
    this.#hasShown = true;
  }

  /** Its moments are those of the successor from now on. */
  moveTo(order: EntryOrder): void {
    if (order === this.order) return;
    sometimes("a follower shows a successor's moment");
    this.order = order;
    this.forgetShown();
  }

  forgetShown(): void {
    this.#shown = null;
  }

  /** The source lacks the entries that come next. */
  onGap(): void {
    if (this.history?.isWhole === true) this.fail('reports a gap in a history that has none');
  }

  /** A moment has come from the source since the last start. */
  onContact(): void {
    this.#onlyContact = null;
  }

  onCalm(): void {
    this.isCalm = true;
    this.#stopStorm();
    // `finish` is not called if the cluster has lost its majority.
    if (this.#parts.audit.world.options.damage === 'unrecoverable') this.abandon();
  }

  /** Waits until it shows all that its source has. Returns whether it does. */
  catchUp(order = this.order): boolean {
    const { world } = this.#parts.audit;
    const toUs = this.history === null ? world.scheduler.nowUs : this.history.caughtUpToUs;
    if (!this.isOn || toUs === null) return false;
    let problem: string | null = null;
    const status = (): string =>
      `${JSON.stringify(this.#parts.status(), (_name, value) => value?.stack ?? value)}`;
    this.#hasAskedToChoose = false;
    for (let waitedMs = 0; waitedMs < PATIENCE_MS && !world.failed; waitedMs += STEP_MS) {
      this.machine.heal();
      if (this.#onlyContact !== null && !world.inService().includes(this.#onlyContact)) this.machine.start();
      world.advance(STEP_MS);
      problem = this.#shown === null ? 'is none' : order.problemOf(this.#shown, toUs);
      if (problem === null) return true;
      if (this.#hasAskedToChoose || this.#asksToChoose(status())) return false;
    }
    if (!world.atlas.isAnyInjured)
      this.fail(`has had ${PATIENCE_MS} ms of calm, but its last moment ${problem}; it says ${status()}`);
    return false;
  }

  shutDown(): void {
    if (this.isOn && !this.#parts.audit.world.failed) this.machine.shutDown();
    this.abandon();
  }

  fail(what: string): void {
    this.#parts.audit.world.fail('follower', `${this.machine.name} ${what}`);
  }

  #explains(error: Error): boolean {
    if (this.#parts.explains?.(error) === true || this.#asksToChoose(error.message)) return true;
    return this.history !== null && !this.#hadBase && hasCode(error, 'USAGE');
  }

  /** Only an operator can then say which line to follow. */
  #asksToChoose(message: string): boolean {
    const asks =
      this.history?.isOneLine === false && /holds several histories|has other writes/.test(message);
    this.#hasAskedToChoose ||= asks;
    return asks;
  }

  abandon(): void {
    this.isOn = false;
    this.#stopStorm();
    this.machine.process.crash();
    this.#parts.audit.oracle.commitOrder.watchers.delete(this.order);
  }
}

/** Small stores flush and compact between the checkpoints. */
export function drawTuning(random: SimRandom): Pick<ReplayOptions, 'memtableBytes' | 'tuning'> {
  const memtableBytes = random.pick([1 << 10, 1 << 12, 1 << 16]);
  const levels = { tableBytes: memtableBytes, levelBytes: 2 * memtableBytes, mergeAtTables: 2 };
  return {
    memtableBytes,
    tuning: { ...levels, blockBytes: 1 << 9, largeValueBytes: random.pick([33, 8192]) },
  };
}

export function covers(later: Ends, earlier: Ends): boolean {
  return earlier.every((one) => later.some(({ group, index }) => group === one.group && index >= one.index));
}

export function describe(positions: Ends): string {
  return `{ ${positions.map(({ group, index }) => `group ${group}: ${index}`).join(', ')} }`;
}
