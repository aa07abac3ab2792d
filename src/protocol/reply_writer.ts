/**
 * Writes replies as RESP2, or as RESP3 after `HELLO 3`. Both dialects use these forms; they differ only in the replies that
 * `answer` chooses. Line breaks in a simple string or an error would break the framing, so they become spaces.
 */

import { copyRange, utf8 } from '../codec/bytes.ts';
import { joinInSlab, slabBytes, slabCopy } from '../codec/slab.ts';
import { mapValues, type ValueRun } from '../codec/value_run.ts';
import type { ListShape } from '../kv/requests/result.ts';
import { formatDouble, formatSampleValue } from './double_text.ts';
import { BulkArray, bulkReply, inResp3, itemsInResp2, OK, PONG, QUEUED, type Reply } from './reply.ts';

export type Protocol = 2 | 3;

const NO_BYTES = new Uint8Array(0);
export const CRLF = utf8('\r\n');
const OK_BYTES = utf8('+OK\r\n');
const PONG_BYTES = utf8('+PONG\r\n');
const QUEUED_BYTES = utf8('+QUEUED\r\n');
const NONE_BYTES = utf8('$-1\r\n');
const NO_ARRAY_BYTES = utf8('*-1\r\n');
const NULL_BYTES = utf8('_\r\n');
const SMALL_INTEGERS = Array.from({ length: 256 }, (_none, value) => utf8(`:${value}\r\n`));
const DOLLAR = 0x24;
const STAR = 0x2a;
const COLON = 0x3a;
const CR = 0x0d;
const LF = 0x0a;
const ZERO = 0x30;
/** A run of fewer bytes and values than this is rewritten in `scratch`. */
const SHORT_RUN_MAX = 2048;
/** Room for a short run, and after it for its bulk strings. Making a `DataView` for each run would cost more than the copy. */
const scratch = new Uint8Array(12 * SHORT_RUN_MAX);
const scratchWords = new DataView(scratch.buffer);

/** The bytes may be shared between replies, so the caller must not change them. */
export function writeReply(reply: Reply, protocol: Protocol = 2): Uint8Array {
  switch (reply.type) {
    case 'simple':
      if (reply === OK) return OK_BYTES;
      if (reply === QUEUED) return QUEUED_BYTES;
      if (reply === PONG) return PONG_BYTES;
      return utf8(`+${oneLine(reply.text)}\r\n`);
    case 'error':
      return utf8(`-${oneLine(reply.text)}\r\n`);
    case 'integer':
      return writeInteger(reply.value);
    case 'boolean':
      return utf8(protocol === 2 ? `:${Number(reply.value)}\r\n` : `#${reply.value ? 't' : 'f'}\r\n`);
    case 'bulk':
      if (reply.value !== null) return writeBulk(reply.value);
      return protocol === 2 ? NONE_BYTES : NULL_BYTES;
    case 'by-protocol':
      return writeReply(reply[protocol], protocol);
    case 'no-array':
      return protocol === 2 ? NO_ARRAY_BYTES : NULL_BYTES;
    case 'double': {
      if (protocol === 2 && reply.isSample === true) return utf8(`+${formatSampleValue(reply.value)}\r\n`);
      const text = formatDouble(reply.value);
      return protocol === 2 ? writeBulk(utf8(text)) : utf8(`,${text}\r\n`);
    }
    case 'big-number':
      return protocol === 2 ? writeBulk(utf8(reply.text)) : utf8(`(${oneLine(reply.text)}\r\n`);
    case 'verbatim': {
      const text = typeof reply.text === 'string' ? utf8(reply.text) : reply.text;
      return protocol === 2
        ? writeBulk(text)
        : joinInSlab([utf8(`=${text.length + 4}\r\n${reply.format ?? 'txt'}:`), text, CRLF]);
    }
    case 'list-head': {
      const { form, length } = reply;
      if (form === 'bytes') return utf8(`$${length}\r\n`);
      if (protocol === 2) return utf8(`*${length}\r\n`);
      return listHeader(form, form === 'pairs' ? length / 2 : length);
    }
    case 'pushes':
      return joinInSlab(
        reply.pushes.map((items) => writeItems(pushHeader(items.length, protocol), items, protocol)),
      );
    case 'array':
    case 'map':
    case 'flat-map':
    case 'pairs':
    case 'pair-map':
    case 'set': {
      if (reply instanceof BulkArray) return writeBulkArray(reply);
      const { type, items } = protocol === 2 ? { type: 'array', items: itemsInResp2(reply) } : inResp3(reply);
      return writeItems(listHeader(type, items.length), items, protocol);
    }
  }
}

function writeInteger(value: number | bigint): Uint8Array {
  if (typeof value !== 'number' || (value & 0x7fffffff) !== value) return utf8(`:${value}\r\n`);
  return value < SMALL_INTEGERS.length ? SMALL_INTEGERS[value] : writeLine(COLON, value);
}

function writeLine(marker: number, number: number): Uint8Array {
  const bytes = slabBytes(lineBytes(number));
  putLine(bytes, 0, marker, number);
  return bytes;
}

function listHeader(type: string, length: number): Uint8Array {
  if (type === 'map') return utf8(`%${length / 2}\r\n`);
  return type === 'set' ? utf8(`~${length}\r\n`) : writeLine(STAR, length);
}

/** Some of the items after a `list-head`. */
export function writeListItems(
  form: Exclude<ListShape['form'], 'bytes'>,
  items: readonly Reply[],
  protocol: Protocol,
): Uint8Array {
  return writeItems(NO_BYTES, protocol === 2 ? items : inResp3({ type: form, items }).items, protocol);
}

/** A push without its last item, a bulk string that the caller writes after it. */
export function writePushHead(words: readonly Uint8Array[], protocol: Protocol): Uint8Array {
  return writeItems(pushHeader(words.length + 1, protocol), words.map(bulkReply), protocol);
}

function pushHeader(length: number, protocol: Protocol): Uint8Array {
  return utf8(`${protocol === 2 ? '*' : '>'}${length}\r\n`);
}

/** Writes bulk strings in place: KEYS may return a million, and a view for each would take half a second. */
function writeItems(header: Uint8Array, items: readonly Reply[], protocol: Protocol): Uint8Array {
  const others: Uint8Array[] = [];
  let length = header.length;
  for (const item of items) {
    if (item.type === 'bulk' && item.value !== null) length += bulkBytes(item.value.length);
    else length += others[others.push(writeReply(item, protocol)) - 1].length;
  }
  const bytes = slabBytes(length);
  let at = copyRange(bytes, 0, header, 0, header.length);
  let next = 0;
  for (const item of items) {
    if (item.type === 'bulk' && item.value !== null) at = putBulk(bytes, at, item.value);
    else at = copyRange(bytes, at, others[next], 0, others[next++].length);
  }
  return bytes;
}

function writeBulkArray({ runs }: BulkArray): Uint8Array {
  const parts: Uint8Array[] = [NO_BYTES];
  let count = 0;
  for (const run of runs) {
    count += run.bounds.length / 2;
    if (Math.max(run.bytes.length, run.bounds.length) < SHORT_RUN_MAX) parts.push(writeShortRun(run));
    else
      for (const bulk of mapValues([run], (value) => [writeLine(DOLLAR, value.length), value, CRLF]))
        parts.push(...bulk);
  }
  parts[0] = writeLine(STAR, count);
  return joinInSlab(parts);
}

/** Copies four bytes at a time. The next write covers what the last word of a value has copied too much. */
function writeShortRun({ bytes, bounds }: ValueRun): Uint8Array {
  const words = scratchWords;
  scratch.set(bytes);
  let at = SHORT_RUN_MAX;
  for (let n = 0; n < bounds.length; n += 2) {
    const start = bounds[n];
    const length = bounds[n + 1] - start;
    at = putLine(scratch, at, DOLLAR, length);
    for (let done = 0; done < length; done += 4)
      words.setInt32(at + done, words.getInt32(start + done, true), true);
    at = putLineEnd(scratch, at + length);
  }
  return slabCopy(scratch.subarray(SHORT_RUN_MAX, at));
}

/** Copies the value only once, since this is the most frequent large reply. */
function writeBulk(value: Uint8Array): Uint8Array {
  const bytes = slabBytes(bulkBytes(value.length));
  putBulk(bytes, 0, value);
  return bytes;
}

function bulkBytes(length: number): number {
  return lineBytes(length) + length + 2;
}

function lineBytes(number: number): number {
  return 1 + digitsOf(number) + 2;
}

/** Returns the offset after the bulk string. */
function putBulk(bytes: Uint8Array, start: number, value: Uint8Array): number {
  const at = putLine(bytes, start, DOLLAR, value.length);
  return putLineEnd(bytes, copyRange(bytes, at, value, 0, value.length));
}

/** Writes a line such as `$12`, and returns the offset after it. */
function putLine(bytes: Uint8Array, start: number, marker: number, number: number): number {
  const digitsEnd = start + 1 + digitsOf(number);
  bytes[start] = marker;
  for (let at = digitsEnd - 1, rest = number; at > start; at--, rest = (rest / 10) | 0)
    bytes[at] = ZERO + (rest % 10);
  return putLineEnd(bytes, digitsEnd);
}

function putLineEnd(bytes: Uint8Array, at: number): number {
  bytes[at] = CR;
  bytes[at + 1] = LF;
  return at + 2;
}

function digitsOf(length: number): number {
  if (length < 100) return length < 10 ? 1 : 2;
  let digits = 1;
  for (let rest = length; rest >= 10; rest = (rest / 10) | 0) digits++;
  return digits;
}

function oneLine(text: string): string {
  return text.replace(/[\r\n]+/g, ' ');
}
