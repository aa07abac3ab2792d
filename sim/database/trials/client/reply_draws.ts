/** Draws replies of every type, and encodes them. */
import type { ClientReply } from '../../../../src/client/reply_reader.ts';
import { fromUtf8, utf8 } from '../../../../src/codec/bytes.ts';
import type { SimRandom } from '../../../env/random.ts';

const TEXTS = ['', 'OK', 'ERR no such thing: \u00fc', '-1', '$5'];
const VALUES = ['', 'x', 'a\r\nb', '\r\n', '$3\r\nabc\r\n', 'y'.repeat(300)];
const INTEGERS = [0, 1, -1, 64, Number.MAX_SAFE_INTEGER, -Number.MAX_SAFE_INTEGER];
const BIG_INTEGERS = [2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n)];
const DEPTH_MAX = 3;

/** @param depth The number of enclosing arrays. */
export function drawReply(random: SimRandom, depth: number): ClientReply {
  const draws: readonly (() => ClientReply)[] = [
    () => ({ type: 'simple', text: random.pick(TEXTS) }),
    () => ({ type: 'error', text: random.pick(TEXTS) }),
    () => ({ type: 'integer', value: random.pick(INTEGERS) }),
    () => ({ type: 'big-integer', value: random.pick(BIG_INTEGERS) }),
    () => ({ type: 'bulk', value: random.chance(200) ? null : utf8(random.pick(VALUES)) }),
    () => ({ type: 'array', items: random.chance(200) ? null : drawReplies(random, depth + 1) }),
  ];
  return random.pick(depth < DEPTH_MAX ? draws : draws.slice(0, -1))();
}

function drawReplies(random: SimRandom, depth: number): ClientReply[] {
  return Array.from({ length: random.below(4) }, () => drawReply(random, depth));
}

export function writeReply(reply: ClientReply): string {
  switch (reply.type) {
    case 'simple':
      return `+${reply.text}\r\n`;
    case 'error':
      return `-${reply.text}\r\n`;
    case 'integer':
    case 'big-integer':
      return `:${reply.value}\r\n`;
    case 'bulk':
      return reply.value === null ? '$-1\r\n' : `$${reply.value.length}\r\n${fromUtf8(reply.value)}\r\n`;
    case 'array':
      return reply.items === null
        ? '*-1\r\n'
        : `*${reply.items.length}\r\n${reply.items.map(writeReply).join('')}`;
  }
}
