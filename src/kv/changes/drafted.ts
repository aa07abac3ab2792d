/**
 * The keys on a draft, for commands that take effect together or not at all. What is recorded of them takes the way of their
 * writes: it waits here until the draft is committed. So nobody hears of a write that is rolled back, and no command runs twice.
 */

import { Draft } from '../drafts/draft.ts';
import type { Cells, KeyValueStore } from '../records/key_value_store.ts';
import { LiveKeys, type MachineState } from '../records/live_keys.ts';
import { recordCost } from '../slices.ts';
import { DONE, type Work } from '../work.ts';
import type { CommandRecord } from './change_record.ts';
import { sendsEvents } from './event_flags.ts';
import { Recorder, recorderOf, type ValueReading } from './recorder.ts';
import { Stage } from './stage.ts';

/**
 * - `part`: they are parts of the command that is running.
 * - `commands`: each has a record of its own.
 * - `sure commands`: likewise, but none can fail, so their records are read at once. They may be too many to keep.
 */
export type Grouping = 'part' | 'commands' | 'sure commands';

const NO_NAMES = (): void => {};

/** The cells for commands on that draft. @param events Gets their keyspace events, if any are sent. */
export function withEvents(draft: Draft, state: MachineState, events: Uint8Array[]): Cells {
  if (!sendsEvents(state)) return draft;
  return new Recorder(draft, { machine: null, onKey: NO_NAMES, onEvent: (event) => events.push(event) });
}

export function* sendEvents(events: readonly Uint8Array[], to: Recorder | null): Work<void> {
  for (const event of events) {
    to?.readers.onEvent?.(event);
    yield recordCost(0, event.length) / 4;
  }
}

export class Drafted {
  readonly keys: LiveKeys;
  readonly draft: Draft;
  readonly #outer: Recorder | null;
  readonly #events: Uint8Array[] = [];
  /** Null unless the commands have records with values. */
  #records: CommandRecord[] | null = null;

  constructor(keys: LiveKeys, grouping: Grouping) {
    const outer = recorderOf(keys);
    const values = grouping === 'part' ? null : (outer?.values ?? null);
    this.draft = new Draft(keys.cells);
    this.#outer = outer;
    let cells: Cells = this.draft;
    if (values !== null) cells = this.#withValues(grouping === 'commands' ? null : values.reader);
    else if (outer?.readers.onEvent) cells = withEvents(this.draft, keys.state, this.#events);
    this.keys = new LiveKeys(cells, keys.state);
    this.keys.revision = keys.revision;
  }

  /** Whether a record may have been read already. */
  get isRead(): boolean {
    return this.#records === null && recorderOf(this.keys)?.values != null;
  }

  /** Whether `commitAtOnce` of the draft may take the place of `commit`. */
  get isShort(): boolean {
    return this.draft.isShort && this.#events.length === 0;
  }

  *commit(): Work<void> {
    const outer = this.#outer;
    if (outer?.values && recorderOf(this.keys) !== null) {
      yield* outer.dropRecord();
      if (this.#records !== null) yield* readInTurn(this.#records, outer.values);
    }
    yield* this.draft.commit();
    if (this.#events.length > 0) yield* sendEvents(this.#events, outer);
  }

  #withValues(reader: ValueReading['reader'] | null): Cells {
    const stage = new Stage(this.draft, null);
    const recorder = new Recorder(stage, { machine: null, onKey: NO_NAMES, onEvent: null });
    const records: CommandRecord[] = [];
    const keep = (record: CommandRecord): Work<void> => {
      records.push(record);
      return DONE;
    };
    if (reader === null) this.#records = records;
    recorder.values = { stage, reader: reader ?? { onCommand: keep } };
    return recorder;
  }
}

/** Each record's `after` is a draft with only that command's writes. They are laid over the state before the first, one by one. */
function* readInTurn(records: readonly CommandRecord[], { stage, reader }: ValueReading): Work<void> {
  const before = Draft.fork(stage.before);
  for (const record of records) {
    const writes = record.after === record.before ? null : (record.after as Draft);
    const after: KeyValueStore = writes?.layOver(before) ?? before;
    yield* reader.onCommand({ ...record, before, after });
    if (writes !== null) yield* writes.commitSoon();
    yield 2;
  }
}
