import { mapValues, type ValueRun } from '../../codec/value_run.ts';
import { ITEM_BYTES } from './request.ts';
import type { Result } from './result.ts';

/**
 * A `list` result of values that has no object for each until somebody asks for `items`. A session writes its reply straight from
 * the runs. A spread or a structured clone would lose the items, so only a session's reads are answered with it.
 */
export class ValueList {
  readonly type = 'list';
  readonly runs: ValueRun[] = [];
  count = 0;
  valueBytes = 0;
  #items: Result[] | null = null;

  /** The list must be complete. */
  get items(): readonly Result[] {
    this.#items ??= mapValues(this.runs, (value): Result => ({ type: 'value', value }));
    return this.#items;
  }

  /** What the items count towards `ANSWER_BYTES_MAX`. */
  get itemBytes(): number {
    return ITEM_BYTES * this.count + this.valueBytes;
  }

  add(run: ValueRun): void {
    this.runs.push(run);
    this.count += run.bounds.length / 2;
    this.valueBytes += run.valueBytes;
  }
}
