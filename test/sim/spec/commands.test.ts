import { expect, it } from 'vitest';
import { LEFT_OUT, VERBS } from '../../../sim/spec/connection_commands.ts';
import { COMMANDS, DATA_TYPES } from '../../../src/kinds/index.ts';

it('the specification models every server command, or says why the command fuzzer leaves it out', () => {
  const ofTypes = DATA_TYPES.flatMap(({ entries }) =>
    entries.flatMap(({ commands }) => commands.map(([verb]) => verb)),
  );
  expect([...VERBS, ...Object.keys(LEFT_OUT), ...ofTypes].sort()).toEqual(Object.keys(COMMANDS).sort());
});
