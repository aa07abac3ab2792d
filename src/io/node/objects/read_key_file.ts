/**
 * Reads a key of 32 random bytes, written as hex, as base64 or raw. Keys are not stretched, so a passphrase is refused: anybody
 * who can read the bucket could try guesses at full speed.
 */
import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { EnvelopeError, toError } from '../../../base/errors.ts';

const KEY_BYTES = 32;
const FILE_BYTES_MAX = 4096;
const ADVICE =
  'An existing backup needs the file that it was written with. For a new one, `openssl rand -hex 32` prints a key';

/** @throws EnvelopeError `USAGE`, which never quotes the file's content. */
export async function readKeyFile(path: string): Promise<Uint8Array> {
  const file = await buffer(createReadStream(path, { end: FILE_BYTES_MAX })).catch((error: unknown) => {
    // People paste the key in place of its file's name, and messages end up in logs.
    if (fromText(path) !== null) {
      throw new EnvelopeError('USAGE', 'give the name of a file that holds the key, not the key itself');
    }
    throw new EnvelopeError('USAGE', `cannot read the key file ${path}: ${toError(error).message}`);
  });
  const key = fromText(file.toString('latin1')) ?? fromRaw(file);
  if (key === null) {
    const found = file.length === 0 ? 'is empty' : 'holds no key';
    const forms = '64 hex digits, 44 characters of base64, or 32 random bytes';
    throw new EnvelopeError('USAGE', `the key file ${path} ${found}: a key is ${forms}. ${ADVICE}`);
  }
  if (!looksRandom(key)) throw new EnvelopeError('USAGE', `the key in ${path} is not random. ${ADVICE}`);
  return key;
}

/** The digits are ASCII, so they are the same bytes in UTF-8 and UTF-16. */
function fromText(text: string): Buffer | null {
  const digits = text.replace(/[^!-~]/g, '');
  if (/^[\da-f]{64}$/i.test(digits)) return Buffer.from(digits, 'hex');
  return /^[\w+/-]{43}=$/.test(digits) ? Buffer.from(digits, 'base64') : null;
}

function fromRaw(file: Buffer): Buffer | null {
  const hasKeyLength = file.length >= KEY_BYTES && /^(\r?\n)?$/.test(file.toString('latin1', KEY_BYTES));
  return hasKeyLength ? file.subarray(0, KEY_BYTES) : null;
}

/** Catches text and repeated patterns. Fewer than one random key in a billion fails. */
function looksRandom(key: Buffer): boolean {
  const isText = isUtf8(key) && !/[^\P{Cc}\s]/u.test(key.toString());
  const zeros = key.filter((byte) => byte === 0).length;
  return !isText && zeros < 10 && new Set(key).size > 16;
}
