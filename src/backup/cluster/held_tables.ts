/**
 * Makes one replica of each group hold its tables, and keeps them held while they are read. No request waits for that: each
 * group is at an index of its own, and the log brings them all to a later cut.
 */

import { type Address, formatAddress } from '../../base/address.ts';
import { CorruptionError, EnvelopeError } from '../../base/errors.ts';
import type { Clock } from '../../io/clock.ts';
import type { Steps } from '../../io/steps.ts';
import type { GroupId } from '../../log/entry.ts';
import type { KeptGroup } from '../../wire/backup/table_transfer.ts';
import type { Waits } from '../waits.ts';
import { again, type CutTaker, coversAllSlots, type Replica } from './cut_taker.ts';
import { titleOf } from './log_reader.ts';
import type { NodeLinks } from './node_links.ts';
import { isLoginRefusal, type RemoteTables } from './remote_tables.ts';

/** Well below the time after which a node releases the tables of a silent connection. */
const RENEWAL_MS = 30_000;

export interface HoldingParts {
  readonly cuts: CutTaker;
  /** Closing them releases the tables. */
  readonly links: NodeLinks;
  readonly waits: Waits;
  readonly clock: Clock;
  readonly bytesPerSecond: number;
}

export interface HeldGroup extends KeptGroup {
  readonly link: RemoteTables;
}

/** The lowest is chosen, among the replicas whose nodes have failed least. */
export type Rank = (replica: Replica, group: GroupId) => number;

/** Runs the check of a table from that node. If it finds damage, the next attempt prefers another replica. */
export function* retryElsewhereOnDamage(link: RemoteTables, check: Steps<void>): Steps<void> {
  try {
    yield* check;
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    link.failures++;
    link.hasSentDamage = true;
    throw again(`${formatAddress(link.address)}: ${error.message}`);
  }
}

/** A node that refuses the question for good has none to give. */
function* originAt(link: RemoteTables, history: string): Steps<KeptGroup[]> {
  try {
    return yield* link.ask<KeptGroup[]>('ORIGIN', history);
  } catch (error) {
    if (error instanceof EnvelopeError && error.code === 'REPLY' && !isLoginRefusal(error)) return [];
    throw error;
  }
}

export class HeldTables {
  readonly #parts: HoldingParts;
  #holders: readonly RemoteTables[] = [];
  #renewedAtMs = 0;

  constructor(parts: HoldingParts) {
    this.#parts = parts;
  }

  /** The tables have every committed entry. Returns the first group, then the shards. */
  *hold(history: string, groups: readonly GroupId[], rank: Rank): Steps<(HeldGroup & Replica)[]> {
    const chosen = new Map(groups.map((group) => [group, this.#choose(group, rank)]));
    const held = yield* this.holdAt(history, chosen);
    if (!coversAllSlots(held)) throw again('a shard has just split');
    return held;
  }

  /** The tables with which a promoted cluster began. Null unless the nodes that answer still have those of all groups. */
  *holdOrigin(history: string): Steps<HeldGroup[] | null> {
    const { cuts, links, clock } = this.#parts;
    const nodes = cuts.answering.map((address) => links.to(address)).sort((a, b) => a.failures - b.failures);
    const held = new Map<GroupId, HeldGroup>();
    const sorted = (): HeldGroup[] => [...held.values()].sort((a, b) => a.group - b.group);
    for (const link of nodes.filter(({ hasSentDamage }) => !hasSentDamage)) {
      for (const kept of yield* originAt(link, history)) held.getOrInsert(kept.group, { ...kept, link });
      if (!coversAllSlots(sorted())) continue;
      this.#holders = [...new Set(held.values().map((one) => one.link))];
      this.#renewedAtMs = clock.monotonicMs();
      return sorted();
    }
    links.close();
    return null;
  }

  /** Asks all nodes at once. */
  *holdAt<Place extends { readonly address: Address }>(
    history: string,
    places: ReadonlyMap<GroupId, Place>,
  ): Steps<(HeldGroup & Place)[]> {
    const { links, clock } = this.#parts;
    const byNode = new Map<RemoteTables, { place: Place; groups: GroupId[] }>();
    for (const [group, place] of places) {
      const link = links.to(place.address);
      byNode.set(link, { place, groups: [...(byNode.get(link)?.groups ?? []), group] });
    }
    const asked = [...byNode].map(([link, { place, groups }]) => ({
      link,
      place,
      answer: link.ask<KeptGroup[]>('KEEP', history, ...groups),
    }));
    const held: (HeldGroup & Place)[] = [];
    for (const { link, place, answer } of asked)
      for (const kept of yield* answer) held.push({ ...kept, ...place, link });
    this.#holders = [...byNode.keys()];
    this.#renewedAtMs = clock.monotonicMs();
    return held.sort((a, b) => a.group - b.group);
  }

  /** Runs a request, and then waits until its bytes are within the rate. All requests pass here, so that the tables stay held. */
  *paced<Value>(request: Steps<Value>, bytes: number): Steps<Value> {
    const { clock, waits, bytesPerSecond } = this.#parts;
    const dueMs = clock.monotonicMs() + (1000 * bytes) / bytesPerSecond;
    yield* this.#renew();
    const value = yield* request;
    while (clock.monotonicMs() < dueMs) {
      yield* waits.pause(Math.min(RENEWAL_MS, dueMs - clock.monotonicMs()));
      yield* this.#renew();
    }
    return value;
  }

  #choose(group: GroupId, rank: Rank): Replica {
    const { cuts, links } = this.#parts;
    const failures = ({ address }: Replica): number => links.to(address).failures;
    const [best] = cuts
      .replicasOf(group)
      .sort((a, b) => failures(a) - failures(b) || rank(a, group) - rank(b, group));
    if (best === undefined) throw again(`no replica of ${titleOf(group)} answers`);
    return best;
  }

  *#renew(): Steps<void> {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs < this.#renewedAtMs + RENEWAL_MS) return;
    this.#renewedAtMs = nowMs;
    for (const link of this.#holders) yield* link.ask('HOLD');
  }
}
