/** Stands in for `node:crypto` in the page. The simulator brings its own random numbers, keys and password hashing. */
import { hmac } from '@noble/hashes/hmac.js';
import { sha1 } from '@noble/hashes/legacy.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex } from '@noble/hashes/utils.js';
import { equalBytes, utf8 } from '../../../src/codec/bytes.ts';

export {
  unavailable as createECDH,
  unavailable as randomBytes,
  unavailable as scrypt,
} from './unavailable.ts';

type Data = string | Uint8Array;

interface Hasher {
  update(data: Data): { digest(encoding: 'hex'): string };
}

const HASHES = { sha1, sha256 };

export const timingSafeEqual = equalBytes;

export function createHash(name: keyof typeof HASHES): Hasher {
  return { update: (data) => ({ digest: () => bytesToHex(HASHES[name](bytesOf(data))) }) };
}

export function createHmac(name: keyof typeof HASHES, key: Data): Hasher {
  return {
    update: (data) => ({ digest: () => bytesToHex(hmac(HASHES[name], bytesOf(key), bytesOf(data))) }),
  };
}

function bytesOf(data: Data): Uint8Array {
  return typeof data === 'string' ? utf8(data) : data;
}
