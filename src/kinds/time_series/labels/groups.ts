/**
 * GROUPBY. It reduces each series as it comes, and keeps none. The last digits of a sum depend on the order of its terms, so the
 * series must come in the order of their keys, however they are divided among shards.
 */

import { assert } from '../../../base/assert.ts';
import { compareBytes } from '../../../codec/bytes.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Work } from '../../../kv/work.ts';
import { listResult } from '../../collection/answer_list.ts';
import type { Samples } from '../series/samples.ts';
import { Answer, KEY_BYTES } from './answer.ts';
import { BytesMap } from './bytes_map.ts';
import { mergeRuns } from './merge_runs.ts';
import { EMPTY, foundResult, type Query } from './query.ts';
import { Reduction } from './reduction.ts';

/** The memory of a group besides its rows, its value and its keys. */
const GROUP_BYTES = 500;
/** EMPTY makes rows of nothing, and no limit of an answer stops those that are reduced. So many take about a minute. */
const ROWS_WITH_EMPTY_MAX = 100_000_000;

interface Group {
  readonly value: Uint8Array;
  readonly sources: Uint8Array[];
  readonly rows: Reduction;
}

export class Groups {
  readonly #query: Query;
  readonly #holder: Holder;
  readonly #byValue = new BytesMap<Group>();
  readonly #all: Group[] = [];
  #rows = 0;

  constructor(query: Query, holder: Holder) {
    this.#query = query;
    this.#holder = holder;
  }

  /**
   * @param value That of the series' label which GROUPBY names.
   * @param takeCost The cost of making the batches since its last call.
   * @throws Refused
   */
  *add(
    key: Uint8Array,
    value: Uint8Array,
    batches: Iterable<Samples>,
    takeCost = (): number => 0,
  ): Work<void> {
    const group = this.#byValue.get(value) ?? this.#open(value.slice());
    // A view may keep a whole frame.
    group.sources.push(key.slice());
    this.#holder.hold(KEY_BYTES + key.length);
    for (const rows of batches) {
      this.#rows += rows.times.length;
      if (this.#rows > ROWS_WITH_EMPTY_MAX && this.#query.range?.showsEmpty === true)
        throw new Refused(
          `TSDB: with EMPTY, GROUPBY reduces up to ${ROWS_WITH_EMPTY_MAX} buckets (max empty buckets): use longer ones, or COUNT`,
        );
      yield takeCost() + group.rows.add(rows);
    }
  }

  /** A list of `Found`, in the order of the values. @throws Refused */
  *finish(): Work<Result> {
    const ordered = yield* mergeRuns(
      this.#all.map((group) => [group]),
      (one, other) => compareBytes(one.value, other.value),
    );
    const answer = new Answer(this.#query, this.#holder);
    for (const { value, sources, rows } of ordered) {
      const packed = yield* answer.pack(rows.take());
      answer.add(foundResult({ key: value, labels: EMPTY, rows: packed, sources }));
      yield 1 + sources.length / 16;
    }
    return listResult(answer.items);
  }

  #open(value: Uint8Array): Group {
    const { reducer, range } = this.#query;
    assert(reducer !== null && range !== null, 'only a range with a reducer has groups');
    this.#holder.hold(GROUP_BYTES + 2 * value.length);
    const group = { value, sources: [], rows: new Reduction(reducer, range, this.#holder) };
    this.#all.push(group);
    return this.#byValue.add(value, group);
  }
}
