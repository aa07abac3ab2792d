/** CRC-32 by tables, in plain JavaScript. `crc32.ts` has the faster ways. */

const POLYNOMIAL = 0xedb88320;
export const ROW = 256;

/** Row r holds the CRC of each byte value followed by r zero bytes. */
export const TABLE = ((): Int32Array => {
  const table = new Int32Array(8 * ROW);
  for (let byte = 0; byte < ROW; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    table[byte] = crc;
  }
  for (let at = ROW; at < 8 * ROW; at++) {
    const before = table[at - ROW];
    table[at] = (before >>> 8) ^ table[before & 0xff];
  }
  return table;
})();

/** As `crc32` of `bytes.subarray(start, end)`. */
export function crc32ByTable(bytes: Uint8Array, start: number, end: number, seed: number): number {
  const table = TABLE;
  let crc = ~seed;
  let at = start;
  for (const last = end - 4; at <= last; at += 4) {
    crc =
      table[3 * ROW + (bytes[at] ^ (crc & 0xff))] ^
      table[2 * ROW + (bytes[at + 1] ^ ((crc >>> 8) & 0xff))] ^
      table[ROW + (bytes[at + 2] ^ ((crc >>> 16) & 0xff))] ^
      table[bytes[at + 3] ^ (crc >>> 24)];
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ table[(crc ^ bytes[at]) & 0xff];
  return ~crc >>> 0;
}
