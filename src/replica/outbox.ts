/** Saves term and vote, and holds Raft's messages back until all earlier saves are durable. */

import { sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import type { Clock } from '../io/clock.ts';
import type { Term } from '../log/entry.ts';
import type { Envelope, Output } from '../raft/output.ts';
import type { Raft } from '../raft/raft.ts';
import type { ReplicaOptions } from './replica_options.ts';

export interface OutboxOptions extends Pick<ReplicaOptions, 'send' | 'onFailure'> {
  readonly raft: Pick<Raft, 'onHardStateDurable'>;
  readonly hardState: Pick<ReplicaOptions['hardState'], 'save'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Called after the held-back messages were sent. It must plan a turn, which flushes them. */
  readonly onReleased: () => void;
}

/** A save may hang while heartbeats keep arriving. Messages beyond this limit are dropped, which Raft tolerates. */
const HELD_BACK = size('held-back-messages', 1000, 16);

export class Outbox {
  readonly #options: OutboxOptions;
  /** Messages that wait for a save; null if no save is running. */
  #heldBack: Envelope[] | null = null;
  #savesInFlight = 0;
  #stopped = false;

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  /** A save of term and vote is still running. */
  get isHoldingBack(): boolean {
    return this.#heldBack !== null;
  }

  persistAndSend(output: Output): void {
    const { hardState, send } = this.#options;
    if (output.hardState !== null) {
      this.#heldBack ??= [];
      this.#savesInFlight++;
      const { term } = output.hardState;
      hardState.save(output.hardState, (error) => this.#onSaved(term, error));
    }
    if (this.#heldBack !== null) {
      if (this.#savesInFlight > 1) sometimes('messages wait for more than one save');
      for (const envelope of output.messages)
        if (this.#heldBack.length < HELD_BACK.value) this.#heldBack.push(envelope);
      return;
    }
    for (const { to, message } of output.messages) send(to, message);
  }

  stop(): void {
    this.#stopped = true;
  }

  #onSaved(term: Term, error: Error | null): void {
    if (this.#stopped) return;
    const { raft, clock, send, onReleased, onFailure } = this.#options;
    if (error !== null) {
      onFailure(error);
      return;
    }
    this.#savesInFlight--;
    raft.onHardStateDurable(term, clock.monotonicMs());
    if (this.#savesInFlight > 0 || this.#heldBack === null) return;
    const messages = this.#heldBack;
    this.#heldBack = null;
    for (const { to, message } of messages) send(to, message);
    onReleased();
  }
}
