/**
 * Runs a round's only member in its shards: each executes its commands as it locks, and keeps the writes until the commit. That
 * takes no replica at the coordinator, and one round trip however many commands there are. So it also serves what forks cannot:
 * large values, revisions, writes of whole shards, and a large cluster.
 */

import { sometimes } from '../../../base/rare.ts';
import { LEAVES_SHARD } from '../../../kv/operations/footprint.ts';
import { isOnceWrite, isWrite } from '../../../kv/operations/operation.ts';
import { BUILT_BITMAP_BYTES_MAX } from '../../../kv/records/chunked_strings.ts';
import type { Staging } from '../../../kv/requests/division.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { CALLER_GONE } from '../../../replica/refusal.ts';
import type { Shard } from '../shards/shard.ts';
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

const TOO_MUCH_STAGED = errorResult(
  'invalid',
  `the result has more than ${BUILT_BITMAP_BYTES_MAX} bytes (max built collection bytes)`,
);

/** What an attempt has staged so far. */
interface Staged {
  steps: number;
  readonly bytes: Map<Shard, number>;
}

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
  const staged: Staged = { steps: 0, bytes: new Map() };
  for (let steps = 0; !plan.isDone;) {
    if (plan.staging !== undefined) {
      // Each step would execute the writes of the requests before it again. This refusal parts them.
      if (commands.length > 1) return TOO_LARGE;
      const failure = yield* stage(attempt, plan, plan.staging, staged);
      if (failure !== null) return failure === TOO_MUCH_STAGED ? refuse(failure) : failure;
      continue;
    }
    if (steps >= STEPS_MAX) return refuse(TOO_MANY_STEPS);
    const earlier = branch === 'failure' && steps === 0 ? 'discarded' : 'kept';
    steps++;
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

/** Runs a step that stages a piece. It goes to all shards, and so renews their locks. Returns an error if the attempt has failed. */
function* stage(
  attempt: Attempt,
  plan: TransactionPlan<Shard>,
  { key, piece }: Staging,
  staged: Staged,
): Task<Result | null> {
  sometimes('a transaction stages a piece');
  const { txn, shards, requester } = attempt;
  const [keeper, step] = [shardIn(attempt, key), staged.steps++];
  const bytes = (staged.bytes.get(keeper) ?? 0) + piece.length;
  staged.bytes.set(keeper, bytes);
  if (bytes > BUILT_BITMAP_BYTES_MAX) return TOO_MUCH_STAGED;
  if (requester.hasGivenUp) return CALLER_GONE;
  const parts = plan.nextStep();
  const calls = shards.map((target) => {
    const points = parts.get(target) ?? [];
    const own = target === keeper && piece.length > 0 && { piece };
    return { target, batch: [{ type: 'txn-continue', txn, earlier: 'kept', points, step, ...own } as const] };
  });
  // The intent keeps nothing of this step, so it does not count towards the limit of what is sent.
  const prepared = yield* prepareIn({ ...attempt, sentBytes: new Map() }, calls);
  if (!(prepared instanceof Map)) return prepared;
  plan.take(prepared, { txn, number: step });
  return null;
}
