/** Several byte strings in one buffer. A typed array for each would cost ten times as much as copying it. */
export interface ValueRun {
  readonly bytes: Uint8Array;
  /** The start and the end of each value in `bytes`. */
  readonly bounds: readonly number[];
  /** The length of all values together. */
  readonly valueBytes: number;
}

export function runOfOne(value: Uint8Array): ValueRun {
  return { bytes: value, bounds: [0, value.length], valueBytes: value.length };
}

/** Wraps a view of each value. */
export function mapValues<Item>(runs: readonly ValueRun[], wrap: (value: Uint8Array) => Item): Item[] {
  const items: Item[] = [];
  for (const { bytes, bounds } of runs)
    for (let at = 0; at < bounds.length; at += 2)
      items.push(wrap(bytes.subarray(bounds[at], bounds[at + 1])));
  return items;
}
