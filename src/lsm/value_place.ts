/** The location of a value. Lookups fill it in, so that callers create a view or a copy only if they need one. */
import { touches } from '../base/rare.ts';

export class ValuePlace {
  bytes: Uint8Array = new Uint8Array(0);
  start = 0;
  end = 0;

  set(bytes: Uint8Array, start: number, end: number): void {
    touches(end - start);
    this.bytes = bytes;
    this.start = start;
    this.end = end;
  }

  get view(): Uint8Array {
    return this.bytes.subarray(this.start, this.end);
  }
}
