import { expect, it } from 'vitest';
import { LEFT_OUT, VERBS } from '../../../sim/spec/connection_commands.ts';
import { COMMANDS } from '../../../src/kinds/index.ts';

it('models every command of the server, or says why explorers leave it out', () => {
  expect([...VERBS, ...Object.keys(LEFT_OUT)].sort()).toEqual(Object.keys(COMMANDS).sort());
});
