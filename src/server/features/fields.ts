/** Named figures in the format of INFO. */

export type Fields = Readonly<Record<string, string | number>>;

export function formatFields(fields: Fields): string {
  return Object.entries(fields)
    .map(([name, value]) => `${name}:${value}\r\n`)
    .join('');
}
