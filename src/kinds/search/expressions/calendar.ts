/** Unix times as dates in UTC, for the functions of expressions. The conversion is Howard Hinnant's `civil_from_days`. */

import { leftOut } from '../words.ts';

export const DAY_SECONDS = 86_400;
const ERA_DAYS = 146_097;
/** From 1 March of the year 0. */
const EPOCH_DAYS = 719_468;
const WEEKDAYS = ['Sunday', 'Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday'];
const MONTHS = 'January February March April May June July August September October November December'.split(
  ' ',
);

/** All but the year and the day of the month count from 0, and a week begins on Sunday. */
export type CivilTime = Readonly<
  Record<'year' | 'month' | 'day' | 'weekday' | 'dayOfYear' | 'hour' | 'minute' | 'second', number>
>;

export function civilTimeOf(seconds: number): CivilTime {
  const days = Math.floor(seconds / DAY_SECONDS);
  const rest = Math.floor(seconds - days * DAY_SECONDS);
  const era = Math.floor((days + EPOCH_DAYS) / ERA_DAYS);
  const ofEra = days + EPOCH_DAYS - era * ERA_DAYS;
  const years = Math.floor(
    (ofEra - Math.floor(ofEra / 1460) + Math.floor(ofEra / 36_524) - Math.floor(ofEra / (ERA_DAYS - 1))) /
      365,
  );
  const sinceMarch = ofEra - (365 * years + Math.floor(years / 4) - Math.floor(years / 100));
  const months = Math.floor((5 * sinceMarch + 2) / 153);
  const year = 400 * era + years + Number(months >= 10);
  const isLeap = year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
  return {
    year,
    month: (months + 2) % 12,
    day: sinceMarch - Math.floor((153 * months + 2) / 5) + 1,
    weekday: (((days + 4) % 7) + 7) % 7,
    dayOfYear: months >= 10 ? sinceMarch - 306 : sinceMarch + 59 + Number(isLeap),
    hour: Math.floor(rest / 3600),
    minute: Math.floor(rest / 60) % 60,
    second: rest % 60,
  };
}

/** For each conversion of `parseTime`, what it matches. */
const SPELLINGS: Readonly<Partial<Record<string, RegExp>>> = {
  ...Object.fromEntries([...'ymdeHMS'].map((letter) => [letter, / {0,8}\d\d?/y])),
  ...Object.fromEntries([...'bBh'].map((letter) => [letter, namesPattern(MONTHS)])),
  ...Object.fromEntries([...'aA'].map((letter) => [letter, namesPattern(WEEKDAYS)])),
  Y: /\d{1,4}/y,
  s: /\d{1,14}/y,
  z: /Z|[+-]\d\d(:?\d\d)?/y,
  Z: /GMT|UTC/y,
  '%': /%/y,
};
const SHORTHANDS: Readonly<Record<string, string>> = {
  F: '%Y-%m-%d',
  T: '%H:%M:%S',
  R: '%H:%M',
  D: '%m/%d/%y',
};

function namesPattern(names: readonly string[]): RegExp {
  return new RegExp([...names, ...names.map((name) => name.slice(0, 3))].join('|'), 'iy');
}

/** As `strptime` does. Null if the text does not fit the format. @throws Refused for a conversion that it lacks. */
export function parseTime(text: string, format: string): number | null {
  const found: Partial<Record<string, string>> = {};
  let at = 0;
  const longhand = format.replace(/%(.)/gs, (whole, letter) => SHORTHANDS[letter] ?? whole);
  for (const [whole, letter] of longhand.matchAll(/%(.)|./gs)) {
    if (letter !== undefined) {
      const spelling = SPELLINGS[letter] ?? leftOut(`${whole} in parsetime`);
      spelling.lastIndex = at;
      found[letter] = spelling.exec(text)?.[0];
      if (found[letter] === undefined) return null;
      at = spelling.lastIndex;
    } else if (whole === ' ') while (text[at] === ' ') at++;
    else if (text[at++] !== whole) return null;
  }
  if (found.s !== undefined) return Number(found.s);
  const monthName = (found.b ?? found.B ?? found.h)?.toLowerCase();
  const month = monthName
    ? MONTHS.findIndex((name) => name.toLowerCase().startsWith(monthName)) + 1
    : Number(found.m ?? 1);
  const year = Number(found.Y ?? (found.y === undefined ? 1900 : 1969 + ((Number(found.y) + 31) % 100)));
  const [day, hour, minute, second] = [found.d ?? found.e ?? 1, found.H ?? 0, found.M ?? 0, found.S ?? 0].map(
    Number,
  );
  if (month < 1 || month > 12 || day < 1 || day > 31 || hour > 23 || minute > 59 || second > 61) return null;
  const [, sign = '+', hours = 0, minutes = 0] = /([+-])(\d\d):?(\d\d)?/.exec(found.z ?? '') ?? [];
  const ahead = Number(`${sign}1`) * (3600 * Number(hours) + 60 * Number(minutes));
  return DAY_SECONDS * daysOf(year, month, day) + 3600 * hour + 60 * minute + second - ahead;
}

/** Since 1970. The month counts from 1. */
function daysOf(year: number, month: number, day: number): number {
  const years = year - Number(month <= 2);
  const leapDays = Math.floor(years / 4) - Math.floor(years / 100) + Math.floor(years / 400);
  return 365 * years + leapDays + Math.floor((153 * ((month + 9) % 12) + 2) / 5) + day - 1 - EPOCH_DAYS;
}

/** As `strftime` does. @throws Refused for a conversion that it lacks. */
export function formatTime(seconds: number, format: string): string {
  const { year, month, day, weekday, dayOfYear, hour, minute, second } = civilTimeOf(seconds);
  const padded = (value: number, digits = 2): string => `${value}`.padStart(digits, '0');
  const date = `${year}-${padded(month + 1)}-${padded(day)}`;
  const conversions: Readonly<Partial<Record<string, string>>> = {
    Y: `${year}`,
    y: padded(year % 100),
    m: padded(month + 1),
    d: padded(day),
    j: padded(dayOfYear + 1, 3),
    H: padded(hour),
    M: padded(minute),
    S: padded(second),
    F: date,
    T: `${padded(hour)}:${padded(minute)}:${padded(second)}`,
    A: WEEKDAYS[weekday],
    a: WEEKDAYS[weekday].slice(0, 3),
    B: MONTHS[month],
    b: MONTHS[month].slice(0, 3),
    w: `${weekday}`,
    s: `${Math.floor(seconds)}`,
    Z: 'GMT',
    z: '+0000',
    '%': '%',
  };
  return format.replace(/%(.)/gs, (whole, letter) => conversions[letter] ?? leftOut(`${whole} in timefmt`));
}
