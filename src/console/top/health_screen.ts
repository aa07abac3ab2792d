/** Traffic as sparklines, a row for each node, and the disk, repairs and problems of the selected one. */
import type { ClusterMonitor } from './cluster_monitor.ts';
import { formatBytes, formatCount, formatMs, peakOf, sparkline } from './figures.ts';
import { fitCells, type Line, paragraph, type Size, type Span, span } from './layout.ts';
import type { NodeMonitor } from './node_monitor.ts';
import type { Screen } from './screen.ts';
import { Selection } from './selection.ts';

const TITLES = ['ID', 'ADDRESS', 'ROLE', 'TERM', 'LAG', 'REQ/S', 'P99', 'FREE', 'STATE'];
const CHARTS = [
  ['requests/s', 'perSecond', formatCount],
  ['latency p50', 'p50Ms', formatMs],
  ['latency p99', 'p99Ms', formatMs],
] as const;
const CHART_LABEL_CELLS = 34;
/** Fields of INFO, with the value that each has on a healthy node. */
const HEALTHY = {
  out_of_space: 'no',
  damaged_tables: '0',
  damaged_entries: '0',
  diverged_with: 'none',
  odd_one_out: 'none',
};

export class HealthScreen implements Screen {
  readonly title = 'Health';
  readonly help = '↑↓ node  1-5/Tab screen';
  readonly #cluster: ClusterMonitor;
  readonly #selection = new Selection();

  constructor(cluster: ClusterMonitor) {
    this.#cluster = cluster;
  }

  onKey(key: string): void {
    this.#selection.move(key, this.#cluster.nodes.length);
  }

  render({ width, height }: Size): Line[] {
    const { nodes, members } = this.#cluster;
    const rows = nodes.map((node) => [
      node.id || '-',
      node.address,
      node.field('role'),
      node.field('term'),
      formatCount(this.#cluster.lagOf(node)),
      formatCount(node.traffic.perSecond),
      formatMs(node.traffic.p99Ms),
      formatBytes(node.number('disk_free_bytes')),
      stateOf(node),
    ]);
    return [
      ...this.#charts(width - CHART_LABEL_CELLS),
      [],
      ...this.#selection.table(TITLES, rows, { width, height: Math.floor(height / 2) }),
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

export function stateOf(node: NodeMonitor): Span {
  if (node.failure.startsWith('NOPERM')) return span('no permission', 'bad');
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
    `disk     tables ${bytes('table_bytes')}, log ${bytes('log_bytes')}, ${bytes('disk_free_bytes')} free of ${bytes('disk_total_bytes')}`,
    `log      committed ${node.field('commit_index')}, applied ${node.field('applied_index')}, flushed ${node.field('flushed_index')}`,
    `clients  ${node.field('connections')} connections, memory ${bytes('client_memory_bytes')} of ${bytes('client_memory_bytes_max')}`,
    `repair   ${node.field('mending')}, ${node.field('mended_tables')} tables repaired, ${node.field('rebuilt')} rebuilds`,
  ];
  return [
    [span(`Node ${node.id || '-'} at ${node.address}`, 'heading')],
    ...faultsOf(node).flatMap((fault) => paragraph(fault, width, 'bad')),
    ...(node.failure === '' ? facts.map((fact) => [span(fact)]) : []),
  ];
}
