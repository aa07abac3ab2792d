/** Finds the servers that hold a Redis' data: the server itself, a Sentinel's master, or the masters of a Redis Cluster. */

import { type Address, formatAddress } from '../../../base/address.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import { hasSlot, type SlotRange, slotOf } from '../../../codec/slots.ts';
import { bucketOfDatabase } from '../../../protocol/databases.ts';
import { integerOf, itemsOf } from '../../../protocol/kind_exchange.ts';
import { BucketLink } from '../bucket_link.ts';
import { bulkOf } from '../record.ts';
import type { RedisPlace } from './redis_url.ts';

export interface Master {
  readonly address: Address;
  /** In ascending order. They identify a master across failovers. */
  readonly slots: readonly SlotRange[];
}

export interface Topology {
  /** In the order of their first slots. */
  readonly masters: readonly Master[];
  /** Whom to ask next time. */
  readonly seeds: readonly Address[];
}

const SLOTS = 16_384;
const ALL_SLOTS = [{ first: 0, end: SLOTS }];

export function linkToRedis(
  addresses: readonly Address[],
  { access }: RedisPlace,
  timeoutMs: number,
): BucketLink {
  return new BucketLink({ addresses, bucket: bucketOfDatabase(0), access, timeoutMs, errorCodes: 'off' });
}

export function holdsKey({ slots }: Master, key: Uint8Array): boolean {
  const slot = slotOf(key);
  return slots.some((range) => hasSlot(range, slot));
}

export function isSameServer(one: Master, other: Master): boolean {
  return formatAddress(one.address) === formatAddress(other.address);
}

export function slotsText({ slots }: Master): string {
  return slots.map(({ first, end }) => `${first}-${end - 1}`).join();
}

/** A server that refuses INFO is taken for a standalone one. @throws Error */
export async function findMasters(
  place: RedisPlace,
  seeds: readonly Address[],
  timeoutMs: number,
): Promise<Topology> {
  const link = linkToRedis(seeds, place, timeoutMs);
  try {
    const [info] = await link.send([['INFO']]);
    const text = info.type === 'error' ? '' : String(bulkOf(info));
    if (/^(redis|server)_mode:sentinel/m.test(text))
      return { masters: [{ address: await askSentinel(link, place.masterName), slots: ALL_SLOTS }], seeds };
    if (place.masterName !== undefined) throw new Error('--from-master needs the URL of a Sentinel');
    if (/^cluster_enabled:1/m.test(text))
      return clusterOf((await link.ask([['CLUSTER', 'SLOTS']]))[0], place);
    return { masters: [{ address: place.address, slots: ALL_SLOTS }], seeds };
  } finally {
    link.close();
  }
}

async function askSentinel(link: BucketLink, name: string | undefined): Promise<Address> {
  const masters = itemsOf((await link.ask([['SENTINEL', 'MASTERS']]))[0]).map((master) => {
    const words = itemsOf(master).map((word) => String(bulkOf(word)));
    return Object.fromEntries(words.flatMap((word, at) => (at % 2 === 0 ? [[word, words[at + 1]]] : [])));
  });
  const chosen = masters.filter((master) => master.name === (name ?? master.name));
  if (chosen.length === 1) return { host: chosen[0].ip, port: Number(chosen[0].port) };
  const names = masters.map((master) => master.name).join(', ') || 'none';
  throw new Error(`it is a Sentinel: choose one of its masters (${names}) with --from-master`);
}

function clusterOf(reply: ClientReply, place: RedisPlace): Topology {
  const ranges = itemsOf(reply)
    .map(itemsOf)
    .map(([first, last, ...nodes]) => ({
      range: { first: integerOf(first), end: integerOf(last) + 1 },
      // A node that does not know its own host leaves it out.
      nodes: nodes.map(itemsOf).map(([host, port]) => ({
        host: String(bulkOf(host) ?? '') || place.address.host,
        port: integerOf(port),
      })),
    }))
    .sort((a, b) => a.range.first - b.range.first);
  if (ranges.reduce((sum, { range }) => sum + range.end - range.first, 0) !== SLOTS)
    throw new Error('it is a node of a Redis Cluster in which some slots have no master');
  const masters = new Map<string, { address: Address; slots: SlotRange[] }>();
  const seeds = new Map<string, Address>();
  for (const { range, nodes } of ranges) {
    const name = JSON.stringify(nodes[0]);
    const master = masters.getOrInsertComputed(name, () => ({ address: nodes[0], slots: [] }));
    master.slots.push(range);
    for (const node of nodes) seeds.set(JSON.stringify(node), node);
  }
  return { masters: [...masters.values()], seeds: [...seeds.values()] };
}
