/** Formats the engine benchmark's results as tables. */
import { availableParallelism } from 'node:os';
import { median } from '../../sim/percentile.ts';
import { formatTable } from '../table.ts';
import type { Memory } from './child.ts';
import type { ContenderName, Statistics } from './contender.ts';
import { KEY_BYTES, VALUE_BYTES } from './data.ts';
import type { Outcome, WorkloadName } from './workloads.ts';

const RIVALS: readonly ContenderName[] = ['classic-level', 'lmdb'];
const MIB = 1024 * 1024;

/** Figures of an idle store after many overwrites. */
export interface FiguresAfterFill {
  readonly statistics: Statistics | null;
  readonly diskBytes: number;
}

/** Figures after all workloads. */
export interface FinalFigures extends FiguresAfterFill {
  readonly memory: Memory;
  readonly reopenMs: number;
}

/** A store's measurements, with one list entry per round. */
export interface Measured {
  readonly outcomes: Map<WorkloadName, Outcome[]>;
  readonly filled: FiguresAfterFill[];
  readonly seen: FinalFigures[];
  /** Measured once, on a separate large store. */
  reopenMs: number | null;
}

export interface Report {
  readonly measured: ReadonlyMap<ContenderName, Measured>;
  readonly workloads: readonly WorkloadName[];
  readonly keys: number;
  readonly rounds: number;
  readonly reopenMib: number;
  /** The memory that a `Map` of all keys would take. */
  readonly fullIndexBytes: number;
  /** The command line to print, if any. */
  readonly command: string | null;
}

export function formatReport(report: Report): string {
  const { command } = report;
  const head = command === null ? [] : [`\`${command}\` ${describeMachine()}\n`];
  return [
    ...head,
    formatRates(report),
    formatProcessorTimes(report),
    formatLatencies(report),
    formatSizes(report),
  ].join('\n');
}

function describeMachine(): string {
  const { node } = process.versions;
  return `(Node ${node}, ${process.platform} ${process.arch}, ${availableParallelism()} cores):`;
}

function formatRates({ measured, workloads, keys, rounds }: Report): string {
  const stores = [...measured.keys()];
  const rivals = RIVALS.filter((name) => stores.includes(name));
  const title = `${keys} keys, ${KEY_BYTES} + ${VALUE_BYTES} bytes, ${rounds} rounds; operations/s`;
  const row = (label: string, workload: WorkloadName, rateOf: (outcome: Outcome) => number): string[] => {
    const rate = (name: ContenderName): number =>
      median((measured.get(name)?.outcomes.get(workload) ?? []).map(rateOf));
    return [
      label,
      ...stores.map((name) => number(rate(name), 0)),
      ...rivals.map((rival) => ratio(rate('envelopedb'), rate(rival))),
    ];
  };
  const hasWriter = (workload: WorkloadName): boolean =>
    [...measured.values()].some(({ outcomes }) => outcomes.get(workload)?.[0].writes !== undefined);
  const rows = workloads.flatMap((workload) => [
    row(workload, workload, perSecond),
    ...(hasWriter(workload) ? [row(`${workload}, its writes`, workload, writesPerSecond)] : []),
  ]);
  return formatTable([[title, ...stores, ...rivals.map((rival) => `of ${rival}`)], ...rows]);
}

/** Processor time is less noisy than throughput. It misses background work that outlasts a workload. */
function formatProcessorTimes({ measured, workloads }: Report): string {
  const stores = [...measured.keys()];
  const rows = workloads.map((workload) => [
    workload,
    ...stores.map((name) => {
      const times = (measured.get(name)?.outcomes.get(workload) ?? []).flatMap(({ operations, cpuUs }) =>
        cpuUs === undefined ? [] : cpuUs / operations,
      );
      return number(median(times), 2);
    }),
  ]);
  return formatTable([['processor time of all threads, us an operation', ...stores], ...rows]);
}

/** Latencies of individually timed reads, with their ratio to those of an idle store. */
function formatLatencies({ measured, workloads }: Report): string {
  const rows = workloads.flatMap((workload) =>
    [...measured].flatMap(([name, { outcomes }]) => {
      const of = (which: WorkloadName, field: keyof NonNullable<Outcome['latencies']>): number =>
        median((outcomes.get(which) ?? []).flatMap(({ latencies }) => latencies?.[field] ?? []));
      const p99 = of(workload, 'p99Us');
      if (Number.isNaN(p99)) return [];
      return [
        [
          `${workload}, ${name}`,
          number(of(workload, 'p50Us'), 1),
          number(p99, 1),
          ratio(p99, of('readidle', 'p99Us')),
          number(of(workload, 'awayP99Ms'), 1),
          number(of(workload, 'awayMaxMs'), 1),
          number(of(workload, 'awayOwnMaxMs'), 1),
        ],
      ];
    }),
  );
  return formatTable([
    ['single reads', 'p50 us', 'p99 us', 'p99 of idle', 'turn p99 ms', 'turn max ms', 'of its own'],
    ...rows,
  ]);
}

function formatSizes({ measured, keys, reopenMib, fullIndexBytes }: Report): string {
  const liveBytes = keys * (KEY_BYTES + VALUE_BYTES);
  const rows = [...measured].map(([name, { filled, seen, reopenMs }]) => {
    const of = (field: (one: FinalFigures) => number | undefined, digits: number): string =>
      number(median(seen.flatMap((one) => field(one) ?? [])), digits);
    const then = (field: (one: FiguresAfterFill) => number | undefined): string =>
      number(median(filled.flatMap((one) => field(one) ?? [])), 2);
    const inMemory = ({ statistics }: FiguresAfterFill): number | undefined =>
      statistics === null ? undefined : statistics.indexBytes + statistics.filterBytes;
    return [
      name,
      of(({ memory }) => memory.ownBytes / MIB, 0),
      of(({ memory }) => memory.mappedBytes / MIB, 0),
      of(({ statistics }) => statistics?.indexBytes && statistics.indexBytes / MIB, 2),
      of(({ statistics }) => statistics?.filterBytes && statistics.filterBytes / MIB, 2),
      percent(median(seen.flatMap((one) => inMemory(one) ?? [])), fullIndexBytes),
      then(({ statistics }) => statistics?.writeAmplification),
      then(({ diskBytes }) => diskBytes / liveBytes),
      of(({ diskBytes }) => diskBytes / liveBytes, 2),
      of(({ reopenMs: ms }) => ms, 0),
      ...(reopenMib > 0 ? [number(reopenMs, 0)] : []),
    ];
  });
  return formatTable([
    [
      'sizes',
      'own MiB',
      'mapped MiB',
      'index MiB',
      'filters MiB',
      'of a full index',
      'write amp.',
      'space amp.',
      'at the end',
      'reopen ms',
      ...(reopenMib > 0 ? [`of ${reopenMib} MiB`] : []),
    ],
    ...rows,
  ]);
}

export function perSecond({ operations, ms }: Outcome): number {
  return (1000 * operations) / ms;
}

function writesPerSecond({ writes = 0, ms }: Outcome): number {
  return (1000 * writes) / ms;
}

function ratio(own: number, other: number): string {
  return Number.isNaN(own / other) ? '' : `${(own / other).toFixed(2)}x`;
}

function percent(part: number, whole: number): string {
  return Number.isNaN(part) ? '' : `${((100 * part) / whole).toFixed(1)} %`;
}

function number(value: number | null, digits: number): string {
  return value === null || Number.isNaN(value) ? '' : value.toFixed(digits);
}
