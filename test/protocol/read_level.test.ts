import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import type { ReadLevel } from '../../src/kv/requests/request.ts';
import { makeCommand } from '../../src/protocol/command_table.ts';
import { formatReadLevel } from '../../src/protocol/read_level.ts';
import { CONTEXT, readable } from './readable.ts';

function parse(line: string): unknown {
  const [verb, ...args] = line.split(' ').map(utf8);
  return readable(makeCommand(verb ?? utf8(''), args, CONTEXT));
}

const invalid = (message: string): unknown => ({ verb: 'invalid', message, fatal: false });
const stale = (fields: object): unknown => ({
  consistency: 'stale',
  maxAgeMs: 10_000,
  minRevision: 0,
  answer: 'plain',
  ...fields,
});

const readLevel: fc.Arbitrary<ReadLevel> = fc.oneof(
  fc.constantFrom<ReadLevel>({ consistency: 'linearizable' }, { consistency: 'lease' }),
  fc.record({
    consistency: fc.constant('stale' as const),
    maxAgeMs: fc.integer({ min: 1, max: 1e9 }),
    minRevision: fc.nat(),
    answer: fc.constantFrom('plain' as const, 'with-revision' as const),
  }),
);

describe('the consistency options of a read', () => {
  it.each([
    ['CONSISTENCY', { verb: 'consistency', readLevel: null }],
    ['CONSISTENCY lease', { verb: 'consistency', readLevel: { consistency: 'lease' } }],
    ['CONSISTENCY STALE', { verb: 'consistency', readLevel: stale({}) }],
    ['READ STALE PING', invalid("READ takes a read, not 'ping'")],
    [
      'READ STALE REV MAXAGE 7 DBSIZE',
      { type: 'count', readLevel: stale({ maxAgeMs: 7, answer: 'with-revision' }) },
    ],
    ['READ STALE', invalid("wrong number of arguments for 'READ'")],
    ['READ STALE REV', invalid("syntax error in 'READ': something is missing at its end")],
    ['READ STALE MAXAGE', invalid("syntax error in 'READ': something is missing at its end")],
    ['READ STALE GET', invalid("wrong number of arguments for 'GET'")],
    [
      'READ STALE MAXAGE -1 DBSIZE',
      invalid("MAXAGE '-1' in 'READ' is not a number of milliseconds from 1 on"),
    ],
    ['READ STALE MAXAGE 1 MAXAGE 2 DBSIZE', invalid("unknown command 'MAXAGE'")],
    ['CONSISTENCY LEASE REV', invalid("syntax error in 'CONSISTENCY' at 'REV'")],
    ['CONSISTENCY EVENTUAL', invalid("'EVENTUAL' in 'CONSISTENCY' is not LINEARIZABLE, LEASE or STALE")],
  ])('%s', (line, command) => {
    expect(parse(line)).toEqual(command);
  });

  it('survive encoding and decoding', async () => {
    await fc.assert(
      fc.property(readLevel, (chosen) => {
        expect(parse(`CONSISTENCY ${formatReadLevel(chosen)}`)).toEqual({
          verb: 'consistency',
          readLevel: chosen,
        });
      }),
    );
  });
});
