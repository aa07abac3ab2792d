/** Austin Appleby's MurmurHash2, with which Redis' count-min sketches and top-k lists place an item. The result is unsigned. */

const MULTIPLIER = 0x5bd1e995;

export function murmur32(bytes: Uint8Array, seed: number): number {
  const wordsEnd = bytes.length & ~3;
  let hash = seed ^ bytes.length;
  for (let at = 0; at < wordsEnd; at += 4) {
    const word = bytes[at] | (bytes[at + 1] << 8) | (bytes[at + 2] << 16) | (bytes[at + 3] << 24);
    const mixed = Math.imul(word, MULTIPLIER);
    hash = Math.imul(hash, MULTIPLIER) ^ Math.imul(mixed ^ (mixed >>> 24), MULTIPLIER);
  }
  for (let at = wordsEnd; at < bytes.length; at++) hash ^= bytes[at] << (8 * (at - wordsEnd));
  if (wordsEnd < bytes.length) hash = Math.imul(hash, MULTIPLIER);
  hash = Math.imul(hash ^ (hash >>> 13), MULTIPLIER);
  return (hash ^ (hash >>> 15)) >>> 0;
}
