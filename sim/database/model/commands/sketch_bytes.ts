/** The bytes of a HyperLogLog, as Redis' `hyperloglog.c` describes them. */
import { bytesOf, Matcher, textOf } from '../reply.ts';
import { REGISTERS, type Registers } from './sketches.ts';

const HEADER_BYTES = 16;
const DENSE_BYTES = (6 * REGISTERS) / 8;
const SPARSE_BYTES_MAX = 3000;

/** Its cached count is marked as stale. */
export function denseSketch(registers: Registers): string {
  const body = Buffer.alloc(DENSE_BYTES);
  for (const [index, rank] of registers) {
    const at = 3 * (index >> 2);
    body.writeUIntLE(body.readUIntLE(at, 3) | (rank << (6 * (index & 3))), at, 3);
  }
  return `${'HYLL'.padEnd(HEADER_BYTES - 1, '\0')}\x80${textOf(body)}`;
}

/** In either encoding. */
export function sketchWith(registers: Registers): Matcher {
  return new Matcher(
    () => `a HyperLogLog with the model's ${registers.size} registers`,
    (reply) => {
      const [text, body] = [`${reply}`, `${reply}`.slice(HEADER_BYTES)];
      if (text.startsWith('HYLL\0')) return body === denseSketch(registers).slice(HEADER_BYTES);
      return (
        text.startsWith('HYLL\x01') &&
        text.length <= SPARSE_BYTES_MAX &&
        isSparseFormOf(registers, bytesOf(body))
      );
    },
  );
}

function isSparseFormOf(registers: Registers, codes: Uint8Array): boolean {
  let [index, found] = [0, 0];
  for (let at = 0; at < codes.length; at++) {
    const code = codes[at];
    if (code < 0x80) index += 1 + (code < 0x40 ? code : 256 * (code - 0x40) + codes[++at]);
    else
      for (let left = code & 3; left >= 0; left--, found++)
        if (registers.get(index++) !== 1 + ((code >> 2) & 31)) return false;
  }
  return index === REGISTERS && found === registers.size;
}
