/** Short forms of numbers. NaN stands for a figure that a node did not report, and shows as a dash. */
const BARS = '▁▂▃▄▅▆▇█';

function scaled(value: number, step: number, units: readonly string[]): string {
  if (Number.isNaN(value)) return '-';
  let rest = value;
  let at = 0;
  for (; rest >= step && at < units.length - 1; at++) rest /= step;
  return rest.toFixed(at > 0 && rest < 10 ? 1 : 0) + units[at];
}

export function formatCount(count: number): string {
  return scaled(count, 1000, ['', 'k', 'M', 'G']);
}

export function formatBytes(bytes: number): string {
  return scaled(bytes, 1024, ['B', 'KiB', 'MiB', 'GiB', 'TiB']);
}

export function formatMs(ms: number): string {
  if (Number.isNaN(ms)) return '-';
  const units = [
    [86_400_000, 'd'],
    [3_600_000, 'h'],
    [60_000, 'min'],
    [1000, 's'],
  ] as const;
  const [size, unit] = units.find(([least]) => ms >= least) ?? [1, 'ms'];
  return `${Number((ms / size).toPrecision(3))}${unit}`;
}

export function formatPercent(share: number): string {
  return Number.isNaN(share) ? '-' : `${Math.round(100 * share)}%`;
}

/** Shows the two largest units, such as `3d4h`. */
export function formatUptime(seconds: number): string {
  if (Number.isNaN(seconds)) return '-';
  const [minutes, hours, days] = [60, 3600, 86_400].map((unit) => Math.floor(seconds / unit));
  if (days > 0) return `${days}d${hours % 24}h`;
  if (hours > 0) return `${hours}h${minutes % 60}m`;
  return minutes > 0 ? `${minutes}m${seconds % 60}s` : `${seconds}s`;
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
