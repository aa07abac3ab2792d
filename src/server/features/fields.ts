/** Named figures in the format of INFO. */

export type Fields = Readonly<Record<string, string | number>>;

export function formatFields(fields: Fields): string {
  return Object.entries(fields)
    .map(([name, value]) => `${name}:${value}\r\n`)
    .join('');
}

/** Forty hexadecimal digits, as Redis' ids have. */
export function hexId(...numbers: readonly [number, number]): string {
  return numbers.map((number) => Math.floor(number).toString(16).padStart(20, '0')).join('');
}
