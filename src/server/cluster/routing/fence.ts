/**
 * Stands before all routers of a node, and stops the requests that would show or change a client's data. It holds them while the
 * node asks whether a standby has taken its cluster's place, and refuses them once one has. That needs no quorum, unlike a retirement.
 */

import { type Retirement, retiredMessage } from '../../../base/retirement.ts';
import { isWrite } from '../../../kv/operations/operation.ts';
import type { RequestBatch } from '../../../kv/operations/request_batch.ts';
import { isEvaluated, type Request, type Write } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { changesData, showsData } from '../../../kv/retire.ts';

const NO_ANSWERS = { get: () => null };

export class Fence {
  isOpen = true;
  #state: 'open' | 'holding' | Retirement = 'open';
  #held: (() => void)[] = [];

  get isHolding(): boolean {
    return this.#state === 'holding';
  }

  set(state: 'open' | 'holding' | Retirement): void {
    const held = this.#held;
    this.#held = [];
    this.#state = state;
    this.isOpen = state === 'open';
    for (const routeAgain of held) routeAgain();
  }

  /** Returns false if the batch may pass. */
  stops(batch: RequestBatch, done: (results: readonly Result[]) => void, routeAgain: () => void): boolean {
    const state = this.#state;
    if (state === 'open' || !batch.some(concernsData)) return false;
    if (state === 'holding') this.#held.push(routeAgain);
    // The batch may repeat a write of unknown outcome, so the refusal must not be final.
    else done(batch.map(() => errorResult('unavailable', retiredMessage(state))));
    return true;
  }
}

function concernsData(request: Request): boolean {
  if (showsData(request) || isEvaluated(request)) return true;
  return isWrite(request) && changesData(NO_ANSWERS, request as Write);
}
