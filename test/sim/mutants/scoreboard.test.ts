import { expect, it } from 'vitest';
import { readSource } from '../../../sim/cli/compile.ts';
import { generateMutants } from '../../../sim/database/mutants/generated/generate.ts';
import { formatScoreboard } from '../../../sim/database/mutants/generated/scoreboard.ts';
import type { Verdict } from '../../../sim/database/mutants/generated/verdict.ts';

const FILE = 'src/raft/quorum.ts';

it('the scoreboard counts bugs by what found them, and shows the mutation of each survivor', () => {
  const mutants = generateMutants(FILE, readSource(FILE)).slice(0, 4);
  const verdicts: Pick<Verdict, 'killedBy' | 'check' | 'seeds' | 'tests'>[] = [
    { killedBy: 'simulator', check: 'invariant', seeds: 2, tests: null },
    { killedBy: 'simulator', check: 'core trial', seeds: 9, tests: null },
    { killedBy: 'tests', check: 'test/raft/flow.test.ts: some test', seeds: 10, tests: 3 },
    { killedBy: null, check: '', seeds: 10, tests: 7 },
  ];
  const judged = mutants.map((mutant, at) => ({
    mutant,
    verdict: { mutant: mutant.name, seconds: 1, ...verdicts[at] },
  }));
  const text = formatScoreboard(judged, 5);
  const { name, line, before, after } = mutants[3];
  for (const part of [
    'generated bugs: 4; found by the simulator: 2, median at seed 9; by tests alone: 1; survived: 1\n',
    'known to be equivalent, and not hunted: 5\n',
    `${FILE}:${line}  ${name}  (`,
    `10 seeds, 7 test files)\n- ${before}\n+ ${after}\n`,
    `npm run mutants -- ${name}\n`,
  ]) {
    expect(text).toContain(part);
  }
});
