/**
 * Makes a cluster hold the tables of one moment, and keeps them held during the download. Without shards, that is BACKUP OPEN
 * on one node. With shards, that node coordinates:
 *
 * 1. SHARDS tells which nodes have each shard. One replica of each is chosen.
 * 2. HOLD on those nodes flushes them, so that little is left to flush under the lock.
 * 3. LOCK makes all requests wait, HOLD flushes again and holds the tables, and UNLOCK proves that the lock lasted.
 */

import { formatAddress, parseAddress } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { PEER_REVISION } from '../../base/peer_revision.ts';
import type { ShardsFile } from '../../directory/shards_file.ts';
import type { Steps } from '../../io/steps.ts';
import {
  HAS_SHARDS,
  type HeldShard,
  LEASE_MS_MAX,
  type LockedShards,
  type Offer,
  type ShardPlace,
  type UnlockedOffer,
} from '../../wire/backup/table_transfer.ts';
import { type RemoteOptions, RemoteTables } from './remote_tables.ts';

/** The lease of the first lock. It doubles with each lock, in case the disks are slow. */
const LEASE_MS = 1000;
const LEASE_MS_PER_SHARD = 10;
/** Well below the time after which a node releases the tables of a silent connection. */
const RENEWAL_MS = 30_000;

/** One group's tables, and the node that holds them. */
export interface HeldGroup extends Offer {
  /** Null for the first group. */
  readonly shard: number | null;
  readonly node: RemoteTables;
}

export interface Moment {
  /** The first group, then the shards. */
  readonly groups: readonly HeldGroup[];
  /** Null without shards. */
  readonly sharding: ShardsFile | null;
}

export class RemoteCluster {
  readonly #options: RemoteOptions;
  readonly #coordinator: RemoteTables;
  /** The other nodes that were ever chosen, by address. */
  readonly #others = new Map<string, RemoteTables>();
  #chosen = new Map<RemoteTables, number[]>();
  #locks = 0;
  #renewedAtMs = 0;

  constructor(options: RemoteOptions) {
    this.#options = options;
    this.#coordinator = new RemoteTables(options);
  }

  /** After an error, `close` it. It can then be opened again, and prefers the nodes that have failed least. */
  *open(): Steps<Moment> {
    const node = this.#coordinator;
    try {
      return {
        groups: [{ ...(yield* this.#askForOffer<Offer>('OPEN')), shard: null, node }],
        sharding: null,
      };
    } catch (error) {
      if (!(error instanceof EnvelopeError) || !error.message.includes(HAS_SHARDS)) throw error;
    }
    const places = yield* node.ask<ShardPlace[]>('SHARDS');
    this.#choose(places);
    yield* this.#holdShards();
    const leaseMs = (LEASE_MS + LEASE_MS_PER_SHARD * places.length) * 2 ** this.#locks;
    const { txn, shards: locked } = yield* node.ask<LockedShards>('LOCK', Math.min(LEASE_MS_MAX, leaseMs));
    if (locked.join() !== places.map(({ shard }) => shard).join()) throw again('a shard has just split');
    this.#locks++;
    const shards = yield* this.#holdShards();
    const { settings, ...first } = yield* this.#askForOffer<UnlockedOffer>('UNLOCK');
    const stranger = shards.find(({ locks }) => !locks.includes(txn));
    if (stranger !== undefined) {
      const where = formatAddress(stranger.node.address);
      throw new EnvelopeError(
        'REPLY',
        `${where} is a member's address, but reaches another cluster from here`,
      );
    }
    this.#renewedAtMs = this.#options.clock.monotonicMs();
    return { groups: [{ ...first, shard: null, node }, ...shards], sharding: { id: txn, settings } };
  }

  /** Call it often. It keeps the tables held on the nodes that are not being read. */
  *renew(): Steps<void> {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#chosen.size === 0 || nowMs < this.#renewedAtMs + RENEWAL_MS) return;
    this.#renewedAtMs = nowMs;
    for (const node of new Set([this.#coordinator, ...this.#chosen.keys()])) yield* node.ask('HOLD');
  }

  close(): void {
    for (const node of [this.#coordinator, ...this.#others.values()]) node.close();
  }

  /** Tells the node which data this tool can keep. A node that knows no marks refuses that argument. */
  *#askForOffer<Value extends Offer>(subcommand: 'OPEN' | 'UNLOCK'): Steps<Value> {
    try {
      return yield* this.#coordinator.ask<Value>(subcommand, PEER_REVISION);
    } catch (error) {
      if (!(error instanceof EnvelopeError) || !error.message.includes('wrong number of arguments'))
        throw error;
      return yield* this.#coordinator.ask<Value>(subcommand);
    }
  }

  #choose(places: readonly ShardPlace[]): void {
    this.#chosen = new Map();
    for (const { shard, nodes } of places) {
      const [node] = nodes.map((address) => this.#nodeAt(address)).sort((a, b) => a.failures - b.failures);
      if (node === undefined) throw again(`no replica of shard ${shard} is reachable`);
      this.#chosen.set(node, [...(this.#chosen.get(node) ?? []), shard]);
    }
  }

  #nodeAt(address: string | null): RemoteTables {
    if (address === null) return this.#coordinator;
    const from = parseAddress(address);
    if (!from.ok) throw new EnvelopeError('REPLY', `a member has the invalid address '${address}'`);
    const node = this.#others.get(address) ?? new RemoteTables({ ...this.#options, from: from.value });
    this.#others.set(address, node);
    return node;
  }

  /** Asks all chosen nodes at once. */
  *#holdShards(): Steps<(HeldGroup & HeldShard)[]> {
    const asked = [...this.#chosen].map(([node, shards]) => ({
      node,
      answer: node.ask<HeldShard[]>('HOLD', ...shards),
    }));
    const held: (HeldGroup & HeldShard)[] = [];
    for (const { node, answer } of asked) for (const shard of yield* answer) held.push({ ...shard, node });
    return held.sort((a, b) => a.shard - b.shard);
  }
}

/** An error after which the backup tries again. */
function again(why: string): Error {
  return new EnvelopeError('CONNECTION', why);
}
