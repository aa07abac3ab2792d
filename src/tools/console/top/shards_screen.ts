/** The shards with their leaders and replicas, and each node's share of them. */

import { formatBytes } from '../../../display/figures.ts';
import { textOf } from '../../../display/replies.ts';
import {
  describeWork,
  type ListedShard,
  parseShardList,
  parseShardStatus,
  type ShardStatus,
} from '../../../display/shard_replies.ts';
import type { ClusterMonitor } from './cluster_monitor.ts';
import { type Line, paragraph, type Size, type Style, span } from './layout.ts';
import { Poll } from './poll.ts';
import type { Guide, Screen } from './screen.ts';
import { Selection } from './selection.ts';

const SHARD_TITLES = ['SHARD', 'SLOTS', 'LEADER', 'VOTERS', 'LEARNERS', 'SIZE', 'STATE'];
const NODE_TITLES = ['ID', 'REPLICAS', 'LEADERS', 'ZONE', 'STATE'];
const STYLES: Readonly<Record<string, Style>> = {
  'no-leader': 'bad',
  degraded: 'bad',
  down: 'bad',
  dead: 'bad',
  active: 'good',
  idle: 'good',
  up: 'good',
};

export class ShardsScreen implements Screen {
  readonly title = 'Shards';
  readonly help = '↑↓ move  n shards/nodes';
  readonly guide: Guide = [
    ['n', 'List the nodes with their replicas, or the shards again'],
    ['SIZE', "Estimated size of the shard's tables"],
    ['no-leader', 'Its keys are unavailable'],
    ['degraded', 'A voter is unreachable or missing'],
    ['moving', 'A replica is being added or removed'],
    ['sweeping', 'It still deletes the other half of a split'],
    ['idle', 'It sleeps until the next request'],
  ];
  readonly #cluster: ClusterMonitor;
  readonly #selection = new Selection();
  readonly #poll = new Poll(() => this.#read());
  #shards: readonly ListedShard[] | null = null;
  #status: ShardStatus | null = null;
  #view: 'shards' | 'nodes' = 'shards';

  constructor(cluster: ClusterMonitor) {
    this.#cluster = cluster;
  }

  refresh(): Promise<void> {
    return this.#poll.run();
  }

  onKey(key: string): void {
    if (key === 'n') this.#view = this.#view === 'shards' ? 'nodes' : 'shards';
    this.#selection.move(key, (this.#view === 'shards' ? this.#shards : this.#status?.nodes)?.length ?? 0);
  }

  render({ width, height }: Size): Line[] {
    const [shards, status] = [this.#shards, this.#status];
    const errors = paragraph(this.#poll.error, width, 'bad').slice(0, 2);
    if (shards === null) return errors;
    const leaderless = shards.filter(({ state }) => state === 'no-leader').length;
    const summary = [
      span(`${shards.length} shards`, 'heading'),
      span(leaderless === 0 ? '' : `, ${leaderless} without a leader`, 'bad'),
      span(status === null ? '' : `, ${describeWork(status)}`),
    ];
    const size = { width, height: height - 2 - errors.length };
    const table =
      this.#view === 'shards'
        ? this.#selection.table(SHARD_TITLES, shards.map(shardRow), size)
        : this.#selection.table(NODE_TITLES, (status?.nodes ?? []).map(nodeRow), size);
    return [summary, ...errors, [], ...table];
  }

  /** SHARD LIST comes first, because it needs no leader. */
  async #read(): Promise<void> {
    const { ask } = this.#cluster;
    this.#shards = parseShardList(textOf(await ask('SHARD', 'LIST')));
    try {
      this.#status = parseShardStatus(textOf(await ask('SHARD', 'STATUS')));
    } catch (error) {
      this.#status = null;
      throw error;
    }
  }
}

function shardRow({ shard, slots, leader, voters, learners, bytes, state }: ListedShard) {
  return [shard, slots, leader, voters, learners, formatBytes(bytes), span(state, STYLES[state] ?? 'accent')];
}

function nodeRow({ id, replicas, leaders, zone, state }: ShardStatus['nodes'][number]) {
  return [id, String(replicas), String(leaders), zone || '-', span(state, STYLES[state] ?? 'accent')];
}
