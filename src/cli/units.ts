/** Parses and formats amounts with units: `256MiB`, `1.5 GB`, `2s`. */

/** Units by the option's `valueName`, largest first. */
const UNITS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  BYTES: {
    TiB: 2 ** 40,
    GiB: 2 ** 30,
    MiB: 2 ** 20,
    KiB: 2 ** 10,
    TB: 1e12,
    GB: 1e9,
    MB: 1e6,
    kB: 1e3,
    B: 1,
  },
  MS: { h: 3_600_000, min: 60_000, s: 1000, ms: 1 },
};

export function unitsOf(kind: string): string[] {
  return Object.keys(UNITS[kind] ?? {});
}

/** Returns null unless the text is a whole number, or a number with a unit of this kind. */
export function parseAmount(text: string, kind: string): number | null {
  if (/^\d+$/.test(text)) return Number(text);
  const [, number, written = ''] = /^(\d+(?:\.\d+)?)\s*([a-z]+)$/i.exec(text) ?? [];
  const unit = unitsOf(kind).find((one) => one.toLowerCase() === written.toLowerCase());
  return unit === undefined ? null : Math.round(Number(number) * UNITS[kind][unit]);
}

export function formatAmount(amount: number, kind: string): string {
  const unit = unitsOf(kind).find((one) => amount > 0 && amount % UNITS[kind][one] === 0);
  return unit === undefined ? String(amount) : `${amount / UNITS[kind][unit]}${unit}`;
}
