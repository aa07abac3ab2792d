/**
 * Decodes a node's marker files, each a single frame of numbers. `identity-N` holds the identity of member N. `odd` marks
 * this node as diverged, and lists the nodes that agree with each other. See `docs/formats.md`.
 */
import { FRAME_HEADER_BYTES, FrameError, FrameReader } from '../../codec/frame.ts';
import { VarintReader } from '../../codec/varint.ts';

export const BROKEN_IDENTITY = 'the identity of a member is not intact';
export const BROKEN_DIVERGED_MARK =
  'the mark of the odd one out is not intact: it counts, but not whom it names';

/** Decodes the file `identity-N`. Returns null if it is damaged or belongs to another member. */
export function decodeIdentityFile(bytes: Uint8Array, member: number): number | null {
  const [found, identity, ...more] = numbersIn(bytes) ?? [];
  return found === member && identity !== undefined && more.length === 0 ? identity : null;
}

/** Decodes the file `odd`: the nodes whose states agree. Returns null if it is damaged. */
export function decodeAgreeingNodes(bytes: Uint8Array): readonly number[] | null {
  const [count, ...nodes] = numbersIn(bytes) ?? [];
  return count === nodes.length ? nodes : null;
}

/** Decodes a file that consists of one frame of varints. */
function numbersIn(bytes: Uint8Array): number[] | null {
  const body = bodyIn(bytes);
  if (body === null) return null;
  const reader = new VarintReader(body);
  const numbers: number[] = [];
  while (reader.offset < body.length) {
    const number = reader.read();
    if (number < 0) return null;
    numbers.push(number);
  }
  return numbers;
}

function bodyIn(bytes: Uint8Array): Uint8Array | null {
  const frames = new FrameReader(bytes.length);
  frames.push(bytes);
  try {
    const body = frames.next();
    return body !== null && FRAME_HEADER_BYTES + body.length === bytes.length ? body : null;
  } catch (error) {
    if (error instanceof FrameError) return null;
    throw error;
  }
}
