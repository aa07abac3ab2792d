/**
 * The seam for cryptography. Results are hexadecimal text.
 *
 * `random` is unpredictable. `stretch` is deliberately slow, and calls back later. `isSame` takes constant time for a given
 * length.
 */
export interface Secrets {
  random(bytes: number): string;
  sha256(bytes: Uint8Array): string;
  /** HMAC-SHA-256. */
  sign(key: string, text: string): string;
  /** scrypt, to 32 bytes. */
  stretch(secret: string, salt: string, done: (hash: string) => void): void;
  isSame(a: string, b: string): boolean;
}
