/**
 * Judges the `ask` steps of a scenario without a model: each command must get the reply that it gets from a **plain node**, which
 * has no settings, shards or faults. So the commands must not depend on time, chance or revisions.
 */

import { describe, ErrorReply, type Reply } from '../../model/reply.ts';
import type { Words } from '../../model/syntax.ts';
import { outcomeOfError } from '../../world/audit/outcome.ts';
import type { RunState } from '../run/state.ts';
import { entranceOf, type ShortScenario } from '../short_scenario.ts';

/** For each `ask` step, the replies to its commands. */
export type StepReplies = readonly (readonly Reply[])[];

/** Null if the scenario has no `ask` step. */
export function plainScenarioOf({ steps }: ShortScenario): ShortScenario | null {
  const asked = steps.flatMap((step) => ('ask' in step ? { client: 'a@1', ask: step.ask } : []));
  return asked.length === 0 ? null : { noise: 0, setup: { nodes: 1 }, steps: asked };
}

export class PlainReplies {
  /** Those of this run. */
  readonly stepReplies: (readonly Reply[])[] = [];
  /** How many of them were compared. */
  compared = 0;
  readonly #state: RunState;
  /** Null in the plain run itself, and once a fault has made a command fail: the data may differ from then on. */
  #plain: StepReplies | null;

  constructor(state: RunState, plain: StepReplies | null) {
    this.#state = state;
    this.#plain = plain;
  }

  /** @param replies Null if some are missing. */
  check(client: string, commands: readonly Words[], replies: readonly Reply[] | null): void {
    const { world, isCalm } = this.#state;
    const hasFailed = (reply: Reply): boolean =>
      reply instanceof ErrorReply && outcomeOfError(world, reply) !== 'answered';
    if (replies === null && isCalm)
      world.fail('equivalence', `no fault explains that ${client} has no answer`);
    if (replies === null || (!isCalm && replies.some(hasFailed))) this.#plain = null;
    const plain = this.#plain?.[this.stepReplies.length];
    this.stepReplies.push(replies ?? []);
    if (plain === undefined || replies === null) return;
    this.compared++;
    const textOf = entranceOf(client).way === 'driver' ? describeLeaves : describe;
    const at = plain.findIndex((reply, place) => textOf(reply) !== textOf(replies[place]));
    if (at < 0) return;
    const answers = `${client} got ${describe(replies[at])}\na plain node answers ${describe(plain[at])}`;
    world.fail('equivalence', `${describe(commands[at])}\n${answers}`);
  }
}

/** A driver's replies are nested as in RESP3, and its errors have codes instead of prefixes. */
function describeLeaves(reply: Reply): string {
  if (Array.isArray(reply)) return reply.map(describeLeaves).join();
  if (!(reply instanceof ErrorReply)) return describe(reply);
  return reply.text.includes('WRONGTYPE') ? 'a wrong type' : 'another error';
}
