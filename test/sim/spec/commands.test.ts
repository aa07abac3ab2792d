import { expect, it } from 'vitest';
import { LEFT_OUT, VERBS } from '../../../sim/spec/connection_commands.ts';
import { COMMANDS } from '../../../src/kinds/index.ts';

it('the specification models every server command, or says why the command fuzzer leaves it out', () => {
  expect([...VERBS, ...Object.keys(LEFT_OUT)].sort()).toEqual(Object.keys(COMMANDS).sort());
});
