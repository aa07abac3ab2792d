/** A quick checksum for digests. Replicas compare it, so it changes only together with the types of their messages. */

/** The step is reversible, so two different checksums stay different. */
export function mixChecksum(checksum: number, value: number): number {
  const mixed = Math.imul(checksum ^ value, 0x9e3779b1);
  return mixed ^ (mixed >>> 15);
}

export function mixBytes(checksum: number, bytes: Uint8Array): number {
  const { length } = bytes;
  let sum = mixChecksum(checksum, length);
  let at = 0;
  for (; at + 4 <= length; at += 4)
    sum = mixChecksum(sum, bytes[at] | (bytes[at + 1] << 8) | (bytes[at + 2] << 16) | (bytes[at + 3] << 24));
  for (; at < length; at++) sum = mixChecksum(sum, bytes[at]);
  return sum;
}
