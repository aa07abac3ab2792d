/** What INFO says of all commands. A text is made again only after its counts have changed. */

import { BOUNDS_MS, Histogram } from '../../../base/histogram.ts';
import { utf8 } from '../../../codec/bytes.ts';
import type { CommandCounts, CommandStatistics } from '../../connection/command_statistics.ts';

export class CommandLines {
  readonly #statistics: CommandStatistics;
  /** `events` is the sum of the calls and errors that the line shows. */
  readonly #lines = new Map<CommandCounts, { readonly events: number; readonly bytes: Uint8Array }>();
  #latency = { requests: -1, text: '' };

  constructor(statistics: CommandStatistics) {
    this.#statistics = statistics;
  }

  /** The section `Commandstats`. */
  lines(): Uint8Array[] {
    const lines: Uint8Array[] = [];
    for (const counts of this.#statistics.all) {
      if (counts.durations.count === 0) continue;
      const events = counts.durations.count + errorsOf(counts);
      let line = this.#lines.get(counts);
      if (line?.events !== events) {
        line = { events, bytes: utf8(lineOf(counts)) };
        this.#lines.set(counts, line);
      }
      lines.push(line.bytes);
    }
    return lines;
  }

  /** Cumulative counts of reads and writes by latency bound: `0.1=12,0.25=40,...,inf=97`. */
  requestLatency(): string {
    const all = this.#statistics.all.filter(({ isRequest }) => isRequest);
    const requests = all.reduce((sum, { durations }) => sum + durations.count, 0);
    if (requests === this.#latency.requests) return this.#latency.text;
    const total = new Histogram();
    for (const { durations } of all) total.include(durations);
    const text = total
      .cumulative()
      .map((count, at) => `${BOUNDS_MS[at] ?? 'inf'}=${count}`)
      .join();
    this.#latency = { requests, text };
    return text;
  }
}

function errorsOf({ errors }: CommandCounts): number {
  let sum = 0;
  if (errors.size > 0) for (const count of errors.values()) sum += count;
  return sum;
}

function lineOf(counts: CommandCounts): string {
  const { name, durations, errors } = counts;
  const usec = Math.round(1000 * durations.sumMs);
  const rejected = errors.get('rejected') ?? 0;
  return `cmdstat_${name}:calls=${durations.count},usec=${usec},usec_per_call=${(usec / durations.count).toFixed(2)},rejected_calls=${rejected},failed_calls=${errorsOf(counts) - rejected}\r\n`;
}
