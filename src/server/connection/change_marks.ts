/** Tells in constant memory whether a key may have changed since some moment. Keys that share a hash count as one. */
import { crc32 } from '../../codec/crc32.ts';

const CELLS = 16_384;

export class ChangeMarks {
  /** For each hash, the number of its latest change. Null until the first `mark`, so tracking without scripts pays nothing. */
  #latest: Float64Array | null = null;
  #changes = 0;

  /** The present moment. */
  mark(): number {
    this.#latest ??= new Float64Array(CELLS);
    return this.#changes;
  }

  onChange(key: Uint8Array): void {
    if (this.#latest !== null) this.#latest[cellOf(key)] = ++this.#changes;
  }

  mayHaveChanged(key: Uint8Array, mark: number): boolean {
    return (this.#latest?.[cellOf(key)] ?? 0) > mark;
  }
}

function cellOf(key: Uint8Array): number {
  return crc32(key) & (CELLS - 1);
}
