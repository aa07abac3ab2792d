/**
 * Tells whether the faults explain a call's delay or error. An **obstacle** is something in the world that can hold up a call: a
 * fault as it strikes, a link, disk or client that passes nothing, a node that pauses, starts, stops or repairs a replica, or a
 * shard without a leader. A node that is down is none, once the others lead its shards. An obstacle on a client's link holds up
 * only the calls that use it.
 *
 * After the last obstacle, the product must repeat what was lost. It does so within a second, or doubles its wait each time.
 */

import type { Endpoint } from '../../../env/network/endpoint.ts';
import type { Machine } from '../../world/machine.ts';
import type { Line } from '../run/line.ts';
import { CLIENT_LINK, CLIENTS_HOST, type RunState } from '../run/state.ts';
import { MISHAPS } from '../short_scenario.ts';

/** The second of a redial, a ping, a piece or a waiter's renewal, two ticks of a driver, and the work itself. */
const RETRY_MS = 1600;
/** The world shows how long these last. Any other fault is an obstacle until it heals. */
const VISIBLE_FAULTS = new Set([
  ...MISHAPS,
  CLIENT_LINK,
  ...'crash kill stop boot pause resume cut join'.split(' '),
]);

/** Among the nodes, between them and the proxy or a driver, or on the connection of a Redis client. */
type Place = 'nodes' | 'engines' | Endpoint;

/** The part of the harness that it needs. */
interface Clients {
  readonly state: RunState;
  readonly lines: readonly Line[];
}

export class Obstacles {
  /** A message between nodes may have been lost. A caller's blocked link may hold up nodes, but loses none. */
  mayHaveLostMessages = false;
  readonly #harness: Clients;
  readonly #state: RunState;
  readonly #lastAtUs = new Map<Place, number>();

  constructor(harness: Clients) {
    const { state } = harness;
    this.#harness = harness;
    this.#state = state;
    state.onStruck = (kind, effect) =>
      this.#note(kind === CLIENT_LINK && !/^(sender|receiver)/.test(effect) ? 'engines' : 'nodes');
  }

  get haveHitNodes(): boolean {
    return this.#lastAtUs.has('nodes');
  }

  /** Call it every few milliseconds. */
  look(): void {
    const { world, isCalm } = this.#state;
    if (isCalm) return;
    if (this.#areNodesHindered()) this.#note('nodes');
    for (const { client, channels } of world.network.links) {
      if (client.isClosed || channels.every(({ isFree }) => isFree)) continue;
      if (client.localHost.startsWith('node')) this.#note('nodes');
      // A long answer that is not read holds up those who wait for what it has pinned.
      else if (world.machines.some(({ node }) => node?.internals.pieces.answers.size))
        this.#lastAtUs.set('nodes', this.#state.nowUs);
      else this.#note(client.localHost === CLIENTS_HOST ? client : 'engines');
    }
  }

  /**
   * Whether a call that has been due since then may still lack its answer, or get an error.
   * @param line Undefined for a driver.
   */
  explain(sinceUs: number, line: Line | undefined): boolean {
    const lastUs = this.#lastUsOf(line);
    return this.#state.nowUs <= lastUs + 1000 * RETRY_MS + Math.max(0, lastUs - sinceUs);
  }

  /** Whether an obstacle holds up this connection's calls at this moment. */
  hinder(line: Line | undefined): boolean {
    return this.#lastUsOf(line) === this.#state.nowUs;
  }

  #lastUsOf(line: Line | undefined): number {
    if (this.#state.isCalm) return Number.NEGATIVE_INFINITY;
    if (line?.isStranded) return this.#state.nowUs;
    this.look();
    const places: Place[] = line === undefined ? ['nodes'] : ['nodes', line.endpoint];
    if (line === undefined || line.entrance.way === 'proxy') places.push('engines');
    return Math.max(...places.map((place) => this.#lastAtUs.get(place) ?? Number.NEGATIVE_INFINITY));
  }

  #note(place: Place): void {
    this.#lastAtUs.set(place, this.#state.nowUs);
    this.mayHaveLostMessages ||= place === 'nodes';
  }

  #areNodesHindered(): boolean {
    const { world, openFaults, pastFaults, hasTrueClocks } = this.#state;
    if (!hasTrueClocks || pastFaults.has('setup')) return true;
    const running = world.inService().filter(({ process }) => process.alive);
    return (
      [...openFaults].some((kind) => !VISIBLE_FAULTS.has(kind)) ||
      running.length === 0 ||
      this.#harness.lines.some(({ isStalled }) => isStalled) ||
      running.some((machine) => machine.disk.condition.sickness !== null || !this.#isFit(machine))
    );
  }

  /** It runs, its replicas are whole, and it knows the leader of each shard. */
  #isFit({ node, process }: Machine): boolean {
    if (node === null || node.isStopped || process.paused) return false;
    for (const { replica, store } of node.groups.values())
      if (!replica.servesReads || replica.maintenance.snapshots.isBusy || store.quarantined.length > 0)
        return false;
    const { first, map } = node.internals.shards;
    return [{ group: first.group, leader: first.replica.leader }, ...map.all].every(
      ({ group, leader }) =>
        leader !== null && this.#state.world.machine(leader).node?.groups.get(group)?.replica.isLeader,
    );
  }
}
