/**
 * A relayed command that waits: a blocking command, or a feed. The proxy may repeat it at another node while this one still waits.
 *
 * So each attempt of a pop is a **trial** in the call's lane: one that finds something fixes the lane's answer, and later ones
 * get that. A repeat does not wait: it closes the lane, and times out at once unless the lane has an element. Otherwise the
 * earlier attempt could take one, and nothing would wake the repeat. So the caller goes by its own clock, and makes a new call.
 */

import { sometimes } from '../../../base/rare.ts';
import type { Clock } from '../../../io/clock.ts';
import { isPoint, isPointWrite, operationOf } from '../../../kv/operations/operation.ts';
import { bytesOf, itemsOf } from '../../../kv/requests/division.ts';
import type { Point, PointWrite, Request } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { InLane } from '../../../kv/shard/lane_writes.ts';
import { isEmptyAnswer } from '../../../kv/transactions/readiness.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Requester } from '../../cluster/routing/router_job.ts';
import type { Waits } from '../../features/blocking/index.ts';
import { anchorResultOf } from './relay_input.ts';

const TIMED_OUT: Result = { type: 'nothing' };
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

export interface WaitParts {
  readonly clock: Clock;
  readonly waits: Waits;
}

export class RelayWait {
  readonly #parts: WaitParts;
  readonly #client: ClientState;
  readonly #options: RelayWaitOptions;
  readonly #endMs: number;
  #isEnded = false;

  constructor(parts: WaitParts, client: ClientState, options: RelayWaitOptions) {
    this.#parts = parts;
    this.#client = client;
    this.#options = options;
    this.#endMs = parts.clock.monotonicMs() + options.waitMs;
  }

  start(): void {
    const { request, place, isRepeated, isAllowed, done } = this.#options;
    const { waits } = this.#parts;
    if (request.type === 'feed') {
      waits.feedWaits.start(request, {
        client: this.#client,
        deadlineMs: this.#endMs,
        isEnding: () => this.#isEnded,
        done: ([result]) => done(this.#isEnded ? ENDED : isAllowed() ? result : RIGHTS_CHANGED, false),
      });
    } else if (!isPoint(request)) this.#route(request, (result) => done(result, false));
    else if (place === null || !isPointWrite(request)) this.#anchorAndBlock(request);
    else if (isRepeated) this.#close(request, place);
    else this.#block(request);
  }

  end(): void {
    this.#isEnded = true;
    this.#parts.waits.blocked.release(this.#client, ENDED);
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
    const { place, isAllowed, done } = this.#options;
    if (this.#hasGivenUp()) {
      done(ENDED, false);
      return;
    }
    const write = place !== null && isPointWrite(request) ? request : null;
    const waitMs = Math.max(1, this.#endMs - this.#parts.clock.monotonicMs());
    this.#parts.waits.blocked.start(request, waitMs, {
      client: this.#client,
      hasGivenUp: this.#hasGivenUp,
      ...(place && write && { wrap: () => ({ type: 'lane-write', ...place, write, isTrial: true }) }),
      refusal: () => (isAllowed() ? null : RIGHTS_CHANGED),
      done: (result) => done(result, isEmptyAnswer(result)),
    });
  }

  #close(write: PointWrite, place: InLane): void {
    const { done } = this.#options;
    sometimes('a repeated pop closes its lane');
    this.#route({ type: 'lane-write', ...place, write }, (result) =>
      isEmptyAnswer(result) ? done(TIMED_OUT, true) : done(result, false),
    );
  }

  readonly #hasGivenUp = (): boolean =>
    this.#isEnded ||
    this.#client.wait.hasGivenUp ||
    this.#parts.clock.monotonicMs() >= this.#options.deadlineMs;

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
