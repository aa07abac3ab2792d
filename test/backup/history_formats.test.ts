/** The names of a history's objects and its packed entries come from a store that anybody may have written to. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  baseName,
  dropsName,
  logName,
  parseBaseName,
  parseDropsName,
  parseLogName,
  parsePieceName,
  pieceName,
} from '../../src/backup/history/names.ts';
import { EntryKind } from '../../src/log/entry.ts';
import { packEntries, unpackEntries } from '../../src/wire/backup/history_transfer.ts';

const SEEDED = { seed: 1, numRuns: 200 };
const PARSERS = [parseLogName, parseBaseName, parseDropsName, parsePieceName];

const hex = fc.stringMatching(/^[0-9a-f]{1,12}$/);
const timeMs = fc.integer({ min: 0, max: 10 ** 14 - 1 });
const sequence = fc.integer({ min: 1, max: 10 ** 15 - 1 });
const stamp = { timeMs, history: hex, writer: hex, sequence };

function describeNames<Parsed>(
  kind: string,
  values: fc.Arbitrary<Parsed & { timeMs: number }>,
  nameOf: (value: Parsed) => string,
  parse: (name: string) => Parsed | null,
): void {
  describe(`the name of ${kind}`, () => {
    it('is read back, and only by its own parser', async () => {
      const property = fc.property(values, (value) => {
        expect(parse(nameOf(value))).toEqual(value);
        expect(PARSERS.filter((other) => other(nameOf(value)) !== null)).toEqual([parse]);
      });
      await fc.assert(property, SEEDED);
    });

    it('has one spelling', async () => {
      const inserted = fc.string({ unit: fc.constantFrom(...'019afF-./ \n+e'), maxLength: 2 });
      const property = fc.property(values, fc.nat(), fc.nat(2), inserted, (value, place, removed, text) => {
        const name = nameOf(value);
        const at = place % (name.length + 1);
        const changed = name.slice(0, at) + text + name.slice(at + removed);
        const parsed = parse(changed);
        if (parsed !== null) expect(nameOf(parsed)).toBe(changed);
      });
      await fc.assert(property, { ...SEEDED, numRuns: 1000 });
    });

    if (kind === 'a piece') return;
    it('sorts by its time', async () => {
      const property = fc.property(values, values, (one, other) => {
        if (one.timeMs !== other.timeMs) expect(nameOf(one) < nameOf(other)).toBe(one.timeMs < other.timeMs);
      });
      await fc.assert(property, SEEDED);
    });
  });
}

const logs = fc.record({ ...stamp, previousWriter: hex, isMoment: fc.boolean() });
describeNames('a log object', logs, logName, parseLogName);
describeNames('a base', fc.record({ ...stamp, firstSequence: sequence }), baseName, parseBaseName);
describeNames('an object of drops', fc.record(stamp), dropsName, parseDropsName);
describeNames('a piece', fc.record({ fingerprint: hex, timeMs }), pieceName, parsePieceName);

describe('packed entries', () => {
  const FIRST = 2 ** 32 - 2;
  const entry = fc.record({
    term: fc.maxSafeNat(),
    kind: fc.constantFrom(...Object.values(EntryKind)),
    payload: fc.uint8Array({ maxLength: 300, size: 'max' }),
  });
  const runs = fc
    .array(entry, { maxLength: 5 })
    .map((entries) => entries.map((fields, at) => ({ ...fields, index: FIRST + at })));

  it('are read back up to any end of an entry, and refused if they end elsewhere', async () => {
    const property = fc.property(runs, fc.nat(), (entries, place) => {
      const bytes = packEntries(entries);
      const ends = [0, ...entries.map((_entry, at) => packEntries(entries.slice(0, at + 1)).length)];
      const unpack = (end: number) => unpackEntries(bytes.subarray(0, end), FIRST);
      for (const [count, end] of ends.entries()) expect(unpack(end)).toEqual(entries.slice(0, count));
      for (const end of [place % (bytes.length + 1), ...ends.map((last) => Math.min(last + 1, bytes.length))])
        if (!ends.includes(end)) expect(() => unpack(end)).toThrow('a log entry is cut short');
    });
    await fc.assert(property, { ...SEEDED, numRuns: 50 });
  });

  it('of any bytes end in entries within those bytes, or in a FORMAT error', async () => {
    const bytes = fc.array(fc.oneof(fc.nat(3), fc.nat(255))).map((values) => Uint8Array.from(values));
    const property = fc.property(bytes, (packed) => {
      let usedBytes = 0;
      try {
        for (const { payload } of unpackEntries(packed, 1)) usedBytes += 3 + payload.length;
      } catch (error) {
        expect(error).toMatchObject({ code: 'FORMAT' });
      }
      expect(usedBytes).toBeLessThanOrEqual(packed.length);
    });
    await fc.assert(property, { ...SEEDED, numRuns: 1000 });
  });
});
