/** Traffic as sparklines, a row for each node, and the process, disk, repairs and problems of the selected one. */
import { reasonOf } from '../../../client/error_reason.ts';
import { backupHealth } from '../../../display/backup_health.ts';
import {
  formatBytes,
  formatCount,
  formatMs,
  formatPercent,
  peakOf,
  sparkline,
} from '../../../display/figures.ts';
import { type FollowerHealth, followerHealth } from '../../../display/follower_health.ts';
import type { ClusterMonitor } from './cluster_monitor.ts';
import { fitCells, type Line, paragraph, type Size, type Span, span } from './layout.ts';
import type { NodeMonitor } from './node_monitor.ts';
import type { Guide, Screen } from './screen.ts';
import { Selection } from './selection.ts';

type Column = readonly [
  title: string,
  terminalWidthMin: number,
  cellOf: (node: NodeMonitor, cluster: ClusterMonitor) => string | Span,
];

const COLUMNS: readonly Column[] = [
  ['ID', 0, (node) => node.id || '-'],
  ['ADDRESS', 0, (node) => node.address],
  ['ROLE', 0, (node) => node.field('role')],
  ['TERM', 100, (node) => (node.isStandby ? '-' : node.field('term'))],
  ['LAG', 0, (node, cluster) => cluster.lagOf(node)],
  ['REQ/S', 0, (node) => formatCount(node.traffic.perSecond)],
  ['P99', 80, (node) => formatMs(node.traffic.p99Ms)],
  ['CPU', 72, (node) => formatPercent(node.busyCores)],
  ['MEMORY', 72, (node) => formatBytes(node.number('used_memory_rss'))],
  ['FREE', 100, (node) => formatBytes(node.number('disk_free_bytes'))],
  ['UPTIME', 116, uptimeOf],
  ['VERSION', 116, versionOf],
  ['STATE', 0, stateOf],
];
const CHARTS = [
  ['requests/s', 'perSecond', formatCount],
  ['latency p50', 'p50Ms', formatMs],
  ['latency p99', 'p99Ms', formatMs],
] as const;
const CHART_LABEL_CELLS = 34;
const FOLLOWER_LINES_MAX = 6;
const BACKUP_TEXTS = {
  well: 'since the newest restorable moment',
  stale: 'since the newest restorable moment: check the backup',
  unrestorable: 'it has no complete base: check the backup',
  unheard: 'it has not reported since the nodes started: check the backup',
} as const;
/** Fields of INFO, with the value that each has on a healthy node. */
const HEALTHY = {
  out_of_space: 'no',
  damaged_tables: '0',
  damaged_entries: '0',
  diverged_with: 'none',
  odd_one_out: 'none',
  shards_without_leader: 'none',
  shards_degraded: 'none',
};

export class HealthScreen implements Screen {
  readonly title = 'Health';
  readonly guide: Guide = [
    ['charts', 'Requests of all nodes, and the latency of the slowest'],
    ['backup', 'Age of the newest moment that a continuous backup can restore'],
    ['standby', 'How far a standby is behind; likewise changes and undo'],
    ['LAG', 'Committed log entries that the node has not applied; on a standby, a time'],
    ['P99', 'Upper bound of the latency of 99% of requests'],
    ['CPU', 'Processor time since the last poll; 100% is one core'],
    ['MEMORY', 'Resident memory of the process'],
    ['FREE', 'Free disk space. Wider terminals show more columns'],
    ['-', 'The node reported no such figure'],
  ];
  readonly #cluster: ClusterMonitor;
  readonly #selection = new Selection();

  constructor(cluster: ClusterMonitor) {
    this.#cluster = cluster;
  }

  get help(): string {
    return `↑↓ node  ${this.#cluster.screenKeys}/Tab screen`;
  }

  onKey(key: string): void {
    this.#selection.move(key, this.#cluster.nodes.length);
  }

  render({ width, height }: Size): Line[] {
    const { nodes, members } = this.#cluster;
    const columns = COLUMNS.filter(([, widthMin]) => width >= widthMin);
    const titles = columns.map(([title]) => title);
    const rows = nodes.map((node) => columns.map(([, , cellOf]) => cellOf(node, this.#cluster)));
    return [
      ...this.#charts(width - CHART_LABEL_CELLS),
      ...backupLines(nodes.map((node) => [node.field('backup_state'), node.number('backup_age_ms')])),
      ...followerLines(followerHealth(nodes.map((node) => (name) => node.field(name))), width),
      [],
      ...this.#selection.table(titles, rows, { width, height: Math.floor(height / 2) }),
      [],
      ...detailsOf(nodes[this.#selection.index], width),
      ...paragraph(members.error && `Cannot list the members: ${members.error}`, width, 'bad'),
    ];
  }

  #charts(samples: number): Line[] {
    return CHARTS.map(([title, figure, format]) => {
      const values = [...this.#cluster.history, this.#cluster.traffic]
        .slice(-samples)
        .map((traffic) => traffic[figure]);
      return [
        span(fitCells(title, 12)),
        span(`${format(values.at(-1) ?? Number.NaN).padStart(7)}  `, 'heading'),
        span(fitCells(sparkline(values), samples), 'accent'),
        span(`  peak ${format(peakOf(values))}`),
      ];
    });
  }
}

export function backupLines(nodes: Parameters<typeof backupHealth>[0]): Line[] {
  const { ageMs, problem } = backupHealth(nodes);
  if (ageMs === null && problem === null) return [];
  return [
    [
      span(fitCells('backup', 12)),
      span(`${(ageMs === null ? '-' : formatMs(ageMs)).padStart(7)}  `, problem ? 'bad' : 'heading'),
      span(BACKUP_TEXTS[problem ?? 'well'], problem ? 'bad' : undefined),
    ],
  ];
}

/** Those with a problem come first. */
export function followerLines(followers: readonly FollowerHealth[], width: number): Line[] {
  const lines = followers
    .toSorted((a, b) => Number(b.hasProblem) - Number(a.hasProblem))
    .flatMap(({ use, text, hasProblem }) =>
      paragraph(text, Math.max(1, width - 12), hasProblem ? 'bad' : 'plain').map((row, at) => [
        span(fitCells(at === 0 ? use : '', 12)),
        ...row,
      ]),
    );
  if (lines.length <= FOLLOWER_LINES_MAX) return lines;
  return [
    ...lines.slice(0, FOLLOWER_LINES_MAX - 1),
    [span(`${fitCells('', 12)}INFO replication lists all ${followers.length}`)],
  ];
}

function uptimeOf(node: NodeMonitor): string {
  return formatMs(1000 * node.number('uptime_in_seconds'));
}

function versionOf(node: NodeMonitor): string {
  return node.field('envelopedb_version');
}

export function stateOf(node: NodeMonitor): Span {
  if (reasonOf(node.failure) === 'no-permission') return span('no permission', 'bad');
  if (node.failure === 'connecting') return span(node.failure);
  if (node.failure !== '') return span('unreachable', 'bad');
  const [fault] = faultsOf(node);
  return fault === undefined ? span('ok', 'good') : span(fault, 'bad');
}

function faultsOf(node: NodeMonitor): string[] {
  const differs = (name: string, healthy: string): boolean => ![healthy, '-'].includes(node.field(name));
  const faults: string[] = [];
  if (!node.isReady)
    faults.push(node.failure || (differs('ready', 'yes') ? node.field('ready') : 'no leader'));
  if (differs('retired_in_favour_of', '-'))
    faults.push(`it serves no data: ${node.field('retired_in_favour_of')} has taken over`);
  if (differs('standby_trouble', '-')) faults.push(`stalled: ${node.field('standby_trouble')}`);
  if (differs('mending', 'idle'))
    faults.push(`repairing: ${node.field('mending')}, ${formatBytes(node.number('mending_bytes'))} fetched`);
  for (const [name, healthy] of Object.entries(HEALTHY)) {
    if (differs(name, healthy)) faults.push(`${name}: ${node.field(name)}`);
  }
  for (let at = 1; node.field(`problem_${at}`) !== '-'; at++) faults.push(node.field(`problem_${at}`));
  return faults;
}

function detailsOf(node: NodeMonitor, width: number): Line[] {
  const bytes = (name: string): string => formatBytes(node.number(name));
  const facts = [
    `process  version ${versionOf(node)}, up ${uptimeOf(node)}, memory ${bytes('used_memory_rss')}, processor ${formatPercent(node.busyCores)}`,
    `disk     tables ${bytes('table_bytes')}, ${node.isStandby ? '' : `log ${bytes('log_bytes')}, `}${bytes('disk_free_bytes')} free of ${bytes('disk_total_bytes')}`,
    node.isStandby
      ? `copy     ${formatBytes(node.number('table_bytes') + node.number('unflushed_bytes'))}, ${formatCount(node.keys)} keys in the numbered databases`
      : `log      term ${node.field('term')}, committed ${node.field('commit_index')}, applied ${node.field('applied_index')}, flushed ${node.field('flushed_index')}`,
    `clients  ${node.field('connections')} connections, memory ${bytes('client_memory_bytes')} of ${bytes('client_memory_bytes_max')}`,
    `repair   ${node.field('mending')}, ${node.field('mended_tables')} tables repaired, ${node.field('rebuilt')} rebuilds`,
  ];
  return [
    [span(`Node ${node.id || '-'} at ${node.address}`, 'heading')],
    ...faultsOf(node).flatMap((fault) => paragraph(fault, width, 'bad')),
    ...(node.failure === '' ? facts.map((fact) => [span(fact)]) : []),
  ];
}
