/**
 * Estimates the size of a key range from the table indexes alone, like LevelDB's `GetApproximateSizes`. Only whole blocks
 * count, so a range inside one block may count as zero. Memtables and damaged tables do not count. Deleted and superseded
 * records count until they are compacted.
 */
import type { Version } from './version.ts';

/** Table bytes of the keys `[low, end)`. A null bound is open. */
export function approximateBytes(
  { allRuns }: Version,
  low: Uint8Array | null,
  end: Uint8Array | null,
): number {
  let bytes = 0;
  for (const run of allRuns) {
    for (const { readerOrNull } of run.overlapping(low, end)) {
      if (readerOrNull === null) continue;
      const from = low === null ? 0 : readerOrNull.offsetFor(low);
      const to = end === null ? readerOrNull.dataBytes : readerOrNull.offsetFor(end);
      bytes += Math.max(0, to - from);
    }
  }
  return bytes;
}

/** Samples at most `count` keys in `[low, end)`, spread evenly over the blocks. Reads only indexes, so keys may be dead. */
export function sampleKeys({ runs }: Version, low: Uint8Array, end: Uint8Array, count: number): Uint8Array[] {
  const spans = runs
    .flatMap((run) => run.overlapping(low, end))
    .flatMap(({ readerOrNull: reader }) =>
      reader === null ? [] : [{ reader, first: reader.blockFor(low), after: reader.blockFor(end) }],
    );
  const stride = Math.ceil(spans.reduce((sum, { first, after }) => sum + after - first, 0) / count);
  const keys: Uint8Array[] = [];
  let skip = 0;
  for (const { reader, first, after } of spans) {
    let block = first + skip;
    for (; block < after; block += stride) keys.push(reader.keysOf(block).to);
    skip = block - after;
  }
  return keys;
}
