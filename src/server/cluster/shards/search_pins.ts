/**
 * The states that this node's replica of a shard keeps for searches of all shards (`instant_scans.ts`). `search-pin` pins the
 * current state if it belongs to the search's instant, and each `search-pinned` then reads it, without waiting for a leader or a lock.
 *
 * A pin counts as an open answer. So the coordinator closes it as one, and it ends by itself if it is forgotten or takes too much memory.
 */

import { CorruptionError, DiskError } from '../../../base/errors.ts';
import { operationOf, type ScanContext, type ScanSources } from '../../../kv/operations/operation.ts';
import type { BatchDone } from '../../../kv/operations/request_batch.ts';
import { defectResult } from '../../../kv/requests/defect.ts';
import type { Read, RequestOf, StaleLevel } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { type OnPin, PinnedStore } from '../../../kv/shard/pinned_store.ts';
import { isUnchangedIn, isUnlockedIn } from '../../../kv/shard/scan_check.ts';
import type { OpenAnswers } from '../../../replica/open_answers.ts';
import type { HostedGroup } from '../groups/hosted_group.ts';

export const PIN_LOST = errorResult('unavailable', 'the replica that the search began on cannot finish it');
const TOO_MANY = errorResult('overloaded', 'overloaded: too many searches and long answers are open already');
/** The pin was made after a read barrier, so its reads need none. */
const ANY_AGE: StaleLevel = {
  consistency: 'stale',
  maxAgeMs: Number.POSITIVE_INFINITY,
  minRevision: 0,
  answer: 'plain',
};

/** Nobody fetches pieces of a pin. */
const OWNER = { refusal: () => PIN_LOST };

interface Pin extends ScanContext {
  readonly sources: ScanSources;
}

export class SearchPins {
  readonly #hosted: HostedGroup;
  readonly #answers: OpenAnswers;
  readonly #pins = new Map<number, Pin>();

  constructor(hosted: HostedGroup, answers: OpenAnswers) {
    this.#hosted = hosted;
    this.#answers = answers;
  }

  /** Answers a list: the end of the shard's slots, its applied index, and if it has pinned that state, the pin's node and id. */
  pin(request: RequestOf<'search-pin'>, done: BatchDone): void {
    const { replica, store } = this.#hosted;
    replica.execute([request], (outcome) => {
      if (outcome.results[0]?.type !== 'ok') return done(outcome);
      let result: Result;
      try {
        result = this.#pinNow(request);
      } catch (error) {
        if (error instanceof CorruptionError) store.noteDamage(error);
        else if (!(error instanceof DiskError))
          return done({ results: [defectResult(error, 'read')], refusal: null });
        return done({ results: [], refusal: errorResult('corruption', error.message) });
      }
      done({ results: [result], refusal: null });
    });
  }

  /** A refusal becomes the result, since no other replica has the pin, and waiting does not change its state. */
  read({ id, read }: RequestOf<'search-pinned'>, done: BatchDone): void {
    const pinned = this.#pins.get(id);
    if (pinned === undefined || !pinned.sources.isIntact()) {
      done({ results: [PIN_LOST], refusal: null });
      return;
    }
    this.#answers.touch(id);
    // The read may wait for its turn, and the pin be closed meanwhile.
    const held = pinned.store.pin?.();
    const onPin: Read & OnPin = { ...read, readLevel: ANY_AGE, pinned };
    this.#hosted.replica.execute([onPin], ({ results, refusal }) => {
      held?.release();
      done({ results: results.length > 0 ? results : [refusal ?? PIN_LOST], refusal: null });
    });
  }

  /** Call it when the replica has stopped. */
  closeAll(): void {
    for (const id of this.#pins.keys()) this.#answers.close(id);
  }

  #pinNow({ read, since, lock }: RequestOf<'search-pin'>): Result {
    const { stateMachine } = this.#hosted;
    const { shard, appliedIndex, journal } = stateMachine;
    const counts = [shard?.end ?? 0, appliedIndex];
    const reading = stateMachine.reading();
    const { state } = reading.keys;
    const store = new PinnedStore(reading.view, appliedIndex);
    const view = store.pin();
    let sources: ScanSources | undefined;
    let id: number | undefined;
    const close = (): void => {
      if (id !== undefined) this.#pins.delete(id);
      sources?.release();
      view.release();
    };
    try {
      sources = operationOf(read).sources?.(reading, read);
      const ranges = sources?.ranges ?? [];
      const isOfInstant =
        lock === undefined
          ? !journal.mayHaveRedefined(since) &&
            (sources?.needsNoInstant
              ? isUnlockedIn(state, ranges)
              : isUnchangedIn(store, state, journal, ranges, since))
          : shard?.intents.has(lock) === true;
      if (isOfInstant && sources !== undefined) {
        const source = this.#answers.add(
          { reading: { view }, close, nextPiece: () => () => PIN_LOST },
          OWNER,
        );
        if (source === null) return TOO_MANY;
        id = source.id;
        this.#pins.set(id, { store, state, sources });
        counts.push(source.node, id);
      }
      return { type: 'list', items: counts.map((count) => ({ type: 'count', count })) };
    } finally {
      if (id === undefined) close();
    }
  }
}
