/**
 * Keeps a connection's commands in order after a write of unknown outcome. That write may still be on its way to the leader,
 * or in a log without being committed, so a later command could overtake it.
 *
 * The connection's next command in that group therefore waits for a **fence**: a tick that commits. The leader refuses the
 * write from then on (`received_batches.ts`), so it took effect before the tick or never will. If the fence fails, the command is
 * refused, and the next one tries again. Other connections, and stale reads, do not wait.
 */
import { sometimes } from '../../../base/rare.ts';
import type { RequestBatch } from '../../../kv/operations/request_batch.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Router } from './router.ts';
import { type Done, isStaleRead, isUnknown, NO_LEADER, type Requester } from './router_job.ts';

const FENCE: RequestBatch = [{ type: 'tick' }];

export class WriteOrder {
  /** For each group that a write of unknown outcome may change, the group whose log decides that. Null until the first one. */
  #deciders: Map<Router, Router> | null = null;

  #isAnywhere = false;

  /** No command has to wait. */
  get isSettled(): boolean {
    return this.#deciders === null || this.#deciders.size === 0;
  }

  /** @param groups Those of the write, in slot order. The last one decides a transaction over several shards. */
  onUnknown(groups: readonly Router[]): void {
    this.#deciders ??= new Map();
    for (const group of groups) this.#deciders.set(group, groups[groups.length - 1]);
  }

  /** Like `onUnknown`, for a write that any of these groups may decide. The next command waits for a fence in each. */
  onUnknownAnywhere(groups: readonly Router[]): void {
    this.#deciders ??= new Map();
    for (const group of groups) this.#deciders.set(group, group);
    this.#isAnywhere = true;
  }

  /** Like `Router.route`, after the fence that the group needs. */
  route(group: Router, batch: RequestBatch, done: Done, requester: Requester | null): void {
    if (this.isSettled || isStaleRead(batch[0])) group.route(batch, done, 'nearest', requester);
    else {
      this.fence([group], requester, (refusal) => {
        if (refusal === null) group.route(batch, done, 'nearest', requester);
        else done(batch.map(() => refusal));
      });
    }
  }

  /** Calls `done` with null once no earlier write can change these groups any more, or with the error for the command. */
  fence(
    groups: readonly Router[],
    requester: Requester | null,
    done: (refusal: Result | null) => void,
  ): void {
    const deciders = this.#deciders;
    if (deciders?.size === 0) this.#isAnywhere = false;
    const decider = (this.#isAnywhere ? [...(deciders?.keys() ?? [])] : groups)
      .map((group) => deciders?.get(group))
      .find((one) => one !== undefined);
    if (deciders === null || decider === undefined) {
      done(null);
      return;
    }
    sometimes('a command waits for a fence');
    const onFenced: Done = ([result]) => {
      if (result.type === 'error') {
        done(isUnknown(result) ? NO_LEADER : result);
        return;
      }
      for (const [group, its] of deciders) if (its === decider) deciders.delete(group);
      this.fence(groups, requester, done);
    };
    decider.route(FENCE, onFenced, 'nearest', requester);
  }
}
