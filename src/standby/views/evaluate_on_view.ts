/** Runs a transaction or a script on a view. It reads as at the primary, and each write of a script is refused. */

import { addTo } from '../../base/add_to.ts';
import {
  type CommandTarget,
  Evaluation,
  failedEvaluation,
  type Place,
  type ScriptOptions,
  TooLongInPlace,
} from '../../kv/evaluation/evaluation.ts';
import { Workspace } from '../../kv/evaluation/workspace.ts';
import { isWrite } from '../../kv/operations/operation.ts';
import { answerBytes } from '../../kv/operations/request_batch.ts';
import { toWallMs } from '../../kv/records/wall_time.ts';
import { answerTooLong, OK } from '../../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX, type Evaluated, type Guard, type Transaction } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { isWork } from '../../kv/slices.ts';
import { hasMessages } from '../../kv/transactions/messages.ts';
import { mayReach } from '../../kv/transactions/reach.ts';
import { type ScriptLimits, TooLarge } from '../../kv/transactions/script_limits.ts';
import { branchOf, runPoints } from '../../kv/transactions/transaction.ts';
import type { Work } from '../../kv/work.ts';
import { decideGuards } from '../../replica/watch_guards.ts';
import type { LockAccess } from '../../server/cluster/shards/lock_access.ts';
import { NO_MESSAGES, READ_ONLY } from '../../server/cluster/standby/refusals.ts';
import { LockedShards } from '../../server/cluster/transactions/locked_shards.ts';
import { TransactionPlan } from '../../server/cluster/transactions/transaction_plan.ts';
import type { View } from './view.ts';
import type { ViewGroup } from './view_group.ts';

/** @throws CorruptionError, DiskError */
export function* evaluateOnView(
  view: View,
  request: Transaction | Evaluated,
  options: ScriptOptions,
): Work<Result> {
  const branch = request.type === 'script' ? 'success' : yield* branchOnView(view, request.guards);
  if (typeof branch !== 'string') return branch;
  if (request.type === 'transaction' && view.isSplit && mayReach(request)) {
    const result = yield* evaluateOnView(
      view,
      { type: 'program', guards: [], steps: request[branch] },
      options,
    );
    return result.type === 'transaction' ? { ...result, branch } : result;
  }
  if (request.type === 'transaction') return yield* runCommands(view, request, branch);
  if (branch === 'failure') return { type: 'transaction', branch, results: [] };
  for (let place: Place = 'in-place'; ; place = 'thread') {
    try {
      const { result } = yield* new Evaluation(targetOf(view, options.limits), options, place).run(request);
      return hasMessages(result) ? NO_MESSAGES : result;
    } catch (error) {
      if (error instanceof TooLarge) return failedEvaluation(request, error.message);
      if (!(error instanceof TooLongInPlace) || place === 'thread') throw error;
    }
    yield 'wait';
  }
}

function* branchOnView(view: View, guards: readonly Guard[]): Work<'success' | 'failure' | Result> {
  const byGroup = new Map<ViewGroup, Guard[]>();
  for (const guard of guards) addTo(byGroup, view.ofKey(guard.key), guard);
  for (const [group, own] of byGroup) {
    const decided = decideGuards({ type: 'program', guards: own, steps: [] } as const, group.machine, []);
    const branch = decided.refusal ?? (yield* branchOf(group.keys(), decided.request.guards));
    if (branch !== 'success') return branch;
  }
  return 'success';
}

function* runCommands(view: View, transaction: Transaction, branch: 'success' | 'failure'): Work<Result> {
  const plan = new TransactionPlan([transaction], (key) => view.ofKey(key), branch);
  for (let bytes = 0; !plan.isDone;) {
    const answered = new Map<ViewGroup, { readonly results: readonly Result[] }>();
    for (const [group, points] of plan.nextStep()) {
      const items = yield* runPoints(group.keys(), points);
      answered.set(group, { results: items });
      bytes += answerBytes({ type: 'list', items });
      // A shard's own answers end with an error at that limit, which names the command.
      if (bytes > 2 * ANSWER_BYTES_MAX) return answerTooLong();
    }
    plan.take(answered);
  }
  return plan.answers()[0];
}

function targetOf(view: View, limits: ScriptLimits): CommandTarget {
  const nowMs = Math.max(...view.all.map(({ machine: { state } }) => toWallMs(state, state.nowMs)));
  const { machine } = view.system;
  const target = view.isSplit
    ? new LockedShards(
        view.all.map((shard) => ({ shard, end: shard.end, keys: null, access: accessTo(shard, limits) })),
        nowMs,
        () => null,
        view.parts.joins,
      )
    : new Workspace(machine, { index: machine.appliedIndex, timeMs: 0, limits });
  return { nowMs, call: (step) => (isWrite(step) ? READ_ONLY : target.call(step)) };
}

/** Nothing is written, so there is nothing to keep or to undo. */
function accessTo({ machine }: ViewGroup, limits: ScriptLimits): LockAccess {
  let workspace: Workspace | undefined;
  return function* call({ step }) {
    if (step === undefined || step.type === 'script') return { result: OK };
    workspace ??= new Workspace(machine, { index: machine.appliedIndex, timeMs: 0, limits, isPart: true });
    const started = workspace.call(step);
    const result = isWork(started) ? yield* started : started;
    yield workspace.takeSteps();
    return { result };
  };
}
