/** What the clients and checks of a short scenario share. */

import type { Network } from '../../../../src/io/network.ts';
import { oddKeysOf } from '../../model/edges.ts';
import { keysOfFamily } from '../../model/mix.ts';
import { FAMILIES } from '../../model/table.ts';
import type { Audited } from '../../world/audit/audited.ts';
import { PLAIN_TUNING } from '../../world/options.ts';
import { Oracle } from '../../world/oracle/oracle.ts';
import type { Failure } from '../../world/result.ts';
import type { World } from '../../world/world.ts';
import type { Setup } from '../short_scenario.ts';

/** The generator names the keys of a family by these numbers. */
const KEY_NUMBERS = 6;
const ALL_KEYS = FAMILIES.flatMap((family) =>
  family.type === null ? [] : [...keysOfFamily(family, KEY_NUMBERS), ...oddKeysOf(family.name)],
);

export const CLIENTS_HOST = 'clients';
/** A healed cluster finishes all its work within this time. */
export const RECOVERY_MS = 40_000;
/** The kind of a fault that hits a connection from outside the cluster. */
export const CLIENT_LINK = 'client link';

/** These end by themselves after about a second. */
const BRIEF_FAULTS = /^(late|overdue|slow|fin|late fin|reset|receiver restarts|receiver pauses)$/;
/** Each fault may cost a call a second or two. */
const FAULTS_OF_A_CALL_MAX = 3;
/** Longer than the timeouts of the proxy and a driver, so an older fault cannot have delayed a call that ends now. */
const CALL_US = 12_000_000;

/** A sync, or a packet from or to a node. */
export interface Point {
  /** The node that syncs or receives. */
  readonly node: number;
  /** Null for a sync. If the other end is a client or the proxy, `sender` is 0. */
  readonly packet: { readonly sender: number; readonly route: string; readonly bytes: Uint8Array } | null;
}

export class RunState implements Audited {
  readonly world: World;
  readonly setup: Setup;
  readonly oracle: Oracle;
  readonly keys = ALL_KEYS;
  readonly options = { userPermille: 300 };
  /** The proxy, once it runs. */
  readonly otherHosts: string[] = [];
  /** The network of the clients. */
  readonly outside: Network;
  /** No fault has happened, or the cluster has recovered from all. No request may fail or be late now. */
  isCalm = true;
  faults = 0;
  /** A mishap may happen at any moment. */
  isArmed = false;
  /** An operator has split or moved something. */
  isRearranged = false;
  /** A client may have changed a node's settings or the users. */
  isReconfigured = false;
  /** A reader of feeds or cursors may be at work beside the steps. */
  hasFollowers = false;
  /** The kinds of the faults that have happened, and of those that have not healed. */
  readonly pastFaults = new Set<string>();
  readonly openFaults = new Set<string>();
  /** For each open fault, the nodes of which any one alone could be its cause. */
  readonly culprits: (readonly number[])[] = [];
  /** The coverage marks that nodes have reached in the steps. */
  readonly marks = new Set<string>();
  /** Null stands for a packet between a client and the proxy. */
  onPoint: (point: Point | null) => void = () => {};
  onStruck: (kind: string, effect: string) => void = () => {};

  /** A fault has happened that need not end by itself. */
  #hasLastingFault = false;
  /** When each fault happened that delays calls. */
  readonly #delaysAtUs: number[] = [];

  constructor(world: World, setup: Setup) {
    const hasTrueClocks = (): boolean => this.hasTrueClocks;
    this.world = world;
    this.setup = setup;
    world.onMark = (_node, name) => this.marks.add(name);
    this.outside = world.attachOutside(CLIENTS_HOST);
    this.oracle = new Oracle({
      nowUs: () => world.scheduler.nowUs,
      fail: (message) => world.fail('oracle', message),
      onFlushedAll: () => {
        world.flushedAtUs = world.scheduler.nowUs;
      },
      get ageFactor() {
        return hasTrueClocks() ? 1 : Number.POSITIVE_INFINITY;
      },
    });
  }

  get nowUs(): number {
    return this.world.scheduler.nowUs;
  }

  /** A fault has happened. Until then no connection may close, and every count is exact. */
  get isDisturbed(): boolean {
    return this.faults > 0;
  }

  /** A driver's session may expire while its pop waits. The pop is then repeated, and joins the line at the back. */
  hasShortSessions = false;
  /** The flags of `notify-keyspace-events`. */
  get eventFlags(): string {
    return this.setup.events ?? '';
  }

  get hasTrueClocks(): boolean {
    return this.hasSteadyClocks && !this.pastFaults.has('wall-jump');
  }

  /** The monotonic clocks, by which all timeouts go, are true. */
  get hasSteadyClocks(): boolean {
    return !this.pastFaults.has('drift') && !this.pastFaults.has('freeze');
  }

  /** Whether several nodes may lead shards, so that each cluster port has only a share of the keys. */
  get hasMasters(): boolean {
    return this.setup.splits !== undefined && this.world.machines.length > 1;
  }

  /** All faults were brief and few, so the proxy and drivers must hide them. */
  get isServing(): boolean {
    const recent = this.#delaysAtUs.filter((us) => us > this.nowUs - CALL_US);
    return !this.#hasLastingFault && recent.length <= FAULTS_OF_A_CALL_MAX;
  }

  /** No replica can have lost the state that it has pinned, as by a restart, a move or a raft snapshot. */
  get keepsLongAnswers(): boolean {
    const { crashes, options } = this.world;
    return (
      this.isServing &&
      crashes === 0 &&
      !this.isRearranged &&
      options.tuning.snapshots === PLAIN_TUNING.snapshots
    );
  }

  /** @param effect What a fault of a client's link does to it. */
  onFault(kind: string, culprits: readonly number[] = [], effect = kind): void {
    this.#hasLastingFault ||= !BRIEF_FAULTS.test(effect);
    if (kind !== CLIENT_LINK || (effect !== 'fin' && effect !== 'reset')) this.#delaysAtUs.push(this.nowUs);
    this.culprits.push(culprits);
    this.faults++;
    this.isCalm = false;
    this.pastFaults.add(kind);
    this.openFaults.add(kind);
    this.onStruck(kind, effect);
  }

  onRecovered(): void {
    this.isCalm = true;
    this.#hasLastingFault = false;
  }

  /** Stops at the very event that makes the condition true. Returns false if there is none in time. */
  runUntil(limitMs: number, holds: () => boolean): boolean {
    const { world } = this;
    const endUs = this.nowUs + Math.round(1000 * limitMs);
    while (!holds()) if (world.failed || !world.scheduler.stepUntil(endUs)) return false;
    return true;
  }

  /** Lets the cluster lie quiet until nothing is left to wait for, and fails if that takes too long. */
  settle(limitMs: number, problemOf: () => Failure | null): void {
    for (let waitedMs = 0; !this.world.failed;) {
      const problem = problemOf();
      if (problem === null) return;
      if (waitedMs >= limitMs)
        this.world.fail(problem.check, `after ${waitedMs} quiet ms, ${problem.message}`);
      const pauseMs = 10 + (waitedMs >> 2);
      this.world.advance(pauseMs);
      waitedMs += pauseMs;
    }
  }
}
