/**
 * The change stream's sink in the audited world. It is slow, fails, and at a restart loses some of what it has not confirmed. It drops
 * repeats by their ids, and rebuilds the keys from the rest (`rebuilt_keys.ts`).
 *
 * - Events with equal ids are equal, also after the stream has begun anew in an empty directory.
 * - The ids of a shard ascend, and the events of a transaction are contiguous there.
 */

import { Waits } from '../../../../../src/backup/waits.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import type { Sink } from '../../../../../src/changes/stream/change_stream.ts';
import type { DefinitionEvent, StreamEvent } from '../../../../../src/changes/stream/event.ts';
import { compareIds } from '../../../../../src/changes/stream/event_id.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import { textOf } from '../../../model/reply.ts';
import type { Life } from './outside_machine.ts';
import { RebuiltKeys, WrongEvent } from './rebuilt_keys.ts';

const SHOWN_CHARACTERS = 1500;

export class SinkFailure extends Error {}

export class EventLog {
  rebuilt = new RebuiltKeys();
  /** The last event of each shard, by its history and first slot. */
  readonly lastEvents = new Map<string, StreamEvent>();
  /** The last event of each index that exists, by its bucket and name. */
  readonly indexes = new Map<string, DefinitionEvent>();
  hasSnapshotEnd = false;
  /** The share of the sink's calls that fail. */
  failPermille = 0;
  readonly #fail: (what: string) => void;
  /** Without repeats, by id. */
  readonly #events = new Map<string, StreamEvent>();
  #confirmed = 0;
  /** Those of all events that it has ever got, by id. */
  readonly #contents = new Map<string, string>();
  /** By shard and transaction. */
  readonly #transactions = new Set<string>();

  constructor(fail: (what: string) => void) {
    this.#fail = fail;
  }

  /** The sink for a new run of the stream. */
  open({ clock, random }: Life): Sink {
    this.#keep(random.between(this.#confirmed, this.#events.size));
    const [waits, delayMsMax] = [new Waits(clock), random.pick([0, 2, 20])];
    const fails = (): boolean => random.chance(this.failPermille);
    function* call(effect: () => void): Steps<void> {
      yield* waits.pause(random.between(0, delayMsMax));
      if (fails()) throw new SinkFailure('the sink does not answer');
      effect();
    }
    return {
      write: (events) =>
        call(() => {
          for (const event of events) this.#take(event);
        }),
      confirm: () =>
        call(() => {
          this.#confirmed = this.#events.size;
        }),
    };
  }

  /** Empties the target, for a new snapshot. That may be of a later time, although a shard is at the same index. */
  clear(): void {
    for (const id of this.#contents.keys()) if (id.split(':').at(-3) === '0') this.#contents.delete(id);
    this.#confirmed = 0;
    this.#keep(0);
  }

  #keep(count: number): void {
    if (count === this.#events.size) return;
    const kept = [...this.#events.values()].slice(0, count);
    for (const known of [this.#events, this.lastEvents, this.#transactions, this.indexes]) known.clear();
    this.hasSnapshotEnd = false;
    this.rebuilt = new RebuiltKeys();
    for (const event of kept) this.#add(event);
  }

  #take(event: StreamEvent): void {
    const content = contentOf(event);
    const first = this.#contents.get(event.id) ?? content;
    this.#contents.set(event.id, content);
    if (content !== first) this.#failAt(event, `it was first ${first.slice(0, SHOWN_CHARACTERS)}`);
    if (this.#events.has(event.id)) sometimes('the change stream repeats an event');
    else this.#add(event);
  }

  #add(event: StreamEvent): void {
    const { id, position, transaction } = event;
    const shard = `${position.history} ${position.shard}`;
    const last = this.lastEvents.get(shard);
    if (last !== undefined && compareIds(last.id, id) >= 0) this.#failAt(event, `it follows ${last.id}`);
    if (last?.transaction !== transaction && this.#transactions.has(`${shard} ${transaction}`))
      this.#failAt(event, `${last?.id} has interrupted its transaction`);
    this.#transactions.add(`${shard} ${transaction}`);
    this.lastEvents.set(shard, event);
    this.#events.set(id, event);
    if (this.hasSnapshotEnd && event.op.startsWith('snapshot')) this.#failAt(event, 'the snapshot has ended');
    this.hasSnapshotEnd ||= event.op === 'snapshot-end';
    if (event.op === 'index' && event.commands.length > 0)
      this.indexes.set(`${event.bucket} ${event.name}`, event);
    else if (event.op === 'index' && !this.indexes.delete(`${event.bucket} ${event.name}`))
      this.#failAt(event, 'that index did not exist');
    try {
      if (event.key !== null) this.rebuilt.apply(event);
    } catch (error) {
      if (!(error instanceof WrongEvent)) throw error;
      this.#failAt(event, error.message);
    }
  }

  #failAt(event: StreamEvent, what: string): void {
    this.#fail(`gives a wrong event: ${what}\n${contentOf(event).slice(0, SHOWN_CHARACTERS)}`);
  }
}

function contentOf(event: StreamEvent): string {
  // A Buffer would give the replacer its `toJSON`.
  return JSON.stringify(event, function (this: Record<string, unknown>, name, value) {
    const own = this[name];
    return own instanceof Uint8Array ? textOf(own) : value;
  });
}
