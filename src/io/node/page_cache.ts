/**
 * A fixed-size page cache for files read with O_DIRECT. Such reads need page-aligned memory, which `WebAssembly.Memory`
 * provides and `Buffer` does not.
 *
 * Eviction uses the clock algorithm (Corbató, 1968). A page counts as used only from its second access, so scans do not
 * evict hot pages.
 *
 * Reads return views of the frames. A view must stay valid for the rest of the turn, so its frame is pinned until then. Once
 * half the frames are pinned, reads return copies.
 */
import { readInto } from './descriptor.ts';
import { setImmediate } from './timers.ts';

/** The size of a cached page: usually four table blocks, so that one read also fetches a few neighbouring blocks. */
export const FRAME_BYTES: number = 16 * 1024;
/** The smallest cache, in pages. A compaction of several tables needs this many. */
const FRAMES_MIN = 16;
/** Longer reads bypass the cache. They are table sections, which the table reader keeps itself. */
const CACHED_BYTES_MAX = 4 * FRAME_BYTES;
/** The buffer for reads that bypass the cache. */
const SCRATCH_BYTES = 256 * 1024;
const WASM_PAGE_BYTES = 64 * 1024;
/** More pages than any file has, so that a file id and a page number can be combined into one cache key. */
const FRAMES_OF_FILE_MAX = 2 ** 24;
const FREE = -1;

/** Node's type declarations lack `WebAssembly`. */
const { WebAssembly: wasm } = globalThis as unknown as {
  readonly WebAssembly: {
    readonly Memory: new (size: {
      readonly initial: number;
      readonly maximum: number;
    }) => { readonly buffer: ArrayBuffer };
  };
};

/** An open file. Its id is unique, even if the descriptor or path is reused. */
export interface DirectSource {
  readonly id: number;
  readonly path: string;
  /** Opened with O_DIRECT. */
  readonly fd: number;
  readonly size: number;
}

export interface PageCacheStatistics {
  readonly budgetBytes: number;
  /** `hits` counts the page accesses served from the cache, and `misses` those that read the disk. */
  readonly hits: number;
  readonly misses: number;
  /** Bytes read from the disk, including reads that bypass the cache. */
  readonly readBytes: number;
  /** Files that could not be opened with O_DIRECT, and use the system's cache instead. */
  readonly fallbacks: number;
}

export class PageCache {
  readonly #frames: number;
  readonly #memory: Uint8Array;
  readonly #scratchAt: number;
  /** Maps each cached page to its frame. */
  readonly #byKey = new Map<number, number>();
  readonly #keys: Float64Array;
  readonly #wasUsed: Uint8Array;
  /** The last turn of the event loop in which each frame was pinned. */
  readonly #turns: Float64Array;
  #turn = 1;
  /** Frames pinned in this turn. The first pin schedules `#endTurn`. */
  #handedOut = 0;
  #hand = 0;
  #files = 0;
  #hits = 0;
  #misses = 0;
  #readBytes = 0;
  #fallbacks = 0;

  /** @param budgetBytes Allocated at once, plus 256 KiB. At least 256 KiB and at most 3 GiB. */
  constructor(budgetBytes: number) {
    this.#frames = Math.max(FRAMES_MIN, Math.floor(budgetBytes / FRAME_BYTES));
    this.#scratchAt = this.#frames * FRAME_BYTES;
    const pages = Math.ceil((this.#scratchAt + SCRATCH_BYTES) / WASM_PAGE_BYTES);
    this.#memory = new Uint8Array(new wasm.Memory({ initial: pages, maximum: pages }).buffer);
    this.#keys = new Float64Array(this.#frames).fill(FREE);
    this.#wasUsed = new Uint8Array(this.#frames);
    this.#turns = new Float64Array(this.#frames);
  }

  statistics(): PageCacheStatistics {
    return {
      budgetBytes: this.#scratchAt,
      hits: this.#hits,
      misses: this.#misses,
      readBytes: this.#readBytes,
      fallbacks: this.#fallbacks,
    };
  }

  nextId(): number {
    return this.#files++;
  }

  noteFallback(): void {
    this.#fallbacks++;
  }

  /**
   * The bytes `[offset, offset + length)` of the file, which lie within it: a view that is valid until control returns to
   * the event loop.
   * @throws DiskError
   */
  view(source: DirectSource, offset: number, length: number): Uint8Array {
    if (length === 0) return new Uint8Array(0);
    if (length > CACHED_BYTES_MAX) return this.#readUncached(source, offset, length);
    const first = Math.floor(offset / FRAME_BYTES);
    const within = offset - first * FRAME_BYTES;
    if (within + length <= FRAME_BYTES) {
      const frame = this.#frameOf(source, first);
      const start = frame * FRAME_BYTES + within;
      return this.#handOut(frame)
        ? this.#memory.subarray(start, start + length)
        : this.#memory.slice(start, start + length);
    }
    const bytes = new Uint8Array(length);
    for (let done = 0; done < length;) {
      const at = offset + done;
      const page = Math.floor(at / FRAME_BYTES);
      const start = at - page * FRAME_BYTES;
      const part = Math.min(length - done, FRAME_BYTES - start);
      const frameAt = this.#frameOf(source, page) * FRAME_BYTES + start;
      bytes.set(this.#memory.subarray(frameAt, frameAt + part), done);
      done += part;
    }
    return bytes;
  }

  /** Pins the frame for this turn. Returns false if too many frames are pinned already. */
  #handOut(frame: number): boolean {
    if (this.#turns[frame] === this.#turn) return true;
    if (2 * this.#handedOut >= this.#frames) return false;
    this.#turns[frame] = this.#turn;
    if (this.#handedOut++ === 0) setImmediate(this.#endTurn);
    return true;
  }

  readonly #endTurn = (): void => {
    this.#turn++;
    this.#handedOut = 0;
  };

  #frameOf(source: DirectSource, page: number): number {
    const key = source.id * FRAMES_OF_FILE_MAX + page;
    const known = this.#byKey.get(key);
    if (known !== undefined) {
      this.#hits++;
      this.#wasUsed[known] = 1;
      return known;
    }
    this.#misses++;
    const frame = this.#freeFrame();
    const offset = page * FRAME_BYTES;
    const wanted = Math.min(FRAME_BYTES, source.size - offset);
    this.#read(source, offset, frame * FRAME_BYTES, FRAME_BYTES, wanted);
    this.#keys[frame] = key;
    this.#byKey.set(key, frame);
    return frame;
  }

  /** At most half the frames are pinned, so the clock hand finds one within two rounds. */
  #freeFrame(): number {
    for (;;) {
      const frame = this.#hand;
      this.#hand = (frame + 1) % this.#frames;
      if (this.#turns[frame] === this.#turn) continue;
      if (this.#wasUsed[frame] === 1) {
        this.#wasUsed[frame] = 0;
        continue;
      }
      // Evict the old page now, even if the read then fails.
      if (this.#keys[frame] !== FREE) this.#byKey.delete(this.#keys[frame] ?? FREE);
      this.#keys[frame] = FREE;
      return frame;
    }
  }

  #readUncached(source: DirectSource, offset: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    for (let done = 0; done < length;) {
      const at = offset + done;
      const start = at - (at % FRAME_BYTES);
      const skip = at - start;
      const part = Math.min(length - done, SCRATCH_BYTES - skip);
      this.#read(source, start, this.#scratchAt, SCRATCH_BYTES, skip + part);
      bytes.set(this.#memory.subarray(this.#scratchAt + skip, this.#scratchAt + skip + part), done);
      done += part;
    }
    return bytes;
  }

  /** Reads between `wanted` and `most` bytes. `offset` and `most` are multiples of the frame size. */
  #read(source: DirectSource, offset: number, target: number, most: number, wanted: number): void {
    const into = this.#memory.subarray(target, target + most);
    this.#readBytes += readInto(source.path, source.fd, offset, into, wanted);
  }
}
