/**
 * `string.format` with the output of C on a 64-bit machine. Lua's own would cut `%d` and `%x` to 32 bits.
 */
import { formatGeneral, LuaError, numberIn, stringIn, type Value, withLongExponent } from '../values.ts';

const ITEM = /%([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?(.?)/gs;
const INTEGER = /[diuox]/i;
const UNSIGNED = /[uox]/i;
const QUOTED: Readonly<Record<string, string>> = { '\r': '\\r', '\0': '\\000' };

export function format(template: string, values: readonly Value[]): string {
  let next = 0;
  return template.replace(
    ITEM,
    (_item, flags: string, width: string, places: string | undefined, kind: string) => {
      if (kind === '%') return '%';
      const value = values[next++];
      const precision = places === undefined ? undefined : Number(places);
      const pad = (text: string): string =>
        flags.includes('-') ? text.padEnd(Number(width)) : text.padStart(Number(width));
      if (kind === 's') return pad(stringIn(value).slice(0, precision));
      if (kind === 'q')
        return `"${stringIn(value).replace(/["\\\n\r\0]/g, (sign) => QUOTED[sign] ?? `\\${sign}`)}"`;
      if (kind === 'c') return pad(String.fromCharCode(numberIn(value) & 0xff));
      const printed = digitsOf(numberIn(value), kind.toLowerCase(), precision);
      const plus = UNSIGNED.test(kind) ? '' : (['+', ' '].find((flag) => flags.includes(flag)) ?? '');
      const sign = printed[0] === '-' ? '-' : plus;
      const prefix = flags.includes('#') && /x/i.test(kind) ? '0x' : sign;
      const hasDigitCount = precision !== undefined && INTEGER.test(kind);
      const zeros =
        flags.includes('0') && !flags.includes('-') && !hasDigitCount ? Number(width) - prefix.length : 0;
      const text = prefix + printed.replace(/^-/, '').padStart(zeros, '0');
      return pad(kind === kind.toLowerCase() ? text : text.toUpperCase());
    },
  );
}

function digitsOf(number: number, kind: string, precision: number | undefined): string {
  if (kind === 'g' || !Number.isFinite(number)) return formatGeneral(number, Math.max(1, precision ?? 6));
  if (kind === 'e') return withLongExponent(number.toExponential(precision ?? 6));
  if (kind === 'f') return fixed(number, precision ?? 6);
  const radix = { d: 10, i: 10, u: 10, o: 8, x: 16 }[kind];
  if (radix === undefined) throw new LuaError(`invalid option '%${kind}' to 'format'`);
  const whole = BigInt(Math.trunc(number));
  return (/[di]/.test(kind) ? whole : BigInt.asUintN(64, whole))
    .toString(radix)
    .replace(/\w+/, (digits) => digits.padStart(precision ?? 0, '0'));
}

function fixed(number: number, places: number): string {
  if (Number.isInteger(number)) return `${BigInt(number)}${(0).toFixed(places).slice(1)}`;
  // C rounds an exact half to the even digit, JavaScript upwards.
  const exact = number.toFixed(100);
  const end = exact.indexOf('.') + 1 + places;
  const cut = exact.slice(0, end).replace(/\.$/, '');
  return /^50*$/.test(exact.slice(end)) && /[02468]$/.test(cut) ? cut : number.toFixed(places);
}
