/** Request rate and latency between two readings of a node's cumulative histogram, `request_latency_ms`. */
export interface Traffic {
  readonly perSecond: number;
  /**
   * Each percentile is the upper bound of its histogram bucket, capped at the highest finite bound. NaN without requests.
   */
  readonly p50Ms: number;
  readonly p99Ms: number;
}

export const UNKNOWN_TRAFFIC: Traffic = { perSecond: Number.NaN, p50Ms: Number.NaN, p99Ms: Number.NaN };

export function trafficBetween(
  before: string | undefined,
  after: string | undefined,
  elapsedMs: number,
): Traffic {
  if (before === undefined || after === undefined) return UNKNOWN_TRAFFIC;
  const [earlier, later] = [before, after].map((text) =>
    text.split(',').map((pair) => pair.split('=').map(Number)),
  );
  const counts = later.map(([, count], at) => count - earlier[at]?.[1]);
  // Counters fall when the node restarts.
  if (!counts.every((count) => count >= 0)) return UNKNOWN_TRAFFIC;
  const total = counts[counts.length - 1];
  const bounds = later.map(([bound]) => bound).filter(Number.isFinite);
  const quantile = (share: number): number => {
    const at = counts.findIndex((count) => count >= share * total);
    return total === 0 ? Number.NaN : bounds[Math.min(at, bounds.length - 1)];
  };
  return { perSecond: (total * 1000) / elapsedMs, p50Ms: quantile(0.5), p99Ms: quantile(0.99) };
}
