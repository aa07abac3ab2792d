/**
 * Reads a time as people and their tools write it, and prints one so that it reads back exactly.
 *
 * chrono reads dates and clock times. It is made to find something in any prose, so it guesses: the order of day and
 * month, a year, the place of an abbreviation. A restore to the wrong hour looks like a success, so this file refuses such a text
 * with its cause. Zones come from moment-timezone, which unlike `Intl` has the abbreviations that `date` prints.
 *
 * chrono computes in the process's zone, and so is an hour off near a clock change. Only the fields that it reads are used here.
 */
import { createRequire } from 'node:module';
import type * as Chrono from 'chrono-node/en';
import type Moment from 'moment-timezone';
import spanMs from 'ms';
import { EnvelopeError } from '../base/errors.ts';

export interface TimeContext {
  readonly nowMs: number;
  /** The value of TZ, for a time that names no zone. Undefined stands for the machine's default. */
  readonly zone: string | undefined;
}

export interface ParsedTime {
  readonly ms: number;
  /** Null if the result does not depend on the context's zone. */
  readonly assumedZone: string | null;
}

/** The libraries are loaded only when a time is read or printed, which few commands do. */
const libraries = (): typeof import('./time_libraries.ts') =>
  createRequire(import.meta.url)(`./time_libraries${import.meta.url.slice(-3)}`);
const chrono = () => libraries().chrono;
const moment = () => libraries().moment;

const EXAMPLES =
  "write a time such as 2027-01-04T14:05:00Z, '2027-01-04 14:05', 'yesterday 14:05' or '10 minutes ago'";
const ADD_ZONE = 'write Z, an offset such as +02:00, or a zone such as America/Chicago';
const FORMAT = 'YYYY-MM-DDTHH:mm:ss.SSSZ';
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const DAYS_BACK = new Map([
  ['', 0],
  ['today', 0],
  ['yesterday', 1],
]);
/** No zone changed its clocks on that day, so chrono finds every time of day on it. */
const ORDINARY_DAY = new Date('2002-01-16T12:00Z');
const TEXT_LENGTH_MAX = 200;
const SPAN = /^((and )?(\d+(\.\d+)? ?|an? )(s|m|h|d|w|(sec|second|min|minute|hr|hour|day|week)s?) ?)+ago$/;
const SPAN_PART = /([\d.]+|\ban?\b) ?([a-z]+)/g;
const CLOCK = /(?:\bat )?\b(\d\d?(?::\d\d){1,2}(?:\.\d{3})?(?: ?[ap]\.?m\b\.?)?|\d\d? ?[ap]\.?m\b\.?)/;
/** The zone follows the clock time, or in the output of git the year. */
const ZONE =
  /(?<=[:.]\d{2,3}|[\d ][ap]\.?m\.?|:\d\d \d{4}) ?(?:(?:utc|gmt)?(?<offset>[+-](?:0\d|1[0-4])(?::?[0-5]\d)?)|(?<place>[a-z]+(?:\/[\w+-]+)+)|(?<abbreviation>z|utc|[a-z]{2,4}t|msk|wib|wita))(?= |$)/;

/** @throws EnvelopeError `USAGE` */
export function parseTime(text: string, context: TimeContext): ParsedTime {
  try {
    if (text.length > TEXT_LENGTH_MAX) refuse(`it is too long: ${EXAMPLES}`);
    const words = plainWords(text);
    const counted = readCount(words, context.nowMs);
    const time = counted === null ? readCalendarTime(words, context) : { ms: counted, assumedZone: null };
    return time.ms >= 0 ? time : refuse('it is before 1970');
  } catch (error) {
    if (error instanceof EnvelopeError)
      error.message = `cannot use the time '${text.slice(0, TEXT_LENGTH_MAX)}': ${error.message}`;
    throw error;
  }
}

/** Gives RFC 3339 with milliseconds and this machine's offset, which needs no quotes in a shell. */
export function localTime(ms: number): string {
  return moment()(ms).format(FORMAT);
}

function refuse(cause: string): never {
  throw new EnvelopeError('USAGE', cause);
}

/** A fraction is cut to milliseconds, since rounding up could pass the moment. */
function plainWords(text: string): string {
  return text
    .toLowerCase()
    .replace(/(?<=:\d\d:\d\d|^@?\d{10})[.,](\d+)/, (_, digits) => `.${digits.padEnd(3, '0').slice(0, 3)}`)
    .replace(/(?<=\d)t(?=\d)|,(?!\d)/g, ' ')
    .replace(/\s+/g, ' ')
    .trim();
}

/** Returns null unless chrono reads the whole text as one time. */
function readWhole(words: string): Chrono.ParsedResult['start'] | null {
  const [result] = chrono().casual.parse(words, { instant: ORDINARY_DAY, timezone: 0 });
  return result?.text === words && !result.end ? result.start : null;
}

/** Reads the forms that need no calendar: `now`, a span with `ago`, and Unix time. */
function readCount(words: string, nowMs: number): number | null {
  if (words === 'now') return nowMs;
  if (words.endsWith('ago')) {
    if (!SPAN.test(words)) refuse("count in seconds, minutes, hours, days or weeks, as in '10 minutes ago'");
    const parts = words.replace(/and|ago/g, ' ').matchAll(SPAN_PART);
    const spans = parts.map(([, count, unit]) =>
      spanMs(`${count.replace(/an?/, '1')} ${unit}` as spanMs.StringValue),
    );
    return nowMs - Math.round(spans.reduce((sum, span) => sum + span, 0));
  }
  const [, digits, fraction = '0'] = /^@?(\d+)(?:\.(\d+))?$/.exec(words) ?? [];
  if (digits === undefined) return null;
  if (digits.length === 10) return Number(digits) * 1000 + Number(fraction);
  if ([13, 16, 19].includes(digits.length)) return Number(digits.slice(0, 13));
  return refuse(`Unix time has 10 digits in seconds, or 13 in milliseconds. Otherwise ${EXAMPLES}`);
}

function readCalendarTime(words: string, { nowMs, zone: tz }: TimeContext): ParsedTime {
  const { offset, place, abbreviation } = ZONE.exec(words)?.groups ?? ({} as Partial<Record<string, string>>);
  const rest = words.replace(ZONE, '');
  // With TZ=UTC-8, `date` prints UTC beside a time that is eight hours ahead of it.
  if (/^(utc|gmt)[+-]?0?[1-9]/i.exec(tz ?? '')?.[1].toLowerCase() === (abbreviation ?? ''))
    refuse(`TZ=${tz} gives that abbreviation an offset of its own: ${ADD_ZONE}`);
  const fixed = offset ?? (/^(z|utc|gmt)$/.test(abbreviation ?? '') ? '+00' : null);
  let time: ParsedTime;
  if (fixed !== null) {
    const offsetMs = moment()(0).utcOffset(fixed).utcOffset() * MINUTE_MS;
    time = { ms: readWallClock(rest, nowMs + offsetMs) - offsetMs, assumedZone: null };
  } else {
    // Only the machine's zone can explain an abbreviation.
    const name =
      place ?? (tz === undefined ? moment().tz.guess() : tz.replace(/.*zoneinfo\/|^:/, '') || 'UTC');
    const zone = moment().tz.zone(name) ?? refuse(`there is no time zone '${name}': ${ADD_ZONE}`);
    const wallMs = readWallClock(rest, nowMs - zone.utcOffset(nowMs) * MINUTE_MS);
    time = { ms: onlyMomentAt(wallMs, zone, abbreviation?.toUpperCase()), assumedZone: place ? null : name };
  }
  if (time.ms > nowMs && rest.replace(CLOCK, '') === '')
    refuse(`that is later today, since it is now ${localTime(nowMs)}: add 'yesterday', a date or a zone`);
  return time;
}

/** Both `nowMs` and the result are what the zone's clocks show, read as if it were UTC. */
function readWallClock(words: string, nowMs: number): number {
  if (/(^| )\d\d?([./-])\d\d?\2\d\d/.test(words))
    refuse('the order of day and month is ambiguous: write the year first, as in 2027-01-04');
  const month = Number(/\d{4}[./-](\d\d?)[./-]/.exec(words)?.[1]);
  if (month > 12) refuse(`there is no month ${month}: the order is year, month, day`);
  const [, clock] = CLOCK.exec(words) ?? [];
  const day = words.replace(CLOCK, '').replace(/ +/g, ' ').trim();
  const daysBack = DAYS_BACK.get(day);
  const date = daysBack === undefined ? readWhole(day) : null;
  if (date === null && daysBack === undefined) refuse(`'${day}' is not a day of the calendar: ${EXAMPLES}`);
  if (clock === undefined)
    refuse(day === '' ? EXAMPLES : 'it has no time of day: add one, such as 00:00 or 23:59:59');
  const time = /^0?0\b.*m/.test(clock) ? null : readWhole(clock);
  if (time === null) refuse('a time of day is 00:00:00 to 23:59:59, and with am or pm its hour is 1 to 12');
  const midnight = new Date(nowMs - (nowMs % DAY_MS) - (daysBack ?? 0) * DAY_MS);
  if (date !== null) {
    midnight.setUTCFullYear(Number(date.get('year')), Number(date.get('month')) - 1, Number(date.get('day')));
    if (/\+| -/.test(day) || date.isCertain('hour') || date.isCertain('timezoneOffset')) refuse(EXAMPLES);
    const isWhole = date.isCertain('day') && day.includes(String(date.get('year')).padStart(4, '0'));
    if (!isWhole) refuse('it has no year or no day: write all of the date, as in 2027-01-04');
    if (date.isCertain('weekday') && date.get('weekday') !== midnight.getUTCDay())
      refuse(`that date is a ${midnight.toLocaleDateString('en', { weekday: 'long', timeZone: 'UTC' })}`);
  }
  const [hour, minute, second, ms] = (['hour', 'minute', 'second', 'millisecond'] as const).map((unit) =>
    time.isCertain(unit) ? Number(time.get(unit)) : 0,
  );
  return midnight.setUTCHours(hour, minute, second, ms);
}

/** The moment at which the zone's clocks show that time. The library would pick one where a clock change leaves two or none. */
function onlyMomentAt(wallMs: number, zone: Moment.MomentZone, abbreviation: string | undefined): number {
  const all = [...new Set(zone.offsets)]
    .map((minutes) => wallMs + minutes * MINUTE_MS)
    .filter((ms) => ms === wallMs + zone.utcOffset(ms) * MINUTE_MS)
    .sort((a, b) => a - b);
  if (all.length === 0) refuse(`a clock change skips it in ${zone.name}: add an offset such as +02:00`);
  const moments = all.filter(
    (ms) => abbreviation === undefined || zone.abbr(ms).toUpperCase() === abbreviation,
  );
  if (moments.length === 1) return moments[0];
  if (moments.length === 0)
    refuse(`abbreviations are ambiguous, and ${zone.name} does not use ${abbreviation} then: ${ADD_ZONE}`);
  const both = moments.map((ms) => moment().tz(ms, zone.name).format(FORMAT));
  return refuse(`a clock change repeats it in ${zone.name}: write ${both.join(' or ')}`);
}
