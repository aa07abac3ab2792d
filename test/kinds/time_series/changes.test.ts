import { expect, it, onTestFinished } from 'vitest';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import { SERIES_CHANGES } from '../../../src/kinds/time_series/changes.ts';
import { CONTEXT } from '../../protocol/readable.ts';
import { loneMachine } from '../lone_machine.ts';

const OLDER = [
  'TS.ADD s 62 0 DUPLICATE_POLICY max',
  'TS.CREATE t',
  'TS.CREATERULE s t AGGREGATION min 25 18',
];
const PASSING = [
  'TS.CREATE s RETENTION 5 DUPLICATE_POLICY max',
  'TS.CREATE t',
  'TS.CREATERULE s t AGGREGATION min 100',
  'TS.ADD s 1 0',
];

/** Runs the write on one machine, and the commands of its changes of `s` on another. */
function copied(setup: readonly string[], write: string) {
  const [machine, copy] = [loneMachine(), loneMachine()];
  for (const line of setup) for (const one of [machine, copy]) one.run(line);
  const key = { bucket: CONTEXT.bucket, key: utf8('s') };
  const version = () => {
    const { keys, view } = machine.machine.reading();
    onTestFinished(() => view.release());
    return { keys, key, found: keys.find(key.bucket, key.key) ?? expect.fail('the series is missing') };
  };
  const before = version();
  machine.run(write);
  const members = [...SERIES_CHANGES.compare({ before, after: version(), touched: null })].filter(
    (one) => typeof one !== 'number',
  );
  for (const words of SERIES_CHANGES.commands({ key: utf8('s'), members } as never))
    copy.run(words.map((word) => (typeof word === 'string' ? word : fromUtf8(word))).join(' '));
  return { machine, copy, parts: members.map(({ part }) => part) };
}

it.each([
  [OLDER, 'TS.ADD s 62 -1'],
  [OLDER, 'TS.MADD s 62 -1 s 64 2'],
  [OLDER, 'TS.MADD s 62 -1 s 64 2 s 70 9'],
  [PASSING, 'TS.MADD s 10 3 s 10 2'],
])('gives a copy the open bucket that a write without effect has summed up anew: %s, %s', (setup, write) => {
  const { machine, copy } = copied(setup, write);
  expect(copy.run('TS.GET t LATEST')).toEqual(machine.run('TS.GET t LATEST'));
});

it("leaves such a bucket to the target's own event if the write closes it", () => {
  const { copy } = copied(OLDER, 'TS.MADD s 62 -1 s 64 2 s 70 9');
  expect(copy.run('TS.RANGE t - +')).toEqual(copy.run('TS.RANGE t 0 0'));
});

it.each(['TS.ADD s 2 1', 'TS.ADD s 1 1', 'TS.ADD s 200 1'])('names only the sample of %s', (write) => {
  expect(copied(PASSING.with(0, 'TS.CREATE s DUPLICATE_POLICY max'), write).parts).toEqual(['sample']);
});
