/** Parses and formats the amounts of options: `256MiB`, `1.5 GB`, `2s`. An amount's kind is its option's `valueName`. */
import ms from 'ms';
import prettyBytes from 'pretty-bytes';
import xbytes from 'xbytes';

interface Kind {
  readonly units: string;
  readonly parse: (text: string) => number | null | undefined;
  /** May round. */
  readonly format: (amount: number) => string;
}

const KINDS: Readonly<Partial<Record<string, Kind>>> = {
  BYTES: {
    units: 'TiB, GiB, MiB, KiB, TB, GB, MB, kB, B',
    parse: (text) => xbytes.parseSize(text, { bits: false }),
    format: (amount) => prettyBytes(amount, { binary: amount % 1024 === 0, space: false }),
  },
  MS: {
    units: 'h, min, s, ms',
    parse: (text) => ms(text as ms.StringValue),
    // The manual writes `min`, which nobody takes for milliseconds.
    format: (amount) => ms(amount).replace(/m$/, 'min'),
  },
};

/** The end of a message that asks for a whole number. */
export function amountHint(kind: string): string {
  return KINDS[kind] === undefined ? '' : `; it may have a unit: ${KINDS[kind].units}`;
}

/** Returns null unless the text is a whole number, or one number with a unit of this kind. */
export function parseAmount(text: string, kind: string): number | null {
  if (/^\d+$/.test(text)) return Number(text);
  const amount = /^[\d.]+\s*[a-z]+$/i.test(text) ? KINDS[kind]?.parse(text) : null;
  return typeof amount === 'number' ? Math.round(amount) : null;
}

/** Uses a unit only if the text parses to the same amount. */
export function formatAmount(amount: number, kind: string): string {
  const text = amount > 0 ? KINDS[kind]?.format(amount) : undefined;
  return text !== undefined && parseAmount(text, kind) === amount ? text : String(amount);
}
