/** A virtual time with its unit. */
export function seconds(us: number, decimals = 3): string {
  return `${(us / 1e6).toFixed(decimals)} s`;
}
