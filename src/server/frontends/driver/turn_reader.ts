/**
 * An `AwaitChange` with a ticket. It takes or renews the ticket's place in the lock's queue, and ends when nobody is ahead
 * and the lock is free. It also ends after a short time: the driver then asks again, which shows that it is alive.
 */

import { countOf } from '../../../kv/requests/division.ts';
import { plainPut } from '../../../kv/requests/plain_put.ts';
import type { Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { invalid } from '../../../protocol/arguments.ts';
import { ask } from '../../../protocol/command.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import type { Body } from '../calls/errors.ts';
import type { Meaning } from './meaning.ts';
import type { Ending, Reader, Step } from './streams.ts';
import type { Translator } from './translator.ts';
import { isTicket, lapsedPlaces, placeOf, WaiterQueue } from './waiter_queue.ts';

export const BAD_TICKET = invalid(
  'a ticket is the value of a failed put, and a put with one needs if_exists: false',
);
/** The wait ends at its first read after this long. It reads at least once a second. */
const ASK_AGAIN_MS = 1500;
/** A waiter looks for lapsed places at most this often, and less often the longer it rests. */
const CHECK_MS = 500;
/**
 * A waiter rests for a time per waiter ahead of it, since no turn is shorter. Every renewed place wakes all waiters, so a long
 * queue would otherwise fill a core. That time is a share of how long the queue has stood still. With a larger share, a
 * waiter that oversleeps its turn would make the next one oversleep for longer.
 */
const REST_MS_EACH = { min: 10, max: 80, share: 0.1 };
const REST_MS_MAX = 1000;
const YOUR_TURN: Body = { case: 'result', value: {} };
const READ: Step = { send: null, next: 'read' };

export interface TurnHost {
  readonly translator: Translator;
  /** The time that the cluster's nodes agree on, whatever their own clocks say. */
  clusterMs(): number;
  /** The ticket's waiter has renewed its place or acquired the lock. */
  onFollowUp(ticket: Uint8Array): void;
  /** @param leave Removes the place. */
  onAnswered(ticket: Uint8Array, leave: Request): void;
  onGivenUp(leave: Request): void;
}

export class TurnReader implements Reader {
  readonly key: Uint8Array;
  readonly #request: wire.AwaitChange;
  readonly #host: TurnHost;
  readonly #place: Uint8Array;
  /** The request that is in flight or comes next. */
  #step: 'join' | 'count' | 'list' | 'remove' | 'get' = 'join';
  /** The result of the latest request. */
  #result: Result = { type: 'ok' };
  /** Null until the place is taken. */
  #leave: Request | null = null;
  #ahead = 0;
  #movedAtMs = 0;
  #restMs = 0;
  #lapsed: Uint8Array[] = [];
  #answerAtMs = 0;
  #checkAtMs = 0;

  constructor(request: wire.AwaitChange, host: TurnHost) {
    this.key = request.key;
    this.#request = request;
    this.#host = host;
    this.#place = placeOf(request.ticket, host.clusterMs());
  }

  /** Taking a place needs the right to write the lock's key, and the other steps the right to read it. */
  read(): Meaning {
    const { bucket: name, key, ticket } = this.#request;
    const isJoining = this.#step === 'join';
    const plain = this.#host.translator.read(
      { verb: isJoining ? 'SET' : 'GET', bucket: name, keys: [key] },
      undefined,
      (bucket) => {
        if (!isTicket(ticket)) return BAD_TICKET;
        return ask(isJoining ? plainPut(bucket, key, ticket) : { type: 'get-revision', bucket, key });
      },
      () => YOUR_TURN,
    );
    const { command } = plain;
    if (command.verb !== 'ask' || !('bucket' in command.request)) return plain;
    const queue = new WaiterQueue({ bucket: command.request.bucket, key });
    // The node calls this for a cancelled call too, which `take` never sees.
    const respond = (result: Result): Body => {
      this.#result = result;
      if (isJoining) {
        this.#leave = queue.leave(this.#place);
        this.#host.onFollowUp(ticket);
      }
      return YOUR_TURN;
    };
    return { ...plain, respond, substitute: this.#requestTo(queue) };
  }

  take(_body: Body, nowMs: number): Step {
    switch (this.#step) {
      case 'join':
        this.#answerAtMs = nowMs + ASK_AGAIN_MS;
        return this.#go('count');
      case 'count': {
        const ahead = countOf(this.#result);
        if (ahead !== this.#ahead) this.#movedAtMs = nowMs;
        const { min, max, share } = REST_MS_EACH;
        const eachMs = Math.min(Math.max(share * (nowMs - this.#movedAtMs), min), max);
        this.#restMs = Math.min(ahead * eachMs, REST_MS_MAX);
        this.#ahead = ahead;
        if (ahead === 0) return this.#go('get');
        return nowMs >= this.#checkAtMs ? this.#go('list') : this.#sleep(nowMs);
      }
      case 'list':
        this.#lapsed = lapsedPlaces(this.#result, this.#host.clusterMs());
        if (this.#lapsed.length > 0) return this.#go('remove');
        this.#checkAtMs = nowMs + CHECK_MS + 2 * this.#restMs;
        return this.#sleep(nowMs);
      case 'remove':
        return nowMs < this.#answerAtMs ? this.#go('count') : this.#sleep(nowMs);
      case 'get':
        return this.#result.type === 'list' ? this.#sleep(nowMs) : { send: YOUR_TURN, next: 'end' };
    }
  }

  /** After an error the place stays, since the driver asks another node. */
  onEnd(ending: Ending): void {
    if (this.#leave === null) return;
    if (ending === 'answered') this.#host.onAnswered(this.#request.ticket, this.#leave);
    else if (ending === 'cancelled') this.#host.onGivenUp(this.#leave);
  }

  /** Undefined stands for the plain read of the lock. */
  #requestTo(queue: WaiterQueue): Request | undefined {
    const { ticket } = this.#request;
    switch (this.#step) {
      case 'join':
        return queue.join(this.#place);
      case 'count':
        return queue.countAhead(ticket);
      case 'list':
        return queue.listAhead(ticket);
      case 'remove':
        return queue.remove(this.#lapsed);
      case 'get':
        return undefined;
    }
  }

  #go(step: 'count' | 'list' | 'remove' | 'get'): Step {
    this.#step = step;
    return READ;
  }

  #sleep(nowMs: number): Step {
    const { revision } = this.#request;
    if (nowMs >= this.#answerAtMs)
      return { send: { case: 'result', value: { ok: true, revision } }, next: 'end' };
    this.#step = 'count';
    return { send: null, next: 'sleep', restMs: this.#restMs };
  }
}
