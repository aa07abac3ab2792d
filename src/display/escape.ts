/** Makes untrusted text safe to print: control characters and invisible ones become escapes that the prompt reads back. */
import { strictUtf8, utf8 } from '../codec/bytes.ts';

const NAMED: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

export function hexOf(byte: number): string {
  return byte.toString(16).padStart(2, '0');
}

export function escapeCharacter(character: string): string {
  return NAMED[character] ?? Array.from(utf8(character), (byte) => `\\x${hexOf(byte)}`).join('');
}

export function escapeText(text: string): string {
  return text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, escapeCharacter);
}

/** One character for each byte, so that string functions work on any bytes. */
export function toLatin1(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}

export function fromLatin1(text: string): Uint8Array {
  return Buffer.from(text, 'latin1');
}

/** Also escapes the bytes that are not UTF-8. */
export function escapeBytes(bytes: Uint8Array): string {
  const decode = (run: string): string =>
    strictUtf8(fromLatin1(run)) ?? run.replace(/./g, (byte) => `\\x${hexOf(byte.charCodeAt(0))}`);
  return escapeText(strictUtf8(bytes) ?? toLatin1(bytes).replace(/[\x80-\xff][\x80-\xbf]{0,3}/g, decode));
}

/** The inverse of `splitLine` for one word. */
export function quote(bytes: Uint8Array): string {
  return `"${escapeBytes(fromLatin1(toLatin1(bytes).replace(/["\\]/g, '\\$&')))}"`;
}
