/** One node of a standby, which a promotion turns into a member. Each moment that it shows must have the model's keys. */

import { formatAddress } from '../../../../../src/base/address.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import {
  isDirectory,
  PROMOTED_FILE,
  removeTree,
  STANDBY_DIRECTORY,
} from '../../../../../src/directory/paths.ts';
import type { Disk } from '../../../../../src/io/disk.ts';
import type { Address } from '../../../../../src/io/network.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import { NO_JOURNAL } from '../../../../../src/kv/changes/journal.ts';
import { StateMachine } from '../../../../../src/kv/state_machine.ts';
import { Node, type NodeOptions } from '../../../../../src/server/node/node.ts';
import { StandbyFiles } from '../../../../../src/standby/node/standby_files.ts';
import { runStandbyNode } from '../../../../../src/standby/node/standby_node.ts';
import { standbyOf } from '../../../../../src/standby/views/open_front.ts';
import type { Standby } from '../../../../../src/standby/views/standby.ts';
import type { Plan } from '../../../../../src/wire/backup/promotion.ts';
import { simSecrets } from '../../../../env/secrets.ts';
import type { Stored } from '../../../model/database.ts';
import { DATA } from '../../lifecycle.ts';
import { PORT } from '../../members.ts';
import { type ShardTime, shardAt } from '../../oracle/timeline.ts';
import { restoredNodeOptions } from '../../restored.ts';
import type { Ends } from '../history/entry_order.ts';
import { differencesIn } from '../history/restored_keys.ts';
import { SimWorkers } from '../sim_workers.ts';
import { describe, Following, type FollowingParts } from './following.ts';
import type { Life } from './outside_machine.ts';
import type { RegionLink } from './region_link.ts';

/** No address, so that a promotion must be given the primary's. */
const SOURCE_NAME = 'simulated/primary';
const ROUNDING_MS = 2;

export interface ShownMoment {
  readonly positions: Ends;
  /** The time from which each shard counts times to live. */
  readonly times: readonly ShardTime[];
  /** The node lags so far that keys expire at those times, and not by the log. */
  readonly isOverdue: boolean;
}

export interface StandbyParts extends Pick<FollowingParts, 'audit' | 'history' | 'access' | 'mayStart'> {
  readonly link: RegionLink;
  /** All nodes of the standby. A standalone server has none. */
  readonly peers: readonly Address[];
}

export class StandbyMachine {
  readonly address: Address;
  readonly following: Following;
  /** In all its runs, oldest first. */
  readonly shown: ShownMoment[] = [];
  /** It is bound to a promotion, and is no standby any more. */
  isPromoted = false;
  /** Called once, before it starts as a member. */
  onPromoted: (plan: Plan) => void = () => {};
  /** Called whenever it has started as a member. */
  onMember: (node: Node) => void = () => {};
  readonly #parts: StandbyParts;
  /** The least and the most that its wall clock or a primary's has ever been ahead of the true time. */
  readonly #aheadMs = { min: Number.POSITIVE_INFINITY, max: Number.NEGATIVE_INFINITY };
  /** The front, or the member, and the run of the process that has opened it. */
  #opened: { readonly node: Node; readonly generation: number } | null = null;

  constructor(host: string, parts: StandbyParts) {
    this.address = { host, port: PORT };
    this.#parts = parts;
    this.following = new Following(host, {
      ...parts,
      program: (life) => this.#run(life),
      status: () => this.node?.standby?.following.status(),
    });
  }

  get node(): Node | null {
    return this.#opened?.generation === this.following.machine.process.generation ? this.#opened.node : null;
  }

  /** Call it more often than a clock can jump. */
  readClocks(): void {
    const { machines, scheduler } = this.#parts.audit.world;
    for (const clock of [this.following.machine, ...machines.map((machine) => machine.clock)]) {
      const ms = clock.wallMs() - scheduler.nowUs / 1000;
      this.#aheadMs.min = Math.min(this.#aheadMs.min, ms);
      this.#aheadMs.max = Math.max(this.#aheadMs.max, ms);
    }
  }

  /** The least lag that any of those clocks could give its latest moment at that time. A history has its archiver's clock. */
  leastLagMs(atUs: number): number {
    const [{ order, history }, last] = [this.following, this.shown.at(-1)];
    if (history !== null || last === undefined) return 0;
    this.readClocks();
    const sinceUs = Math.min(order.outdatedAtUs(last.positions), this.#parts.link.cutAtUs(this.address.host));
    return (atUs - sinceUs) / 1000 - (this.#aheadMs.max - this.#aheadMs.min) - ROUNDING_MS;
  }

  *#run(life: Life): Steps<void> {
    const [{ disk, clock }, { peers }, { machine }] = [life, this.#parts, this.following];
    const options = this.#optionsOf(life);
    const onFailure = (error: Error): void => machine.exit(error);
    disk.makeDirectory(DATA);
    yield (done) => {
      const onOpen = (node: Node): void => {
        this.#opened = { node, generation: machine.process.generation };
        life.onStop = () => node.stop((error) => (error === null ? done(null) : onFailure(error)));
        if (life.isStopping) life.onStop();
      };
      runStandbyNode({
        front: options,
        address: peers.length === 0 ? null : formatAddress(this.address),
        peers: peers.map(formatAddress),
        sourceName: SOURCE_NAME,
        openSource: (opened) => clock.later(() => opened({ ok: true, value: this.following.sourceOf(life) })),
        compressions: [],
        setAside: '',
        clear: () => {
          const stage = machine.look(() => new StandbyFiles(disk, DATA).readStage());
          if (stage?.name === 'committed') this.#commit(stage.plan);
          clear(disk);
        },
        onFront: (front) => {
          this.#watch(standbyOf(front));
          onOpen(front);
        },
        onPromoted: () => {
          const place = restoredNodeOptions({ disk: machine.disk, host: machine.name });
          life.onStop = () => {};
          Node.open({ ...options, id: 1, members: [], ...place, onFailure }, (opened) => {
            if (!opened.ok) return onFailure(opened.error);
            this.onMember(opened.value);
            onOpen(opened.value);
          });
        },
        onFailure,
      });
    };
  }

  #commit(plan: Plan): void {
    if (this.isPromoted) return;
    this.isPromoted = true;
    this.following.machine.endDiskErrors();
    this.onPromoted(plan);
  }

  #optionsOf(life: Life): Omit<NodeOptions, 'id' | 'members' | 'onFailure'> & { readonly listen: Address } {
    const [{ disk, clock, network, random }, { world }] = [life, this.#parts.audit];
    const {
      id: _id,
      members: _members,
      cluster: _cluster,
      identity: _identity,
      ...settings
    } = world.lifecycle.settings(1);
    const workers = random.chance(500) ? new SimWorkers(random.fork('workers'), clock, 'sound') : undefined;
    return {
      ...settings,
      disk,
      clock,
      network,
      random: random.fork('node'),
      secrets: simSecrets(clock, random.fork('secrets')),
      listen: this.address,
      vectors: { workers, indexedFrom: random.pick([1, 16]), checkpointChanges: random.pick([4, 48]) },
      logger: {
        log: (level, event, fields) =>
          world.trace.onLine?.(`${this.address.host} ${level} ${event} ${JSON.stringify(fields)}`),
      },
    };
  }

  /** The product announces only the moments that bring entries, so this looks after each call of `show`. */
  #watch(standby: Standby): void {
    const show = standby.show.bind(standby);
    const compared = new WeakSet<Stored>();
    const onShown = (positions: Ends): void => this.#onShown(standby, positions, compared);
    const { following } = this;
    const expireOverdue = standby.expireOverdue.bind(standby);
    standby.expireOverdue = () => {
      const { overdueMs, moment } = standby;
      expireOverdue();
      if (moment !== null && standby.overdueMs > overdueMs)
        this.#note(standby, this.shown.at(-1)?.positions ?? []);
    };
    let shows = 0;
    standby.show = function* (copy, moment) {
      const positions = [...copy.groups].map(([group, { store }]) => ({ group, index: store.appliedIndex }));
      yield* show(copy, moment);
      if (standby.moment !== moment || !following.isOn) return;
      // The first may come from its own disk.
      if (++shows > 1) following.onContact();
      onShown(positions);
    };
  }

  #note({ machines, overdueMs }: Standby, positions: Ends): void {
    const times = machines.map(({ shard, nowMs }) => ({ first: shard?.first ?? 0, nowMs }));
    this.shown.push({ positions, times, isOverdue: overdueMs > 0 });
  }

  #onShown(standby: Standby, positions: Ends, compared: WeakSet<Stored>): void {
    const { following } = this;
    const { order } = following;
    const { machines } = standby;
    this.#note(standby, positions);
    following.onReached(positions);
    following.onShown(positions);
    if (!order.knows(positions)) return;
    const times = order.timesAt(positions);
    // These have no indexes to wait for, and the time of the log.
    const groups = machines.map((machine) => {
      const [store, { nowMs }] = [machine.draft(), shardAt(times, machine.shard?.first ?? 0)];
      return {
        store,
        machine: new StateMachine(store, NO_JOURNAL, 'throw', null, { ...machine.state, nowMs }),
      };
    });
    const isNew = (stored: Stored): boolean => !compared.has(stored) && !!compared.add(stored);
    const differences = following.machine.look(() =>
      differencesIn(groups, this.#parts.audit, order.recordsAt(positions), isNew),
    );
    sometimes("a standby's moment is compared with the oracle");
    if (differences.length > 0) following.fail(`shows ${describe(positions)}, and ${differences.join('; ')}`);
  }
}

/** Deletes what an interrupted promotion has put into the directory. */
function clear(disk: Disk): void {
  for (const name of disk.list(DATA)) {
    if (name === STANDBY_DIRECTORY || name === PROMOTED_FILE) continue;
    const path = `${DATA}/${name}`;
    if (isDirectory(disk, path)) removeTree(disk, path);
    else disk.remove(path);
  }
}
