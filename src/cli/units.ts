/** Parses and formats the amounts of options: `256MiB`, `1.5 GB`, `2s`. An amount's kind is its option's `valueName`. */
import ms from 'ms';
import prettyBytes from 'pretty-bytes';

interface Kind {
  readonly units: string;
  readonly parse: (text: string) => number | null | undefined;
  /** May round. */
  readonly format: (amount: number) => string;
}

const KINDS: Readonly<Partial<Record<string, Kind>>> = {
  BYTES: {
    units: 'KiB to TiB, also spelled Ki or kb, or k, m, g, t for powers of 1000',
    parse: parseSize,
    format: (amount) => prettyBytes(amount, { binary: true, space: false }),
  },
  MS: {
    units: 'h, min, s, ms',
    parse: (text) => ms(text as ms.StringValue),
    // The manual writes `min`, which nobody takes for milliseconds.
    format: (amount) => ms(amount).replace(/m$/, 'min'),
  },
};

/**
 * As in redis.conf and Kubernetes, `1g` is 10^9 bytes, and `1gb` and `1Gi` are 2^30. The libraries for sizes give `g` and `gb` one
 * meaning.
 */
function parseSize(text: string): number | null {
  const [, count, prefix, suffix] = /^(\d*\.?\d+)\s*(?:([kmgt])(i?b?)|b)$/.exec(text.toLowerCase()) ?? [];
  if (count === undefined) return null;
  return Number(count) * (suffix ? 1024 : 1000) ** (prefix === undefined ? 0 : 1 + 'kmgt'.indexOf(prefix));
}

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
