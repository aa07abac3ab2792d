/** Formats keys and values for people. */
import { fromUtf8 } from '../codec/bytes.ts';
import { isUserKey, userKeyOf } from '../kv/records/key_space.ts';

/** Formats a store key as `bucket/key`, with JSON escapes. */
export function describeKey(name: Uint8Array): string {
  if (!isUserKey(name)) return `(internal ${name.toHex()})`;
  const { bucket, key } = userKeyOf(name);
  return `${escaped(bucket)}/${describeText(key)}`;
}

/**
 * Keeps printable UTF-8, and escapes control characters, backslashes and quotes as JSON does. Invalid UTF-8 becomes `\xNN`.
 */
export function describeText(bytes: Uint8Array): string {
  const text = fromUtf8(bytes);
  if (!text.includes('\ufffd')) return escaped(text);
  let shown = '';
  for (const byte of bytes) {
    if (byte === 0x5c || byte === 0x22) shown += `\\${String.fromCharCode(byte)}`;
    else if (byte >= 0x20 && byte < 0x7f) shown += String.fromCharCode(byte);
    else shown += `\\x${byte.toString(16).padStart(2, '0')}`;
  }
  return shown;
}

/** Applies JSON escapes, and also escapes other characters that a terminal might interpret. */
function escaped(text: string): string {
  return JSON.stringify(text)
    .slice(1, -1)
    .replace(/[\u007f-\u009f\u2028\u2029\u202a-\u202e\u2066-\u2069]/g, (character) => {
      return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
    });
}
