/** The table for CRC-32 by "slicing by eight" (Kounavis and Berry, 2005). */
const POLYNOMIAL = 0xedb88320;
const ROW = 256;

/** Row r holds the CRC of each byte value followed by r zero bytes. */
export const CRC32_TABLE = ((): Int32Array => {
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
