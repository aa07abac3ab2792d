/**
 * The usual process metrics. The client library's own collectors run at every garbage collection and wake the process a
 * hundred times a second. These wake it ten times a second.
 */
import { defectCounts } from '../../base/defects.ts';
import { Histogram } from '../../base/histogram.ts';
import { by, Families } from '../features/families.ts';

const SAMPLE_MS = 100;

export class ProcessMetrics {
  readonly #delays = new Histogram();

  constructor() {
    let lastMs = performance.now();
    setInterval(() => {
      const nowMs = performance.now();
      this.#delays.add(Math.max(0, nowMs - lastMs - SAMPLE_MS));
      lastMs = nowMs;
    }, SAMPLE_MS).unref();
  }

  collect(): object[] {
    const out = new Families('');
    const { user, system } = process.cpuUsage();
    const { rss, heapUsed, external } = process.memoryUsage();
    out.counter('process_cpu_seconds_total', 'Processor time, user and system', (user + system) / 1e6);
    out.gauge(
      'process_start_time_seconds',
      'When the process started, since 1970',
      performance.timeOrigin / 1000,
    );
    out.gauge('process_resident_memory_bytes', 'Resident memory, mapped tables included', rss);
    out.gauge('nodejs_heap_size_used_bytes', 'The JavaScript heap', heapUsed);
    out.gauge('nodejs_external_memory_bytes', 'Buffers outside the heap', external);
    out.histogram(
      'envelopedb_event_loop_delay_seconds',
      'How late a timer fires, sampled ten times a second',
      this.#delays,
    );
    out.counter(
      'envelopedb_contained_defects_total',
      'Defects that have failed a request or a connection, but not the process',
      by('stage', defectCounts),
    );
    return out.all;
  }
}
