/** The definitions of the search and vector indexes that were dropped, and which of their records have been made again since. */

import type { CommandRecord } from '../../kv/changes/change_record.ts';
import type { KeyValueStore } from '../../kv/records/key_value_store.ts';
import type { MachineState } from '../../kv/records/live_keys.ts';
import type { Work } from '../../kv/work.ts';
import {
  ALL_INDEXES,
  changedIndexes,
  type IndexDefinition,
  type IndexQuery,
  indexesOf,
  readIndexes,
} from '../stream/definitions.ts';
import type { Scope } from './scope.ts';

export interface LostIndex extends IndexDefinition {
  /** See `Candidates`. */
  readonly candidate: number;
  /** The texts of the commands whose effect it has had again at some time. */
  readonly remade: Set<string>;
  /** `dropped`: for a second time. */
  state: 'lost' | 'present' | 'dropped';
}

type CandidateOf = (index: IndexDefinition) => number;

export class LostIndexes {
  readonly #scope: Scope;
  readonly #query: IndexQuery;
  readonly #all = new Map<string, LostIndex>();

  constructor(scope: Scope, onWarning: (message: string) => void) {
    this.#scope = scope;
    this.#query = { prefixes: scope.prefixes, onWarning };
  }

  get all(): readonly LostIndex[] {
    return [...this.#all.values()];
  }

  /** @param candidateOf Null after the window. */
  *onChanged(record: CommandRecord, state: MachineState, candidateOf: CandidateOf | null): Work<void> {
    // An index of the same name is in the way, whichever keys it covers.
    const { before, after } = this.#all.size === 0 ? NONE : yield* changedIndexes(record, state, ALL_INDEXES);
    for (const [id, index] of this.#all) {
      const commands = after.get(id)?.commands;
      if (commands === undefined && before.has(id)) index.state = 'dropped';
      if (commands === undefined || index.state === 'dropped') continue;
      index.state = 'present';
      for (const text of commands.keys()) if (index.commands.has(text)) index.remade.add(text);
    }
    if (candidateOf === null) return;
    const covering = yield* changedIndexes(record, state, this.#query);
    for (const [id, index] of covering.before) if (!covering.after.has(id)) this.#add(id, index, candidateOf);
  }

  /** Counts all indexes of the group as lost. */
  *addAll(store: KeyValueStore, state: MachineState, candidateOf: CandidateOf): Work<void> {
    for (const [id, index] of yield* readIndexes(store, state, indexesOf(state), this.#query))
      this.#add(id, index, candidateOf);
  }

  #add(id: string, index: IndexDefinition, candidateOf: CandidateOf): void {
    if (this.#all.has(id) || !this.#scope.hasBucket(index.bucket)) return;
    this.#all.set(id, { ...index, candidate: candidateOf(index), remade: new Set(), state: 'lost' });
  }
}

const NONE = { before: new Map<string, IndexDefinition>(), after: new Map<string, IndexDefinition>() };
