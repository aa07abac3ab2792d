import { execFileSync } from 'node:child_process';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { localTime, parseTime } from '../../src/cli/moment_time.ts';
import { forSeeds } from '../properties/seeds.ts';

const nowMs = Date.parse('2027-01-04T20:00:00Z');
const BERLIN = 'Europe/Berlin';
const parse = (text: string, zone = BERLIN) => parseTime(text, { nowMs, zone });
const utc = (text: string): number => Date.parse(`${text}Z`);

describe('a time', () => {
  it.each([
    [
      '2027-01-04T13:05:00',
      ['2027-01-04T13:05:00Z', '2027-01-04 13:05z', '2027-01-04 13:05 UTC', '2027/1/4 13:05 GMT'],
    ],
    ['2027-01-04T13:05:00', ['2027-01-04T15:05+02', '2027-01-04 15:05 +0200', '2027-01-04 15:05:00+02:00']],
    [
      '2027-01-04T13:05:00',
      ['2027-01-04 18:35 UTC+05:30', '2027-01-04T09:35-03:30', '2027-01-04T12:50-00:15'],
    ],
    ['2027-01-04T13:05:00', ['2027-01-04 08:05 America/New_York', '13:05 UTC']],
    [
      '2027-01-04T13:05:00',
      ['Mon Jan  4 13:05:00 UTC 2027', 'Mon 04 Jan 2027 01:05:00 PM UTC', 'Mon Jan 4 16:05:00 +03 2027'],
    ],
    [
      '2027-01-04T13:05:00',
      ['Mon, 04 Jan 2027 14:05:00 +0100', 'Mon Jan 4 14:05:00 2027 +0100', '4th January 2027 13:05 UTC'],
    ],
    ['2027-01-04T13:05:00', ['1799067900', '@1799067900', '1799067900000', ' 2027-01-04T13:05:00Z\r\n']],
    [
      '2027-01-04T13:05:00.129',
      ['2027-01-04 14:05:00.129999+01', '2027-01-04T13:05:00,129Z', '1799067900.1299'],
    ],
    ['2027-01-04T13:05:00.129', ['2027-01-04 07:05:00.129456789 -0600', '1799067900129456789']],
    ['2027-01-04T19:50:00', ['10 minutes ago', '10m ago', '600 s ago']],
    ['2027-01-04T18:30:00', ['1h30m ago', '1.5 hours ago', 'an hour and 30 minutes ago']],
    ['2026-12-25T08:00:00', ['1.5 weeks ago', '10.5 days ago', 'a week and 3.5 d ago']],
    ['2027-01-04T19:59:58.500', ['1.5 s ago', '0.025 min ago']],
    ['2027-01-04T20:00:00', ['now']],
  ])('that is %s needs no zone: %j', (expected, texts) => {
    for (const text of texts.flatMap((text) => [text, text.toUpperCase(), text.toLowerCase()]))
      expect(parse(text), text).toEqual({ ms: utc(expected), assumedZone: null });
  });

  it.each([
    [
      '2027-01-04T13:05',
      BERLIN,
      ['2027-01-04 14:05', '14:05', '2:05 pm', '2:05PM', 'today at 2:05 p.m.', '14:05 CET'],
    ],
    [
      '2027-01-04T13:05',
      BERLIN,
      ['January 4, 2027 at 2:05\u202fPM', '04 Jan 2027 14:05:00.000', 'Mon Jan  4 14:05:00 CET 2027'],
    ],
    ['2027-01-03T13:00', BERLIN, ['yesterday 14:00', '2pm yesterday']],
    ['2027-01-03T23:05', BERLIN, ['12:05 am']],
    ['2027-01-04T11:05', BERLIN, ['12:05 pm']],
    ['2026-10-25T00:30', BERLIN, ['2026-10-25 02:30 CEST']],
    ['2026-10-25T01:30', BERLIN, ['2026-10-25 02:30 CET']],
    ['2027-01-04T19:00', 'Asia/Tokyo', ['04:00', '2027-01-05 04:00 JST']],
    ['2027-01-04T18:00', 'America/Chicago', ['12:00 CST']],
    ['2027-01-04T04:00', 'Asia/Shanghai', ['2027-01-04 12:00 CST']],
    ['2027-01-04T06:30', 'Asia/Kolkata', ['2027-01-04 12:00 IST']],
  ])('that is %s assumes %s: %j', (expected, zone, texts) => {
    for (const text of texts)
      expect(parse(text, zone), text).toEqual({ ms: utc(expected), assumedZone: zone });
  });

  it.each([
    ['day and month is ambiguous', ['01/02/2027', '01/02/2027 14:05', '1.2.27 14:05', '01-02-2027 14:05']],
    ['abbreviations are ambiguous', ['14:05 CST', '14:05 IST', '2026-07-01 14:05 CET']],
    ['write 2026-10-25T02:30:00.000+02:00 or 2026-10-25T02:30:00.000+01:00', ['2026-10-25 02:30']],
    ['skips it', ['2026-03-29 02:30', '2026-03-08 02:30 America/New_York']],
    [
      'not a day of the calendar',
      ['2027-02-31 14:05', '31 February 2027 14:05', '2027-02-29 00:00', '2027-01-00 00:00'],
    ],
    ['no month 13', ['2027-13-01 14:05']],
    ['00:00:00 to 23:59:59', ['24:00', '14:60', '14:05:60']],
    ['1 to 12', ['14:05 pm', '0:05 am']],
    ['is a Monday', ['Tue Jan 4 14:05:00 UTC 2027']],
    ['no time of day', ['2027-01-04', 'yesterday']],
    [
      'no year or no day',
      ['Jan 4 14:05:00', '4 Jan 27 14:05', 'Monday 14:05', 'January 2027 14:05', 'last night 1:00'],
    ],
    ['later today', ['23:50']],
    ['no time zone', ['14:05 Europe/Atlantis']],
    ['Unix time has 10 digits', ['20270104', '202701041405', '1405']],
    ['count in seconds', ['1 month ago', 'ago', '-5 minutes ago', '1 1 hour ago', 'a few minutes ago']],
    ['before 1970', ['0027-01-04 14:05', '9999 weeks ago']],
    [
      'write a time such as',
      [
        '',
        'soon',
        '10 minutes',
        '2027-01-04 14:05 +2 days',
        '14:05 +25:00',
        '14:05 +01 +02',
        '14:05 +02 UTC',
        '14:5',
        '14:05.30',
        '14:05 15:05',
        '14:05 - 15:05',
        'x'.repeat(999),
      ],
    ],
  ])('is refused with "%s": %j', (cause, texts) => {
    for (const text of texts)
      expect(() => parse(text), text).toThrow(
        expect.objectContaining({ code: 'USAGE', message: expect.stringContaining(cause) }),
      );
  });

  it
    .runIf(process.platform === 'linux')
    .each([
      'EST5EDT',
      ':/usr/share/zoneinfo/Asia/Tokyo',
      'America/St_Johns',
      ':Europe/Dublin',
      'Asia/Kathmandu',
      '',
      undefined,
    ])('means what date means by it with TZ=%s', (zone) => {
    const date = (...args: string[]) =>
      execFileSync('date', args, { env: { ...process.env, TZ: zone, LC_ALL: 'C' }, encoding: 'utf8' });
    for (const text of ['2026-07-04 20:05:06', '2026-01-04 20:05:06']) {
      const ms = 1000 * Number(date('-d', text, '+%s'));
      for (const written of [text, date('-d', text)]) expect(parseTime(written, { nowMs, zone }).ms).toBe(ms);
    }
  });

  it.each(['CST-8', 'IST', 'GMT+3', 'Europe/Atlantis'])('needs a zone of its own with TZ=%s', (zone) => {
    for (const text of ['2026-07-04 20:05', `Sat Jul  4 20:05:00 ${zone.slice(0, 2)}T 2026`])
      expect(() => parse(text, zone), text).toThrow('write Z, an offset');
    expect(parse('2026-07-04 20:05Z', zone).ms).toBe(utc('2026-07-04T20:05'));
  });

  it.each([
    ['America/New_York', '2027-03-14T07:00'],
    ['America/New_York', '2027-11-07T06:00'],
    ['America/Santiago', '2027-09-05T04:00'],
    ['Australia/Lord_Howe', '2027-10-02T15:30'],
  ])('is the same whatever the clocks of %s do around %s', (zone, change) => {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('TZ', zone);
    for (let halfHours = -60; halfHours <= 60; halfHours++) {
      const nowMs = utc(change) + halfHours * 1_800_000;
      const [date, clock] = new Date(nowMs).toISOString().split('T');
      const texts = ['10 minutes ago', '1 day ago', `yesterday ${clock}`, clock, `${date} ${clock}`];
      expect(
        texts.map((text) => nowMs - parseTime(text, { nowMs, zone }).ms),
        `${date} ${clock}`,
      ).toEqual([600_000, 86_400_000, 86_400_000, 0, 0]);
    }
  });

  it('is printed so that it reads back exactly, and without its offset is exact or refused', () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('TZ', 'America/St_Johns');
    expect(localTime(nowMs + 7)).toBe('2027-01-04T16:30:00.007-03:30');
    const zones = Intl.supportedValuesOf('timeZone');
    forSeeds(60, (random) => {
      const zone = zones[random.below(zones.length)];
      const ms = utc('2015-01-01T00:00') + random.below(3000) * 86_400_000 + random.below(86_400_000);
      vi.stubEnv('TZ', zone);
      const text = localTime(ms);
      expect(parse(text), text).toEqual({ ms, assumedZone: null });
      try {
        return parse(text.slice(0, 23), zone).ms === ms ? null : `${text} is misread in ${zone}`;
      } catch (error) {
        return expect((error as Error).message).toContain(text);
      }
    });
  });

  it('with a slip of the finger is read or refused, and never crashes the reader', () => {
    const texts = [
      'Mon, 04 Jan 2027 14:05:00 +0100',
      '2027-01-04T14:05:00.123 Europe/Berlin',
      '1h 5 min ago',
      '2:05 pm CET',
    ];
    forSeeds(300, (random) => {
      const letters = [...texts[random.below(texts.length)]];
      letters.splice(random.below(letters.length), random.below(3), '09:+-/., tz'[random.below(11)]);
      try {
        return Number.isSafeInteger(parse(letters.join('')).ms) ? null : letters.join('');
      } catch (error) {
        return expect(error).toMatchObject({ code: 'USAGE' });
      }
    });
  });
});
