import { expect, it } from 'vitest';
import { ownCosts } from '../../bench/instructions/count.ts';
import { WORKLOADS } from '../../bench/instructions/workloads.ts';
import { COUNTS } from './instruction_budgets.ts';

it('every workload has a budget', () => {
  expect(WORKLOADS.map(({ name }) => name)).toEqual(Object.keys(COUNTS));
});

it("a function's count leaves out its callees, and the collector has none", () => {
  const part =
    '1\nfn=apply\n0 10\ncfn=put\ncalls=2 0\n0 500\n+1 5\nfn=Scavenger::Process\n0 7\nfn=put\n0 500\n';
  expect([...ownCosts(part)]).toEqual([
    ['apply', 15],
    ['put', 500],
  ]);
});
