import { expect, it } from 'vitest';
import { EQUIVALENT } from '../../../sim/database/mutants/equivalent.ts';
import { outdated } from '../../../sim/database/mutants/generated/candidates.ts';

it('every mutant listed as equivalent still applies to the sources', () => {
  expect(outdated(EQUIVALENT)).toEqual([]);
});

it('an entry in the list of equivalent mutants is outdated once its source line changes', () => {
  const entry = {
    file: 'src/raft/quorum.ts',
    before: 'return Math.floor(voters / 2) + 1;',
    after: 'return Math.floor(voters / 2) + 2;',
    why: 'an example',
  };
  const changed = { ...entry, before: 'return (voters >> 1) + 1;' };
  expect(outdated([entry, changed])).toEqual([changed]);
});
