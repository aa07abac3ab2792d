/**
 * Runs a round's only member in its shards: each executes its commands as it locks, and keeps the writes until the commit. That
 * takes no replica at the coordinator, and one round trip however many commands there are. So it also serves what forks cannot:
 * large values, revisions, writes of whole shards, and a large cluster.
 */

import { LEAVES_SHARD } from '../../../kv/operations/footprint.ts';
import { isOnceWrite, isWrite } from '../../../kv/operations/operation.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { isError, type Task } from '../shards/shard_calls.ts';
import type { RoundMember } from './round_member.ts';
import { commandOf, guardsOf, keysIn, STEPS_MAX } from './round_request.ts';
import { TransactionPlan } from './transaction_plan.ts';
import type { Attempt, TwoPhaseCommit } from './two_phase_commit.ts';
import { branchOf, prepareIn, shardIn, TOO_LARGE } from './two_phase_commit.ts';

/** The results of a prefix. Null: only the commit will tell. */
export interface RunInShards {
  readonly results: readonly Result[] | null;
  readonly hasWrites: boolean;
}

const TOO_MANY_STEPS = errorResult(
  'invalid',
  `a transaction has more than ${STEPS_MAX} commands that read in one shard and write in another`,
);

/** Returns an error if the attempt has failed. */
export function* runInShards(
  commits: TwoPhaseCommit,
  attempt: Attempt,
  { requests, lane }: RoundMember,
): Task<RunInShards | Result> {
  const commands = requests.map(commandOf);
  const [first] = commands;
  const keys = keysIn(commands);
  const shardOf = (key: Uint8Array) => shardIn(attempt, key);
  let plan = new TransactionPlan(commands, shardOf);
  let prepared = yield* commits.lock(attempt, {
    keys: keys === 'all' ? [] : keys.concat(lane?.key ?? []),
    guards: guardsOf(first),
    points: plan.nextStep(),
    answersValues: commands.some((command) => command.type === 'transaction' || !isWrite(command)),
    ...(keys === 'all' && isOnceWrite(first) && { write: first }),
  });
  if (!(prepared instanceof Map)) return prepared;
  if (keys === 'all') return { results: null, hasWrites: true };
  const branch = branchOf(prepared);
  if (branch === 'failure') plan = new TransactionPlan(commands, shardOf, branch);
  else plan.take(prepared);
  // A refusal goes through the commit, where a lane may have an earlier attempt's answer.
  const refuse = (why: Result) => (commands.length > 1 ? why : { results: [why], hasWrites: false });
  for (let steps = 0; !plan.isDone; steps++) {
    if (steps >= STEPS_MAX) return refuse(TOO_MANY_STEPS);
    const earlier = branch === 'failure' && steps === 0 ? 'discarded' : 'kept';
    const parts = plan.nextStep();
    prepared = yield* prepareIn(
      attempt,
      (earlier === 'discarded' ? attempt.shards : [...parts.keys()]).map((target) => ({
        target,
        batch: [{ type: 'txn-continue', txn: attempt.txn, earlier, points: parts.get(target) ?? [] }],
      })),
    );
    if (!(prepared instanceof Map)) return prepared === TOO_LARGE ? refuse(prepared) : prepared;
    plan.take(prepared);
  }
  if (plan.leavesShard) return LEAVES_SHARD;
  const results = plan.answers();
  return { results, hasWrites: !isError(results[0]) && plan.points.some(isWrite) };
}
