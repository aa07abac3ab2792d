/**
 * One node's cache of script sources, by digest. As in Redis, a client that gets NOSCRIPT sends the source again.
 *
 * Redis never evicts what SCRIPT LOAD has brought, and many clients rely on that. Here the scripts of EVAL are evicted first,
 * down to a quarter of the cache. Within each kind the least recently used goes.
 */
import { byteTextOf } from '../codec/byte_text.ts';
import { equalBytes } from '../codec/bytes.ts';
import { digestOf } from './libraries/redis.ts';

export const SCRIPT_CACHE_BYTES = 32 * 1024 * 1024;
const OVERHEAD_BYTES = 256;
const DIGEST_BYTES = 40;
const EVALUATED_SHARE = 0.25;

/** The sources of one kind, least recently used first. */
class Sources {
  readonly byDigest = new Map<string, Uint8Array>();
  bytes = 0;
  #lastUsed: Uint8Array | null = null;

  add(digest: string, source: Uint8Array): void {
    this.#lastUsed = source;
    this.byDigest.set(digest, source);
    this.bytes += source.length + OVERHEAD_BYTES;
  }

  use(digest: string): Uint8Array | null {
    const source = this.byDigest.get(digest);
    if (source === undefined) return null;
    if (source === this.#lastUsed) return source;
    this.#lastUsed = source;
    this.byDigest.delete(digest);
    this.byDigest.set(digest, source);
    return source;
  }

  remove(digest: string): Uint8Array | null {
    const source = this.byDigest.get(digest);
    if (source === undefined) return null;
    this.byDigest.delete(digest);
    this.bytes -= source.length + OVERHEAD_BYTES;
    return source;
  }
}

export class ScriptCache {
  #loaded = new Sources();
  #evaluated = new Sources();
  readonly #bytesMax: number;
  /** The digest of the last EVAL. Comparing a source is much quicker than hashing it. */
  #lastAdded = '';

  constructor(bytesMax = SCRIPT_CACHE_BYTES) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#loaded.bytes + this.#evaluated.bytes;
  }

  get size(): number {
    return this.#loaded.byDigest.size + this.#evaluated.byDigest.size;
  }

  /** For EVAL. Returns the digest. */
  add(source: Uint8Array): string {
    const last = this.#evaluated.byDigest.get(this.#lastAdded) ?? this.#loaded.byDigest.get(this.#lastAdded);
    const digest = last !== undefined && equalBytes(last, source) ? this.#lastAdded : digestOf(source);
    this.#lastAdded = digest;
    if (this.#use(digest) !== null) return digest;
    this.#evaluated.add(digest, new Uint8Array(source));
    this.#evict();
    return digest;
  }

  /** For SCRIPT LOAD. Returns the digest. */
  load(source: Uint8Array): string {
    const digest = digestOf(source);
    if (this.#loaded.use(digest) !== null) return digest;
    this.#loaded.add(digest, this.#evaluated.remove(digest) ?? new Uint8Array(source));
    this.#evict();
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
    this.#loaded = new Sources();
    this.#evaluated = new Sources();
  }

  #use(digest: string): Uint8Array | null {
    return this.#loaded.use(digest) ?? this.#evaluated.use(digest);
  }

  #evict(): void {
    while (this.bytes > this.#bytesMax) {
      const sources =
        this.#evaluated.bytes > EVALUATED_SHARE * this.#bytesMax ? this.#evaluated : this.#loaded;
      const [oldest] = sources.byDigest.keys();
      sources.remove(oldest);
    }
  }
}
