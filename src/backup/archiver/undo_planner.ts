/**
 * Finds the drops in the log between two cuts, and plans an **undo moment** before each: one that has every write that was
 * acknowledged before the drop, and no part of it. It needs only the log, so also a drop that the backup has missed gets one.
 *
 * - Without shards, it ends just before the drop's entry.
 * - A drop over shards is a transaction that locks them all. Each ends just before it executes the drop, which is one instant.
 * - A cluster client flushes each shard by itself. Those entries count as one drop, and each shard ends before its own.
 *
 * Nothing orders the other groups' entries with a drop, such as the first group's users. They end a little after its time.
 */
import { addTo } from '../../base/add_to.ts';
import { sometimes } from '../../base/rare.ts';
import type { Steps } from '../../io/steps.ts';
import { isPlainSet } from '../../kv/operations/write_codec.ts';
import { groupOfShard, shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { Entry, GroupId } from '../../log/entry.ts';
import { CLOCK_DIFFERENCE_MS_MAX, type Cut } from '../cluster/cut_taker.ts';
import { type Buckets, droppedBy, writeIn } from './drops.ts';
import { type Ends, LogOrder, type Place, TICK_MS } from './log_order.ts';

/** Each moment costs two requests. If a cut has more drops, its first and last ones get them. */
const MOMENTS_MAX = 100;
const PREPARED_MAX = 100;

/** Transactions that will drop buckets if they commit. */
export type PreparedDrops = readonly (readonly [txn: string, buckets: Buckets])[];

/** Passes on the entries up to the cut. Returns why it cannot, or null. */
export type ReadLog = (use: (group: GroupId, entry: Entry) => void) => Steps<string | null>;

export interface UndoMoment {
  /** A group that is left out gets no entries. */
  readonly ends: Ends;
  readonly timeMs: number;
  readonly prepared: PreparedDrops;
}

export interface PlannedDrop {
  /** The entries of one drop have the same, for every writer. */
  readonly id: string;
  readonly buckets: Buckets;
  /** `earlier`: the drop began with an earlier entry, and has that one's. `none`: there are too many drops. */
  readonly moment: UndoMoment | 'earlier' | 'none';
}

interface Found {
  readonly id: string;
  readonly buckets: Buckets;
  /** The leader's. */
  readonly timeMs: number;
  readonly txn: string | null;
  /** The entries that execute it. One that has not come yet has an infinite index. */
  places: readonly Place[];
}

/** A drop that each shard gets by itself. */
interface Sweep {
  readonly id: string;
  timeMs: number;
  readonly groups: Set<GroupId>;
}

export class UndoPlanner {
  /** A cut may fall between a drop's preparation and its commit, which does not name the buckets. */
  readonly #prepared: Map<string, Buckets>;
  /** The latest for each list of buckets. */
  readonly #sweeps = new Map<string, Sweep>();

  constructor(prepared: PreparedDrops) {
    this.#prepared = new Map(prepared);
  }

  get prepared(): PreparedDrops {
    return [...this.#prepared];
  }

  /** Returns the drops in their order, or why the log cannot be read. @param onEntry Gets each entry once. */
  *plan(cut: Cut, read: ReadLog, onEntry: Parameters<ReadLog>[0]): Steps<readonly PlannedDrop[] | string> {
    const found: Found[] = [];
    const order = new LogOrder();
    let why = yield* read((group, entry) => {
      this.#find(group, entry, found);
      onEntry(group, entry);
    });
    if (why === null && found.length > 0) why = yield* read((group, entry) => order.add(group, entry));
    if (why !== null) return why;
    for (const drop of found) {
      const finishes = drop.txn === null ? [] : order.finishesOf(drop.txn);
      drop.places = drop.places.map((place) => finishes.find(({ group }) => group === place.group) ?? place);
    }
    const drops = inOrder(found.filter(({ txn }) => txn === null || !order.aborted.has(txn)));
    const marginMs = CLOCK_DIFFERENCE_MS_MAX + cut.clockSpreadMs;
    const ids = drops.map((drop) => this.#idOf(drop, marginMs));
    const count = drops.filter(({ id }, at) => id === ids[at]).length;
    const planned: PlannedDrop[] = [];
    let number = 0;
    for (const [at, { id, buckets }] of drops.entries()) {
      if (id !== ids[at]) planned.push({ id: ids[at], buckets, moment: 'earlier' });
      else if (Math.min(number, count - ++number) >= MOMENTS_MAX / 2)
        planned.push({ id, buckets, moment: 'none' });
      else {
        planned.push({ id, buckets, moment: this.#momentBefore(drops.slice(at), order, cut, marginMs) });
        yield null;
      }
    }
    return planned;
  }

  #find(group: GroupId, entry: Entry, found: Found[]): void {
    const timed = isPlainSet(entry.payload) ? null : writeIn(entry);
    if (timed === null) return;
    const { write, timeMs } = timed;
    const place = { group, index: entry.index };
    const own = droppedBy(write);
    if (!('txn' in write)) {
      if (own.length > 0)
        found.push({ id: `${group} ${entry.index}`, buckets: own, timeMs, txn: null, places: [place] });
      return;
    }
    const { txn } = write;
    const buckets = [...new Set([...(this.#prepared.get(txn) ?? []), ...own])];
    if (buckets.length === 0) return;
    if (write.type === 'txn-commit' && write.others !== null) {
      const others = write.others.map((shard) => ({
        group: groupOfShard(shard),
        index: Number.POSITIVE_INFINITY,
      }));
      found.push({ id: txn, buckets, timeMs, txn, places: [place, ...others] });
    }
    const isEnd =
      write.type === 'txn-finish' ? !write.commits : ['txn-commit', 'txn-inquire'].includes(write.type);
    if (isEnd) this.#prepared.delete(txn);
    else this.#prepared.set(txn, buckets);
    // No entry ends a preparation that was refused, if its coordinator has died.
    const [oldest] = this.#prepared.keys();
    if (this.#prepared.size > PREPARED_MAX) this.#prepared.delete(oldest);
  }

  /** Its own, unless other shards have just begun the same drop. */
  #idOf({ id, buckets, timeMs, txn, places: [{ group }] }: Found, marginMs: number): string {
    if (txn !== null || shardOfGroup(group) === null) return id;
    // The order of the map is that of the times.
    for (const [name, old] of this.#sweeps) {
      if (Math.abs(timeMs - old.timeMs) <= marginMs) break;
      this.#sweeps.delete(name);
    }
    const name = JSON.stringify(buckets);
    const last = this.#sweeps.get(name);
    const sweep =
      last === undefined || last.groups.has(group) ? { id, timeMs, groups: new Set<GroupId>() } : last;
    sweep.groups.add(group);
    sweep.timeMs = timeMs;
    this.#sweeps.delete(name);
    this.#sweeps.set(name, sweep);
    return sweep.id;
  }

  /** @param drops The moment is before all of them, and is for the first. */
  #momentBefore(drops: readonly Found[], order: LogOrder, cut: Cut, marginMs: number): UndoMoment {
    const [{ places, timeMs }] = drops;
    const others = cut.entries.filter(({ group }) => !places.some((place) => place.group === group));
    const late = others.flatMap(({ group }) => order.firstAfter(group, timeMs + marginMs) ?? []);
    const ends = order.endsBefore([...drops.flatMap((drop) => drop.places), ...late]);
    if (cut.entries.length > 1) sometimes('a drop on shards gets a moment');
    // A moment has no key's write from after its time.
    const hasLater = others.some(({ group }) => shardOfGroup(group) !== null && ends.has(group));
    const lastMs = timeMs + cut.aheadOfLeaderMs + (hasLater ? marginMs + TICK_MS : 0);
    const coming = drops.flatMap(({ txn, buckets }) => (txn === null ? [] : [[txn, buckets] as const]));
    const prepared = [...coming.slice(0, PREPARED_MAX), ...this.#prepared];
    return { ends, timeMs: Math.min(lastMs, cut.timeMs) - 1, prepared };
  }
}

/** Merges the orders of the groups' logs. Only where those say nothing, the leaders' clocks decide. */
function inOrder(drops: readonly Found[]): Found[] {
  /** The next of each group is last. */
  const queues = new Map<GroupId, Found[]>();
  const all = drops.flatMap((drop) => drop.places.map((place) => ({ drop, ...place })));
  for (const { group, drop } of all.sort((a, b) => b.index - a.index || 0)) addTo(queues, group, drop);
  const ordered = new Set<Found>();
  const nextIn = (group: GroupId): Found | undefined => {
    const queue = queues.get(group) ?? [];
    while (queue.length > 0 && ordered.has(queue[queue.length - 1])) queue.pop();
    return queue.at(-1);
  };
  while (ordered.size < drops.length) {
    const heads = [...new Set([...queues.keys()].flatMap((group) => nextIn(group) ?? []))];
    heads.sort((a, b) => a.timeMs - b.timeMs);
    ordered.add(heads.find((drop) => drop.places.every(({ group }) => nextIn(group) === drop)) ?? heads[0]);
  }
  return [...ordered];
}
