/**
 * A relayed command that waits: a blocking command, or a feed. The proxy may repeat it at another node while this one still waits.
 *
 * So each attempt of a pop is a **trial** in the call's lane: one that finds something fixes the lane's answer, and later ones
 * get that. A repeated call that times out closes the lane, or an earlier attempt could still take an element for nobody.
 * A wait may time out early (see `BlockedClient.wrap`), so its caller goes by its own clock.
 */

import { sometimes } from '../../../base/rare.ts';
import { isPoint, isPointWrite, operationOf } from '../../../kv/operations/operation.ts';
import { bytesOf, itemsOf } from '../../../kv/requests/division.ts';
import type { Point, PointWrite, Request } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { InLane } from '../../../kv/shard/lane_writes.ts';
import { isEmptyAnswer } from '../../../kv/transactions/readiness.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Requester } from '../../cluster/routing/router_job.ts';
import type { FrontDoor } from '../../front/front_door.ts';
import { anchorResultOf } from './relay_input.ts';

const ENDED = errorResult('unavailable', 'the wait was ended');
const RIGHTS_CHANGED = errorResult('unavailable', 'the user was changed during the wait');
const BAD_ANCHOR = errorResult('invalid', 'the anchor is not that of this command');

export interface RelayWaitOptions {
  readonly request: Request;
  readonly waitMs: number;
  /** The caller gives up at this time, and its `Cancel` may never arrive. */
  readonly deadlineMs: number;
  readonly anchor: readonly Uint8Array[];
  /** Null for a read. */
  readonly place: InLane | null;
  readonly isRepeated: boolean;
  readonly isAllowed: () => boolean;
  /** Exactly one of these two is called. */
  readonly onAnchor: (anchor: Uint8Array[]) => void;
  readonly done: (result: Result, isTimedOut: boolean) => void;
}

export class RelayWait {
  readonly #door: FrontDoor;
  readonly #client: ClientState;
  readonly #options: RelayWaitOptions;
  readonly #endMs: number;
  #isEnded = false;

  constructor(door: FrontDoor, client: ClientState, options: RelayWaitOptions) {
    this.#door = door;
    this.#client = client;
    this.#options = options;
    this.#endMs = door.clock.monotonicMs() + options.waitMs;
  }

  start(): void {
    const { request, place, isRepeated, isAllowed, done } = this.#options;
    const { feedWaits, clock } = this.#door;
    if (request.type === 'feed') {
      feedWaits.start(request, {
        client: this.#client,
        deadlineMs: this.#endMs,
        isEnding: () => this.#isEnded,
        done: ([result]) => done(this.#isEnded ? ENDED : isAllowed() ? result : RIGHTS_CHANGED, false),
      });
    } else if (!isPoint(request)) this.#route(request, (result) => done(result, false));
    else if (place === null || !isPointWrite(request)) this.#anchorAndBlock(request);
    else if (!isRepeated) this.#block(request);
    else {
      // An earlier attempt may have taken an element, and left nothing that would end a wait.
      this.#route(trialOf(request, place), (result) =>
        isEmptyAnswer(result) ? clock.later(() => this.#block(request)) : done(result, false),
      );
    }
  }

  end(): void {
    this.#isEnded = true;
    this.#door.blocked.release(this.#client, ENDED);
  }

  #anchorAndBlock(request: Point): void {
    const { anchor: given, onAnchor, done } = this.#options;
    const anchor = operationOf(request).anchor(request);
    const known = anchor === null || given.length === 0 ? null : anchorResultOf(given, request);
    if (anchor === null) this.#block(request);
    else if (known !== null) this.#block(anchor.bind(known));
    else if (given.length > 0) done(BAD_ANCHOR, false);
    else {
      this.#route(anchor.read, (result) =>
        result.type === 'list'
          ? onAnchor(itemsOf(result).flatMap((item) => bytesOf(item) ?? []))
          : done(result, false),
      );
    }
  }

  #block(request: Point): void {
    const { place, isRepeated, isAllowed, done } = this.#options;
    if (this.#hasGivenUp()) {
      done(ENDED, false);
      return;
    }
    const write = place !== null && isPointWrite(request) ? request : null;
    const waitMs = Math.max(1, this.#endMs - this.#door.clock.monotonicMs());
    this.#door.blocked.start(request, waitMs, {
      client: this.#client,
      hasGivenUp: this.#hasGivenUp,
      ...(place && write && { wrap: () => trialOf(write, place) }),
      refusal: () => (isAllowed() ? null : RIGHTS_CHANGED),
      done: (result) => {
        if (!isEmptyAnswer(result)) done(result, false);
        else if (place === null || write === null || !isRepeated) done(result, true);
        else this.#door.clock.later(() => this.#close(write, place, result));
      },
    });
  }

  #close(write: PointWrite, place: InLane, timedOut: Result): void {
    sometimes('a repeated pop closes its lane');
    this.#client.wait.onProgress(this.#door.clock.monotonicMs());
    this.#route({ type: 'lane-write', ...place, write }, (result) =>
      isEmptyAnswer(result) ? this.#options.done(timedOut, true) : this.#options.done(result, false),
    );
  }

  readonly #hasGivenUp = (): boolean =>
    this.#isEnded ||
    this.#client.wait.hasGivenUp ||
    this.#door.clock.monotonicMs() >= this.#options.deadlineMs;

  #route(request: Request, done: (result: Result) => void): void {
    const hasGivenUp = this.#hasGivenUp;
    const { wait } = this.#client;
    const requester: Requester = {
      get waitingSinceMs() {
        return wait.waitingSinceMs;
      },
      get hasGivenUp() {
        return hasGivenUp();
      },
      onProgress: (nowMs) => wait.onProgress(nowMs),
    };
    this.#client.route([request], ([result]) => done(result), requester);
  }
}

function trialOf(write: PointWrite, place: InLane): Request {
  return { type: 'lane-write', ...place, write, isTrial: true };
}
