/** `npm run sim -- model --commit`: model checking of the commit over several shards. */
import { parseArgs } from 'node:util';
import { checkCommit } from '../database/model_check/commit.ts';
import { count } from './arguments.ts';

export const COMMIT_HELP = `The commit over several shards, in place of the consensus core
  --commit [--transactions N] [--faults N] [--suspicions N]                (default 2, 1 and 0)
`;

export function commitModelCommand(args: readonly string[]): number {
  const text = { type: 'string' } as const;
  const options = {
    commit: { type: 'boolean' },
    transactions: text,
    faults: text,
    suspicions: text,
  } as const;
  const { values } = parseArgs({ args: [...args], options });
  const { states, endings, violation } = checkCommit({
    transactions: count(values.transactions, 'transactions', 2, 1),
    faults: count(values.faults, 'faults', 1, 0),
    suspicions: count(values.suspicions, 'suspicions', 0, 0),
  });
  const ends = endings.map((number, committed) => `${number} with ${committed} committed`).join(', ');
  const lines =
    violation === null
      ? [`exhausted: ${states} states, no violation. Ends: ${ends}`]
      : [...violation.path, `violated: ${violation.what}`];
  process.stdout.write(`${lines.join('\n')}\n`);
  return violation === null ? 0 : 1;
}
