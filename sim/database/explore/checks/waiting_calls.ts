/**
 * Every call must be answered soon, unless it blocks and the model has nothing for it, or an obstacle explains the delay. Without
 * faults, clients that wait for the same key are served in their order. No blocked call gives up before its time.
 */

import { execute } from '../../model/execute.ts';
import { Refusal, type Reply } from '../../model/reply.ts';
import { commandsIn, isWords, waitMsOf } from '../../model/request.ts';
import { parse } from '../../model/table.ts';
import { blocks, type Call } from '../../world/oracle/call.ts';
import type { Failure } from '../../world/result.ts';
import type { Line } from '../run/line.ts';
import { hasSetting } from '../run/settings.ts';
import type { RunState } from '../run/state.ts';
import type { Obstacles } from './obstacles.ts';

/** Far below the second after which a node looks for a blocked client's keys by itself. */
const PROMPT_MS = 300;
/** A request may wait for the first election of a new shard. */
const REARRANGED_MS = 2500;
/** No write wakes a waiter whose key expires or gets another type. Its node finds out by its next confirmation. */
const CONFIRMED_MS = 1100;
/** Enough for a command to arrive and find nothing. */
const QUEUED_US = 40_000;

interface Seen {
  /** When the call was first seen at the head of its pipeline. */
  readonly firstUs: number;
  /** From this time on it could have been answered. */
  dueSinceUs: number | null;
}

/** The part of the harness that it needs. */
interface Callers {
  readonly state: RunState;
  readonly obstacles: Obstacles;
  readonly waitingCalls: Call[];
  lineWith(call: Call): Line | undefined;
}

export class WaitingCalls {
  readonly #state: RunState;
  readonly #harness: Callers;
  readonly #seen = new WeakMap<Call, Seen>();

  constructor(harness: Callers) {
    this.#state = harness.state;
    this.#harness = harness;
  }

  /** Call it every few milliseconds. */
  look(): void {
    const { nowUs, world, isRearranged, hasMasters, setup } = this.#state;
    const harness = this.#harness;
    const isSlowed =
      isRearranged || (hasMasters && harness.obstacles.haveHitNodes) || hasSetting(setup, 'backups');
    for (const call of harness.waitingCalls) {
      const seen = this.#seen.get(call) ?? { firstUs: nowUs, dueSinceUs: null };
      this.#seen.set(call, seen);
      seen.dueSinceUs = this.isDue(call) ? (seen.dueSinceUs ?? nowUs + 1000 * this.#noticeMsOf(call)) : null;
      const sinceUs = seen.dueSinceUs ?? nowUs;
      const dueMs = (nowUs - sinceUs) / 1000;
      if (
        dueMs > (isSlowed ? REARRANGED_MS : PROMPT_MS) &&
        !harness.obstacles.explain(sinceUs, harness.lineWith(call))
      )
        world.fail(
          'waiting',
          `the model has had an answer for ${dueMs} ms, but the cluster has none to ${call}`,
        );
    }
  }

  #noticeMsOf(call: Call): number {
    const answer = blocks(call) ? execute(call.request, this.#state.oracle.latest(), 'one') : null;
    return answer instanceof Refusal ? CONFIRMED_MS : 0;
  }

  isDue(call: Call): boolean {
    const { oracle, nowUs } = this.#state;
    if (!blocks(call) || call.hasTakenEffect) return true;
    const waitMs = waitMsOf(call.request.action) || Number.POSITIVE_INFINITY;
    if (nowUs > (this.#seen.get(call)?.firstUs ?? nowUs) + 1000 * waitMs) return true;
    return execute(call.request, oracle.latest(), 'one') !== null;
  }

  unanswered(calls = this.#harness.waitingCalls): Failure | null {
    const call = calls.find((one) => this.isDue(one));
    return call === undefined ? null : { check: 'waiting', message: `there is no answer to ${call}` };
  }

  onAnswer(call: Call, reply: Reply): void {
    const { nowUs, world, hasTrueClocks, isDisturbed } = this.#state;
    const { action } = call.request;
    if (!isWords(action) || !(blocks(call) || /^[LRZ]M?POP/.test(action[0]))) return;
    const waitMs = waitMsOf(call.request.action) || Number.POSITIVE_INFINITY;
    if (reply === null && blocks(call) && hasTrueClocks && nowUs < call.startUs + 1000 * (waitMs - 1))
      world.fail('waiting', `${call} has given up after ${(nowUs - call.startUs) / 1000} ms`);
    // A node tries a long queue in pages, and keeps the order only within a page. A proxy queues again after a long wait.
    const isOrdered = !world.options.tinySizes.some(
      (name) => name === 'checked-waiters' || name === 'proxy-wait-ms',
    );
    if (isDisturbed || this.#state.isRearranged || !isOrdered || !call.hasTakenEffect) return;
    const earlier = this.#harness.waitingCalls.find(
      (other) =>
        (this.#seen.get(other)?.firstUs ?? nowUs) + QUEUED_US < call.startUs &&
        !this.isDue(other) &&
        !(this.#state.hasShortSessions && this.#harness.lineWith(other) === undefined) &&
        waitAlike(call, other),
    );
    if (earlier !== undefined) world.fail('waiting', `${call} has overtaken ${earlier}`);
  }
}

/** Whether both pop from the same single key, and expect the same type there. */
function waitAlike(...calls: readonly [Call, Call]): boolean {
  const [one, other] = calls.map(({ request, keys }) => {
    const { type } = parse(commandsIn(request.action)[0]).row.family;
    return keys?.length === 1 && type !== 'stream' ? `${type} ${request.database} ${keys}` : null;
  });
  return one !== null && one === other;
}
