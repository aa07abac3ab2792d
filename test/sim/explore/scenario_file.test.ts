import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { linesOfCorpus } from '../../../sim/database/explore/corpus_file.ts';
import { encodeShortScenario, parseShortScenario } from '../../../sim/database/explore/scenario_file.ts';
import { EnvelopeError } from '../../../src/base/errors.ts';
import { say, scenarioOf, send } from './steps.ts';

const SAMPLE = scenarioOf(
  { nodes: 3, splits: [8000] },
  say('a@1', 'PING'),
  { mishap: 'fin', after: 2 },
  send('b@proxy', 'SET k v'),
  { fault: { kind: 'crash', node: 2 } },
  { waitMs: 5 },
  { heal: true },
);
const TEXT = encodeShortScenario(SAMPLE);

it('a value of any bytes is unchanged by saving and parsing, and takes one line', async () => {
  const runs = fc.array(fc.tuple(fc.oneof(fc.nat(255), fc.constantFrom(10, 13, 49, 92)), fc.nat(40)));
  await fc.assert(
    fc.property(runs, (all) => {
      const value = all.map(([byte, count]) => String.fromCharCode(byte).repeat(count)).join('');
      const scenario = scenarioOf(
        { nodes: 1 },
        { client: 'a@1', send: [{ database: 1, action: ['SET', 'k', value] }] },
      );
      expect(
        linesOfCorpus(encodeShortScenario(scenario)).map((line) => parseShortScenario(line, 'f')),
      ).toEqual([scenario]);
    }),
    { seed: 1, numRuns: 500 },
  );
});

it('a corpus may have CRLF, blank lines and no last line end', () => {
  const lines = linesOfCorpus(`${TEXT.trim()}\r\n\r\n  \n${TEXT.trim()}`);
  expect(lines.map((line) => parseShortScenario(line, 'f'))).toEqual([SAMPLE, SAMPLE]);
});

it.each([
  ['"noise":1', '"noise":-1', '`noise`'],
  ['"nodes":3', '"nodes":8', '`setup.nodes`'],
  ['8000', '16384', '`setup.splits`'],
  ['PING', 'PONG', '`steps[0]`: there is no talk ["PONG"]'],
  ['"fin"', '"end"', '`steps[1]`: `mishap` is not one of'],
  ['b@proxy', 'b', '`steps[2]`: `client`'],
  ['"SET"', '"SIT"', '`steps[2]`: '],
  ['"crash"', '"crush"', '`steps[3]`: kind'],
  ['"heal"', '"mend"', '`steps[5]`: it has none of'],
])('a file in which %s is %s is refused with the place', (from, to, message) => {
  expect(() => parseShortScenario(TEXT.replace(from, to), 'f.json')).toThrow(
    `f.json is not a short scenario: ${message}`,
  );
});

it('a file that is cut short is refused', () => {
  for (let end = 0; end < TEXT.length - 1; end++)
    expect(() => parseShortScenario(TEXT.slice(0, end), 'f')).toThrow(EnvelopeError);
});
