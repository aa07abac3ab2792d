/**
 * Replies as bytes. Both dialects use RESP2's forms, or RESP3's after `HELLO 3`; they differ in what `answer` chooses, not in how it is written.
 * Line breaks inside a simple or error text would break the framing: they become spaces.
 */

import { utf8 } from '../codec/bytes.ts';
import { joinInSlab, slabBytes } from '../codec/slab.ts';
import { itemsInResp2, OK, PONG, type Reply } from './reply.ts';

export type Protocol = 2 | 3;

const CRLF = utf8('\r\n');
const OK_BYTES = utf8('+OK\r\n');
const PONG_BYTES = utf8('+PONG\r\n');
const NONE_BYTES = utf8('$-1\r\n');
const NO_ARRAY_BYTES = utf8('*-1\r\n');
const NULL_BYTES = utf8('_\r\n');
const DOLLAR = 0x24;
const CR = 0x0d;
const LF = 0x0a;
const ZERO = 0x30;

/** The bytes may be shared between replies: nobody may change them. */
export function writeReply(reply: Reply, protocol: Protocol = 2): Uint8Array {
  switch (reply.type) {
    case 'simple':
      if (reply === OK) return OK_BYTES;
      if (reply === PONG) return PONG_BYTES;
      return utf8(`+${oneLine(reply.text)}\r\n`);
    case 'error':
      return utf8(`-${oneLine(reply.text)}\r\n`);
    case 'integer':
      return utf8(`:${reply.value}\r\n`);
    case 'boolean':
      return utf8(protocol === 2 ? `:${Number(reply.value)}\r\n` : `#${reply.value ? 't' : 'f'}\r\n`);
    case 'bulk':
      if (reply.value !== null) return writeBulk(reply.value);
      return protocol === 2 ? NONE_BYTES : NULL_BYTES;
    case 'no-array':
      return protocol === 2 ? NO_ARRAY_BYTES : NULL_BYTES;
    case 'double':
      return protocol === 2 ? writeBulk(utf8(String(reply.value))) : utf8(`,${reply.value}\r\n`);
    case 'verbatim': {
      const text = utf8(reply.text);
      return protocol === 2 ? writeBulk(text) : joinInSlab([utf8(`=${text.length + 4}\r\ntxt:`), text, CRLF]);
    }
    case 'array':
    case 'map':
    case 'flat-map':
    case 'set': {
      const { type } = reply;
      const items = protocol === 2 ? itemsInResp2(reply) : reply.items;
      let header = `*${items.length}`;
      if (protocol === 3 && type !== 'array')
        header = type === 'set' ? `~${items.length}` : `%${items.length / 2}`;
      return joinInSlab([utf8(header), CRLF, ...items.map((item) => writeReply(item, protocol))]);
    }
  }
}

/** One copy of the value: the most frequent large reply. */
function writeBulk(value: Uint8Array): Uint8Array {
  const { length } = value;
  let digits = 1;
  for (let rest = length; rest >= 10; rest = Math.floor(rest / 10)) digits++;
  const bytes = slabBytes(1 + digits + 2 + length + 2);
  bytes[0] = DOLLAR;
  let rest = length;
  for (let at = digits; at >= 1; at--) {
    bytes[at] = ZERO + (rest % 10);
    rest = Math.floor(rest / 10);
  }
  bytes[1 + digits] = CR;
  bytes[2 + digits] = LF;
  bytes.set(value, 3 + digits);
  bytes[3 + digits + length] = CR;
  bytes[4 + digits + length] = LF;
  return bytes;
}

function oneLine(text: string): string {
  return text.replace(/[\r\n]+/g, ' ');
}
