/**
 * Sums figures over the groups on a node. A replica takes its counters along when it leaves, and Prometheus would read the
 * lower sum as a restart. So each scrape adds to a counter only what the groups have counted since the last one.
 */
import type { Histogram } from '../../base/histogram.ts';
import type { Store } from '../../lsm/store.ts';
import type { StoreStatistics } from '../../lsm/store_options.ts';
import type { HostedGroup } from '../cluster/groups/hosted_group.ts';
import type { Distribution } from '../features/families.ts';

type Figure = (group: HostedGroup) => number;
type StoreFigure = {
  [Name in keyof StoreStatistics]: StoreStatistics[Name] extends number ? Name : never;
}[keyof StoreStatistics];

export class GroupTotals {
  /** The groups of the current scrape. */
  groups: readonly HostedGroup[] = [];
  /** Their stores, or those of a standby's copy. */
  stores: readonly (readonly [Store, StoreStatistics])[] = [];
  /** The counters of each group and store at the last scrape. */
  readonly #seen = new WeakMap<HostedGroup | Store, Map<string, number>>();
  readonly #totals = new Map<string, number>();

  /** Begins a scrape. */
  read(groups: Iterable<HostedGroup>, copy: readonly Store[] | null = null): void {
    this.groups = [...groups];
    this.stores = (copy ?? this.groups.map(({ store }) => store)).map((store) => [store, store.statistics()]);
  }

  /** Ends it, so that no removed replica stays in memory. */
  release(): void {
    this.groups = [];
    this.stores = [];
  }

  sum(figure: Figure): number {
    return this.groups.reduce((sum, group) => sum + figure(group), 0);
  }

  storeSum(figure: (statistics: StoreStatistics, store: Store) => number): number {
    return this.stores.reduce((sum, [store, statistics]) => sum + figure(statistics, store), 0);
  }

  /** 1 if the condition holds for any group, otherwise 0. */
  any(holds: (group: HostedGroup) => boolean): number {
    return Number(this.groups.some(holds));
  }

  /** @param name Identifies the counter from one scrape to the next. */
  counter(name: string, figure: Figure): number {
    for (const group of this.groups) this.#count(name, group, figure(group));
    return this.#totals.get(name) ?? 0;
  }

  storeGauge(name: StoreFigure): number {
    return this.storeSum((statistics) => statistics[name]);
  }

  storeCounter(name: StoreFigure): number {
    for (const [store, statistics] of this.stores) this.#count(name, store, statistics[name]);
    return this.#totals.get(name) ?? 0;
  }

  histogram(name: string, histogramOf: (group: HostedGroup) => Histogram): Distribution {
    let totals: number[] = [];
    for (const group of this.groups) {
      const histogram = histogramOf(group);
      totals = [histogram.sumMs, ...histogram.cumulative()].map((value, at) =>
        this.#count(`${name} ${at}`, group, value),
      );
    }
    const [sumMs, ...buckets] = totals;
    return { sumMs, count: buckets[buckets.length - 1], cumulative: () => buckets };
  }

  /** Returns the new total. */
  #count(name: string, group: HostedGroup | Store, value: number): number {
    const seen = this.#seen.get(group) ?? new Map<string, number>();
    const total = (this.#totals.get(name) ?? 0) + Math.max(0, value - (seen.get(name) ?? 0));
    this.#seen.set(group, seen.set(name, value));
    this.#totals.set(name, total);
    return total;
  }
}
