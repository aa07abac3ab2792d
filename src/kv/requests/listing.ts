import type { ListShape, Result } from './result.ts';

/** Where a command puts its items while it is read in pieces (`long_answer.ts`). It must add all items of a member between two yields. */
export class Listing {
  readonly items: Result[] = [];
  bytes = 0;
  /** The number of all items, if the command knows it beforehand. */
  length: number | null = null;
  form: ListShape['form'] = 'array';

  take(): Result[] {
    this.bytes = 0;
    return this.items.splice(0);
  }
}
