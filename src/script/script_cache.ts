/** One node's LRU cache of script sources, by digest. As in Redis, a client that gets NOSCRIPT sends the source again. */
import { byteTextOf } from '../codec/byte_text.ts';
import { digestOf } from './libraries/redis.ts';

export const SCRIPT_CACHE_BYTES = 32 * 1024 * 1024;
const OVERHEAD_BYTES = 256;
const DIGEST_BYTES = 40;

export class ScriptCache {
  /** Least recently used first. */
  readonly #sources = new Map<string, Uint8Array>();
  #bytes = 0;
  #lastUsed: Uint8Array | null = null;

  readonly #bytesMax: number;

  constructor(bytesMax = SCRIPT_CACHE_BYTES) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get size(): number {
    return this.#sources.size;
  }

  /** Returns the digest. */
  add(source: Uint8Array): string {
    const digest = digestOf(source);
    if (this.#use(digest) !== null) return digest;
    this.#lastUsed = new Uint8Array(source);
    this.#sources.set(digest, this.#lastUsed);
    this.#bytes += source.length + OVERHEAD_BYTES;
    for (const [oldest, { length }] of this.#sources) {
      if (this.#bytes <= this.#bytesMax) break;
      this.#sources.delete(oldest);
      this.#bytes -= length + OVERHEAD_BYTES;
    }
    return digest;
  }

  /** Like `add`, but returns the cache's copy of the source, which is the same object each time. */
  keep(source: Uint8Array): Uint8Array {
    return this.#use(this.add(source)) ?? source;
  }

  find(digest: Uint8Array): Uint8Array | null {
    if (digest.length !== DIGEST_BYTES) return null;
    const text = byteTextOf(digest);
    return this.#use(text) ?? this.#use(text.toLowerCase());
  }

  clear(): void {
    this.#sources.clear();
    this.#bytes = 0;
  }

  #use(digest: string): Uint8Array | null {
    const source = this.#sources.get(digest);
    if (source === undefined) return null;
    if (source === this.#lastUsed) return source;
    this.#lastUsed = source;
    this.#sources.delete(digest);
    this.#sources.set(digest, source);
    return source;
  }
}
