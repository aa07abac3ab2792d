/**
 * Every call must be answered, unless it blocks and the model has nothing for it. Without faults that happens soon, and clients
 * that wait for the same key are served in their order. No blocked call gives up before its time.
 */

import { execute } from '../../model/execute.ts';
import type { Reply } from '../../model/reply.ts';
import { commandsIn, hasTrait, isWords, waitMsOf } from '../../model/request.ts';
import { parse } from '../../model/table.ts';
import type { Call } from '../../world/oracle/call.ts';
import type { Failure } from '../../world/result.ts';
import { hasSetting } from '../run/settings.ts';
import type { RunState } from '../run/state.ts';

/** Far below the second after which a node looks for a blocked client's keys by itself. */
const PROMPT_MS = 300;
/** A request may wait for the first election of a new shard. */
const REARRANGED_MS = 2500;
/** Enough for a command to arrive and find nothing. */
const QUEUED_US = 40_000;

export class WaitingCalls {
  readonly #state: RunState;
  readonly #waiting: () => readonly Call[];
  /** When each call was first seen at the head of its pipeline, and since when it could have been answered. */
  readonly #seen = new WeakMap<Call, { readonly firstUs: number; dueSinceUs: number | null }>();

  /** @param waiting The oldest unanswered call of each connection, and all those of drivers. */
  constructor(state: RunState, waiting: () => readonly Call[]) {
    this.#state = state;
    this.#waiting = waiting;
  }

  /** Call it every few milliseconds. */
  look(): void {
    const { nowUs, isCalm, world } = this.#state;
    for (const call of this.#waiting()) {
      const seen = this.#seen.get(call) ?? { firstUs: nowUs, dueSinceUs: null };
      this.#seen.set(call, seen);
      seen.dueSinceUs = isCalm && this.isDue(call) ? (seen.dueSinceUs ?? nowUs) : null;
      const limitMs =
        this.#state.isRearranged ||
        (this.#state.isDisturbed && this.#state.hasMasters) ||
        hasSetting(this.#state.setup, 'backups')
          ? REARRANGED_MS
          : PROMPT_MS;
      if (nowUs - (seen.dueSinceUs ?? nowUs) > 1000 * limitMs)
        world.fail(
          'waiting',
          `the model has had an answer for ${limitMs} ms, but the cluster has none to ${call}`,
        );
    }
  }

  isDue(call: Call): boolean {
    const { oracle, nowUs } = this.#state;
    if (!blocks(call) || call.hasTakenEffect) return true;
    const waitMs = waitMsOf(call.request.action) || Number.POSITIVE_INFINITY;
    if (nowUs > (this.#seen.get(call)?.firstUs ?? nowUs) + 1000 * waitMs) return true;
    return execute(call.request, oracle.latest(), 'one') !== null;
  }

  unanswered(): Failure | null {
    const call = this.#waiting().find((one) => this.isDue(one));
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
    const earlier = this.#waiting().find(
      (other) =>
        (this.#seen.get(other)?.firstUs ?? nowUs) + QUEUED_US < call.startUs &&
        !this.isDue(other) &&
        waitAlike(call, other),
    );
    if (earlier !== undefined) world.fail('waiting', `${call} has overtaken ${earlier}`);
  }
}

export function blocks({ request: { action } }: Call): boolean {
  return isWords(action) && hasTrait(action, 'blocks');
}

/** Whether both pop from the same single key, and expect the same type there. */
function waitAlike(...calls: readonly [Call, Call]): boolean {
  const [one, other] = calls.map(({ request, keys }) => {
    const { type } = parse(commandsIn(request.action)[0]).row.family;
    return keys?.length === 1 && type !== 'stream' ? `${type} ${request.database} ${keys}` : null;
  });
  return one !== null && one === other;
}
