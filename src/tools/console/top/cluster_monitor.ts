/** Finds the members from one address, polls each independently, and routes commands to a healthy one. */
import { type Address, parseAddress } from '../../../base/address.ts';
import type { AccessOptions } from '../../../client/seams.ts';
import { formatCount, formatMs, peakOf } from '../../../display/figures.ts';
import type { Ask } from '../../../display/replies.ts';
import { textOf } from '../../../display/replies.ts';
import { NodeMonitor } from './node_monitor.ts';
import { Poll } from './poll.ts';
import { type Traffic, UNKNOWN_TRAFFIC } from './traffic.ts';

const SAMPLES_MAX = 500;

export class ClusterMonitor {
  /** Never empty. The first node keeps the address that the user gave. */
  nodes: readonly NodeMonitor[];
  /** The traffic at earlier polls, oldest first. */
  readonly history: Traffic[] = [];
  readonly members = new Poll(() => this.#readMembers());
  readonly #access: AccessOptions;
  #current: NodeMonitor;
  /** The nodes' views of the membership when it was last listed. */
  #listedViews = '';
  #isListWanted = false;
  #hasShards = false;

  constructor(address: Address, access: AccessOptions) {
    this.#access = access;
    this.#current = new NodeMonitor(address, access);
    this.nodes = [this.#current];
  }

  /** A deposed leader may not know it yet, so the highest term wins. */
  get leader(): NodeMonitor | undefined {
    const leaders = this.nodes.filter((node) => node.field('role') === 'leader');
    return leaders.sort((a, b) => b.number('term') - a.number('term'))[0];
  }

  /** Stays true while no node answers, since a split cannot be undone. */
  get hasShards(): boolean {
    this.#hasShards ||= this.nodes.some((node) => node.number('shards') > 0);
    return this.#hasShards;
  }

  /** The digits that choose a screen. */
  get screenKeys(): string {
    return this.hasShards ? '1-8' : '1-7';
  }

  /** Null for an ordinary cluster. */
  get standing(): 'standby' | 'retired' | null {
    if (this.nodes.some((node) => node.field('retired_in_favour_of') !== '-')) return 'retired';
    return this.#current.isStandby ? 'standby' : null;
  }

  /** In entries, or on a standby as a time. */
  lagOf(node: NodeMonitor): string {
    if (node.isStandby)
      return node.number('standby_lag_ms') >= 0 ? formatMs(node.number('standby_lag_ms')) : '-';
    const committed = peakOf(this.nodes.map((other) => other.number('commit_index')));
    return formatCount(Math.max(0, committed - node.number('applied_index')));
  }

  readonly ask: Ask = (...parts) => this.#route().dataQueue.ask(parts);

  inBucket(bucket: string): Ask {
    return (...parts) => this.#route().dataQueue.ask(parts, bucket);
  }

  poll(onChange: () => void): void {
    this.history.push(this.traffic);
    if (this.history.length > SAMPLES_MAX) this.history.shift();
    this.#route();
    for (const poll of [...this.nodes.map((node) => node.poll), this.members]) void poll.run().then(onChange);
  }

  /** Lists the members even if INFO shows no change. */
  listMembers(): Promise<void> {
    this.#isListWanted = true;
    return this.members.run();
  }

  #route(): NodeMonitor {
    const current = this.#current;
    const nodes = this.nodes.includes(current) ? [current, ...this.nodes] : this.nodes;
    this.#current =
      nodes.find((node) => node.isReady) ?? nodes.find((node) => node.failure === '') ?? nodes[0];
    if (this.#current !== current && current.failure !== '') current.dataQueue.close();
    return this.#current;
  }

  /** The total rate, and the slowest node's latency. */
  get traffic(): Traffic {
    const known = this.nodes.map((node) => node.traffic).filter((traffic) => traffic !== UNKNOWN_TRAFFIC);
    return {
      perSecond: known.length === 0 ? Number.NaN : known.reduce((sum, { perSecond }) => sum + perSecond, 0),
      p50Ms: peakOf(known.map(({ p50Ms }) => p50Ms)),
      p99Ms: peakOf(known.map(({ p99Ms }) => p99Ms)),
    };
  }

  async #readMembers(): Promise<void> {
    const { id: knownId, cluster } = this.#current;
    const listed = (role: string): string =>
      this.#current.field('addresses').replace(/(\d+)=(\S+) ?/g, `$1 $2 ${role}\n`);
    if (this.#current.isStandby) {
      if (this.#current.failure === '') this.#adopt(listed('standby'), cluster);
      this.#listedViews = '';
      return;
    }
    // MEMBER LIST costs a round trip to a quorum, so it is sent only when INFO shows that the members changed.
    const views = this.nodes.map((node) => `${node.field('voters')}/${node.field('learners')}`).join();
    if (knownId === '' || (views === this.#listedViews && !this.#isListWanted)) return;
    this.#isListWanted = false;
    // MEMBER LIST needs a leader. Until there is one, take the members from the first node's INFO.
    if (this.#listedViews === '' && this.#current.field('leader') === 'none')
      this.#adopt(listed('-'), cluster);
    if (this.#adopt(textOf(await this.ask('MEMBER', 'LIST')), cluster)) this.#listedViews = views;
  }

  /** Replaces the nodes by those in a member list. Returns false if the list is empty. */
  #adopt(text: string, cluster: NodeMonitor['cluster']): boolean {
    const nodes: NodeMonitor[] = [];
    for (const [, id, stored, membership] of text.matchAll(/^(\d+) (\S+) (.*?)(?: leader)?$/gm)) {
      const address = parseAddress(stored);
      const node =
        this.nodes.find((known) => known.id === id) ??
        (address.ok ? new NodeMonitor(address.value, this.#access) : null);
      if (node !== null) nodes.push(Object.assign(node, { id, cluster, membership }));
    }
    if (nodes.length === 0) return false;
    for (const node of this.nodes) if (!nodes.includes(node)) node.close();
    this.nodes = nodes;
    return true;
  }
}
