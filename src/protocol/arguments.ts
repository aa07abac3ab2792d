/** Checks of command arguments, and their error messages. */

import { fromUtf8 } from '../codec/bytes.ts';
import { BUCKET_BYTES_MAX } from '../kv/requests/request.ts';
import type { ClientCommand, ProtocolLimits } from './command.ts';
import { errorReply, failureReply, type Reply } from './reply.ts';

const UNKNOWN_BYTES_SHOWN = 64;
/** The most words in one command, including the verb. Each word costs an object, however short it is. */
export const WORDS_MAX = 128 * 1024;
const TO_UPPER = 0xdf;
const FIRST_LETTER = 0x41;
const MINUS = 0x2d;
const ZERO = 0x30;
const QUESTION_MARK = 0x3f;

export function replyToInvalid({ code, message }: Invalid): Reply {
  return code === undefined ? errorReply(message) : failureReply(code, message);
}

export function invalid(message: string): Invalid {
  return { verb: 'invalid', message, fatal: false };
}

export function fatal(message: string): Invalid {
  return { verb: 'invalid', message, fatal: true };
}

/** Refuses a WATCH. The next EXEC then fails too, since a pipelining client would otherwise run its transaction unwatched. */
export function unwatched(message: string): Invalid {
  return { verb: 'invalid', message, fatal: false, unwatched: true };
}

export type Invalid = Extract<ClientCommand, { verb: 'invalid' }>;

export function wrongCount(verb: string): Invalid {
  return invalid(`wrong number of arguments for '${verb}'`);
}

/** The same error in Redis' wording, for RESP clients. */
export function inRedisWords(refusal: Invalid): Invalid {
  const message = refusal.message.replace(
    /^(wrong number of arguments for )('.*')$/,
    (_all, start: string, verb: string) => `${start}${verb.toLowerCase().replace(' ', '|')} command`,
  );
  return { ...refusal, message };
}

export const NOT_AN_INTEGER = invalid('value is not an integer or out of range');

export function syntaxError(verb: string, word: Uint8Array | undefined): Invalid {
  return invalid(
    word === undefined
      ? `syntax error in '${verb}': something is missing at its end`
      : `syntax error in '${verb}' at '${printable(word)}'`,
  );
}

export function keyTooLong(bytes: number, limits: ProtocolLimits): Invalid {
  return invalid(`key is ${bytes} bytes, the limit is ${limits.keyBytes} (max key bytes)`);
}

export function valueTooLong(bytes: number, limits: Pick<ProtocolLimits, 'valueBytes'>): Invalid {
  return invalid(`value is ${bytes} bytes, the limit is ${limits.valueBytes} (max value bytes)`);
}

export function checkKeys(keys: readonly Uint8Array[], limits: ProtocolLimits): Invalid | null {
  for (let at = 0; at < keys.length; at++)
    if (keys[at].length > limits.keyBytes) return keyTooLong(keys[at].length, limits);
  return null;
}

export function parseName(kind: 'bucket' | 'index', name: Uint8Array): string | Invalid {
  const text = fromUtf8(name);
  const isValid =
    name.length >= 1 &&
    name.length <= BUCKET_BYTES_MAX &&
    !name.some((byte) => byte <= 0x20 || byte === 0x7f) &&
    !text.includes('\ufffd');
  if (isValid) return text;
  return invalid(
    `invalid ${kind} name: 1 to ${BUCKET_BYTES_MAX} bytes of UTF-8 without spaces and control characters`,
  );
}

export function tooManyWords(words: string): Invalid {
  return invalid(`the command has ${words} words, the limit is ${WORDS_MAX} (max command words)`);
}

export function checkValue(value: Uint8Array, limits: ProtocolLimits): Invalid | null {
  return value.length > limits.valueBytes ? valueTooLong(value.length, limits) : null;
}

/** Whether the bytes are the word, in any case. */
export function isWord(bytes: Uint8Array, word: string): boolean {
  if (bytes.length !== word.length) return false;
  for (let i = 0; i < bytes.length; i++) {
    const wanted = word.charCodeAt(i);
    // Only letters have a case.
    if ((wanted < FIRST_LETTER ? bytes[i] : bytes[i] & TO_UPPER) !== wanted) return false;
  }
  return true;
}

/** The first bytes as text, with `?` for each byte that is not printable ASCII. */
export function printable(bytes: Uint8Array): string {
  const codes = new Array<number>(Math.min(bytes.length, UNKNOWN_BYTES_SHOWN));
  for (let at = 0; at < codes.length; at++)
    codes[at] = bytes[at] >= 0x20 && bytes[at] < 0x7f ? bytes[at] : QUESTION_MARK;
  return String.fromCharCode.apply(null, codes);
}

/** A whole number between the bounds, both included; null when it is not one. */
export function integerIn(bytes: Uint8Array, min: number, max: number): number | null {
  if (bytes.length === 0 || bytes.length > 17) return null;
  const first = bytes.length > 1 && bytes[0] === MINUS ? 1 : 0;
  let value = 0;
  for (let at = first; at < bytes.length; at++) {
    const digit = bytes[at] - ZERO;
    if (digit < 0 || digit > 9) return null;
    value = 10 * value + digit;
  }
  if (first === 1) value = -value;
  return Number.isSafeInteger(value) && value >= min && value <= max ? value : null;
}

export function isInvalid(value: object): value is Invalid {
  return (value as Partial<Invalid>).verb === 'invalid';
}

export function badRevision(argument: Uint8Array): Invalid {
  return invalid(`revision '${printable(argument)}' is not a whole number from 0 on`);
}

export function badTime(verb: string, argument: Uint8Array): Invalid {
  return invalid(`invalid expire time '${printable(argument)}' in '${verb}'`);
}
