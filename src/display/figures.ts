/** Short forms of numbers. NaN stands for a figure that a node did not report, and shows as a dash. */
import prettyBytes from 'pretty-bytes';
import prettyMs from 'pretty-ms';

const BARS = '▁▂▃▄▅▆▇█';

export function formatCount(count: number): string {
  return Number.isNaN(count) ? '-' : count.toLocaleString('en', { notation: 'compact' });
}

export function formatBytes(bytes: number): string {
  return Number.isFinite(bytes) ? prettyBytes(bytes, { binary: true, space: false }) : '-';
}

/** Shows the two largest units, such as `3d 4h`. */
export function formatMs(ms: number): string {
  const millisecondsDecimalDigits = ms < 10 ? 2 : 0;
  return Number.isFinite(ms) ? prettyMs(ms, { unitCount: 2, millisecondsDecimalDigits }) : '-';
}

export function formatPercent(share: number): string {
  return Number.isNaN(share) ? '-' : `${Math.round(100 * share)}%`;
}

export function formatTime(epochMs: number): string {
  return new Date(epochMs).toTimeString().slice(0, 8);
}

export function peakOf(values: readonly number[]): number {
  const known = values.filter(Number.isFinite);
  return known.length === 0 ? Number.NaN : Math.max(...known);
}

/** One bar for each value, scaled from zero to the peak. */
export function sparkline(values: readonly number[]): string {
  const peak = peakOf(values) || 1;
  return values.map((value) => BARS[Math.ceil((value / peak) * (BARS.length - 1))] ?? ' ').join('');
}
