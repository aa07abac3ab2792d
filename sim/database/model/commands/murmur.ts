/** The hash functions of Redis' filters and sketches. */

/** MurmurHash64A. */
export function murmur64(text: string, seed: bigint): bigint {
  const multiply = (word: bigint): bigint => BigInt.asUintN(64, word * 0xc6a4a7935bd1e995n);
  const shift = (word: bigint): bigint => word ^ (word >> 47n);
  const bytes = Buffer.from(text + '\0'.repeat(7), 'latin1');
  let hash = seed ^ multiply(BigInt(text.length));
  for (let at = 0; at < text.length; at += 8) {
    const word = bytes.readBigUInt64LE(at);
    hash = multiply(hash ^ (at + 8 <= text.length ? multiply(shift(multiply(word))) : word));
  }
  return shift(multiply(shift(hash)));
}

/** The eight bytes that have this `murmur64`. Each of its steps can be undone. */
export function withMurmur64(hash: bigint, seed: bigint): string {
  const divide = (word: bigint): bigint => BigInt.asUintN(64, word * 0x5f7a0ea7e59b19bdn);
  const shift = (word: bigint): bigint => word ^ (word >> 47n);
  const mixed = divide(shift(divide(shift(hash)))) ^ seed ^ BigInt.asUintN(64, 8n * 0xc6a4a7935bd1e995n);
  const bytes = Buffer.alloc(8);
  bytes.writeBigUInt64LE(divide(shift(divide(mixed))));
  return bytes.toString('latin1');
}

/** MurmurHash2. */
export function murmur32(text: string, seed: number): number {
  const multiply = (word: number): number => Math.imul(word, 0x5bd1e995);
  const shift = (word: number, bits: number): number => word ^ (word >>> bits);
  const bytes = Buffer.from(text + '\0'.repeat(3), 'latin1');
  let hash = seed ^ text.length;
  for (let at = 0; at < text.length; at += 4) {
    const word = bytes.readInt32LE(at);
    hash =
      at + 4 <= text.length ? multiply(hash) ^ multiply(shift(multiply(word), 24)) : multiply(hash ^ word);
  }
  return shift(multiply(shift(hash, 13)), 15) >>> 0;
}

/** The item's cell in each row of a table, counted through all rows. */
export function cellsOf(item: string, { width, depth }: { width: number; depth: number }): number[] {
  return Array.from({ length: depth }, (_none, row) => row * width + (murmur32(item, row) % width));
}
