/**
 * The blocking commands of a driver's connection. Each waits as a proxy's does (`relay/relay_wait.ts`), so a pop that is
 * repeated at another node takes one element in all.
 */

import type { Request } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { InLane } from '../../../kv/shard/lane_writes.ts';
import type { Ask } from '../../../protocol/command.ts';
import { ClientState } from '../../clients/client_state.ts';
import type { Shards } from '../../cluster/shards.ts';
import type { Call } from '../calls/call.ts';
import { RelayWait, type WaitParts } from '../relay/relay_wait.ts';

const ENDED = errorResult('unavailable', 'the wait was ended');
/** "Now" would be later at each repeat, so entries could be skipped. */
const NO_ID = errorResult('invalid', "a driver cannot wait after '$': give the id of the last entry");

export interface Waiting {
  readonly command: Ask;
  readonly request: Request;
  /** Null for a read, or a write without `Once`. */
  readonly place: InLane | null;
}

export interface CallWaitParts extends WaitParts {
  readonly shards: Shards;
}

export class CallWaits {
  readonly #client: ClientState;
  readonly #parts: CallWaitParts;
  /** By the id of their call. */
  readonly #waits = new Map<number, RelayWait>();
  #isClosed = false;

  constructor(client: ClientState, parts: CallWaitParts) {
    this.#client = client;
    this.#parts = parts;
  }

  /** Calls `done` once, possibly before returning. */
  start(call: Call, { command, request, place }: Waiting, done: (result: Result) => void): void {
    const { clock, shards } = this.#parts;
    const owner = this.#client;
    const nowMs = clock.monotonicMs();
    if (this.#isClosed || nowMs >= call.deadlineMs) {
      done(ENDED);
      return;
    }
    // The node knows a waiter by its client, and a connection may have many waiters.
    const client = new ClientState(owner.id, owner.connection, owner.parser, shards, owner.connectedAtMs);
    client.wait.onProgress(nowMs);
    const finish = (result: Result): void => {
      this.#waits.delete(call.id);
      done(result);
    };
    const wait = new RelayWait(this.#parts, client, {
      request,
      // The answer must arrive before the caller gives up, or an element would be taken for nobody.
      waitMs: Math.min(command.waitMs, (call.deadlineMs - nowMs) / 2),
      deadlineMs: call.deadlineMs,
      anchor: [],
      place,
      isRepeated: call.once?.repeated === true,
      isAllowed: () => owner.rights?.check(command, call.meaning.used) === null,
      onAnchor: () => finish(NO_ID),
      done: finish,
    });
    this.#waits.set(call.id, wait);
    wait.start();
  }

  /** Ends the wait of this call, if it has one. */
  cancel(id: number): void {
    this.#waits.get(id)?.end();
  }

  /** Ends all waits, and refuses later ones. The driver repeats them elsewhere. */
  close(): void {
    this.#isClosed = true;
    for (const wait of [...this.#waits.values()]) wait.end();
  }
}
