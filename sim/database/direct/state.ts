/** A state of the model. Each entry and each write makes a new one, and links the one before to it. */
import { Draft, nameOf, type Records, type Stored } from '../model/database.ts';

type Indexes = Readonly<Pick<Draft, 'isIndexed' | 'findsStrings'>>;

export class State {
  readonly records: Records;
  /** The latest time that an entry has carried. */
  readonly nowMs: number;
  /** The index of the last entry. */
  readonly revision: number;
  readonly indexes: Indexes;
  /** Null for the latest. */
  next: State | null = null;

  constructor(records: Records, nowMs: number, revision: number, indexes: Indexes) {
    this.indexes = indexes;
    this.records = records;
    this.nowMs = nowMs;
    this.revision = revision;
  }

  /** @param chosen See `Moment`. */
  draft(nowMs = this.nowMs, expiredThroughMs = nowMs, chosen: readonly string[] = []): Draft {
    const draft = new Draft(this.records, {
      nowMs: () => nowMs,
      expiredThroughMs: () => expiredThroughMs,
      revision: () => this.revision,
      chosen,
    });
    draft.isIndexed = this.indexes.isIndexed;
    draft.findsStrings = this.indexes.findsStrings;
    return draft;
  }

  /** Whether the key has been written, deleted or lost a field between this state and the latest, or expires by that time. */
  hasChanged(database: number, key: string, untilMs: number): boolean {
    const name = nameOf(database, key);
    const first = this.draft();
    for (let state: State | null = this; state !== null; state = state.next) {
      const draft = state.draft(state.next === null ? Math.max(untilMs, state.nowMs) : state.nowMs);
      if (draft.written(name) !== first.written(name)) return true;
      if (fieldsIn(draft.find(name)) !== fieldsIn(first.find(name))) return true;
    }
    return false;
  }
}

function fieldsIn(stored: Stored | undefined): number {
  return stored?.type === 'hash' ? stored.content.size : 0;
}
