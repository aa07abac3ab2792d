/** Redis relies on parts of a dumped stream that the product's reader skips: counts, the first id, and the lengths by which it walks backwards. */

import { firstIdOf, SEQUENCES, type Stream } from '../../../sim/database/model/commands/stream_content.ts';
import { backLengthOf, littleEndian, longLengthOf } from '../../../sim/database/model/rdb/packing.ts';

export function isSoundDump(payload: string, stream: Stream): boolean {
  const bytes = Buffer.from(payload, 'latin1');
  let at = 1;
  const length = (): number => {
    const width = [1, 2, 5][bytes[at] >> 6];
    at += width;
    return bytes.readUIntBE(at - width, width) % 2 ** (8 * width - 2);
  };
  const string = (): Buffer => {
    const count = length();
    at += count;
    return bytes.subarray(at - count, at);
  };
  const nodes = Array.from({ length: length() }, () => [string(), string()]);
  const ids = [stream.lastId, firstIdOf(stream)].flatMap((id) => [id / SEQUENCES, id % SEQUENCES]);
  return (
    nodes.reduce((sum, [, node]) => sum + countEntries(node), 0) === stream.entries.size &&
    payload.startsWith([stream.entries.size, ...ids].map(longLengthOf).join(''), at)
  );
}

/** NaN if the node is damaged. */
function countEntries(node: Buffer): number {
  const items: number[] = [];
  for (let at = 6; node[at] !== 0xff;) {
    const [length, value] = itemAt(node, at);
    const back = backLengthOf(length);
    at += length + back.length;
    if (node.toString('latin1', at - back.length, at) !== back) return Number.NaN;
    items.push(value);
  }
  let [last, entries] = [items.length - 1, 0];
  for (; items[last] > 0; entries++) last -= items[last] + 1;
  const isSound =
    last === items[2] + 3 &&
    entries === items[0] &&
    node.toString('latin1', 4, 6) === littleEndian(items.length, 2);
  return isSound ? entries : Number.NaN;
}

/** The value is right only for a count. */
function itemAt(node: Buffer, at: number): [length: number, value: number] {
  const first = node[at];
  if (first < 0x80) return [1, first];
  if (first < 0xc0) return [1 + (first & 0x3f), Number.NaN];
  if (first < 0xe0) return [2, node.readUInt16BE(at) & 0x1fff];
  if (first < 0xf0) return [2 + (node.readUInt16BE(at) & 0xfff), Number.NaN];
  if (first === 0xf0) return [5 + node.readUInt32LE(at + 1), Number.NaN];
  return [[3, 4, 5, 9][first - 0xf1], node.readUInt16LE(at + 1)];
}
