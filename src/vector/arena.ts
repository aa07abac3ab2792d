/**
 * The memory of one index: a shared WebAssembly memory that only grows, addressed in 32-bit words. It starts with scratch
 * space for each workspace (see `workspace.ts`), and the index owns the rest. Without WebAssembly SIMD or enough address space, the
 * arena is a plain buffer with the scalar kernel, which other threads cannot use.
 */
import { PAGE_BYTES, PAGES_MAX } from './assembler.ts';
import { CODE, type Kernel, type Shape, scalarKernel } from './kernel.ts';
import { simdKernel } from './simd_kernel.ts';
import { LINKS_MAX, type VectorSpec } from './spec.ts';
import { WORKSPACES_MAX } from './workspace.ts';

export interface SharedMemory {
  readonly buffer: SharedArrayBuffer;
  grow(pages: number): number;
}

const { WebAssembly: wasm } = globalThis as unknown as {
  readonly WebAssembly: {
    Memory: new (limits: { initial: number; maximum: number; shared: true }) => SharedMemory;
    Module: new (bytes: Uint8Array) => object;
    Instance: new (module: object, imports: object) => { readonly exports: Kernel };
  };
};

const PAGE_WORDS = PAGE_BYTES / 4;
export const ARENA_WORDS_MAX = (PAGES_MAX - 1) * PAGE_WORDS;
/** The most vector addresses that a task can pass to one call of the distance kernel. */
export const LIST_WORDS = 2 * LINKS_MAX + 16;
/** Vectors this short are not quantized. It would save little, and 8 bits would be too coarse to tell neighbours apart. */
const UNQUANTIZED_DIMENSIONS = 16;

const modules = new Map<string, object>();

export function shapeOf({ dimensions, quantization }: VectorSpec): Shape {
  const wordsFor = (bits: number): number => 4 * Math.ceil((dimensions * bits) / 128);
  if (quantization === 'pq' || quantization === 'none' || dimensions <= UNQUANTIZED_DIMENSIONS)
    return { kind: 'squares', codeWords: wordsFor(32) };
  return quantization === 'binary'
    ? { kind: 'bits', codeWords: wordsFor(1) }
    : { kind: 'int8', codeWords: wordsFor(8) };
}

/** Returns null if this process cannot allocate shared WebAssembly memory. */
export function sharedMemoryFor(spec: VectorSpec): SharedMemory | null {
  try {
    moduleFor(shapeOf(spec));
    return new wasm.Memory({ initial: 0, maximum: PAGES_MAX, shared: true });
  } catch {
    return null;
  }
}

function moduleFor(shape: Shape): object {
  const name = `${shape.kind} ${shape.codeWords}`;
  const module = modules.getOrInsertComputed(name, () => new wasm.Module(simdKernel(shape)));
  return module;
}

export class Arena {
  readonly spec: VectorSpec;
  readonly shape: Shape;
  readonly memory: SharedMemory | null;
  readonly kernel: Kernel;
  /** Measures from a query to the points of a graph. It differs from `kernel` for inner products. */
  readonly queryKernel: Kernel;
  readonly pointWords: number;
  /** The address of the first word after the scratch space, where the index's own data begins. */
  readonly start: number;
  /** `reserve` replaces these views, so do not keep one across that call or a pause. */
  words: Int32Array = new Int32Array(0);
  floats: Float32Array = new Float32Array(0);
  int8: Int8Array = new Int8Array(0);

  constructor(spec: VectorSpec, memory: SharedMemory | null) {
    this.spec = spec;
    this.shape = shapeOf(spec);
    this.memory = memory;
    this.pointWords = CODE + this.shape.codeWords;
    this.start = this.listOf(WORKSPACES_MAX);
    this.kernel = this.#kernelFor(this.shape);
    const kind = this.shape.kind === 'int8' ? 'int8-products' : 'products';
    this.queryKernel = spec.metric === 'ip' ? this.#kernelFor({ ...this.shape, kind }) : this.kernel;
    this.reserve(this.start);
  }

  /** The address of a task's scratch space: a list of vector addresses, their distances, then room for one vector. */
  listOf(workspace: number): number {
    return workspace * (2 * LIST_WORDS + this.pointWords + 16);
  }

  pointOf(workspace: number): number {
    return this.listOf(workspace) + 2 * LIST_WORDS;
  }

  /**
   * Grows the views to cover `end`. New words are 0.
   * @throws RangeError when out of memory.
   */
  reserve(end: number): void {
    if (end <= this.words.length) return;
    if (end > ARENA_WORDS_MAX) throw new RangeError('an index has 4 GiB at most');
    const { memory } = this;
    const pages = Math.ceil(Math.min(ARENA_WORDS_MAX, end * 1.5) / PAGE_WORDS);
    const buffer =
      memory === null ? new ArrayBuffer(pages * PAGE_BYTES) : growSharedMemory(memory, end, pages);
    if (memory === null) new Int32Array(buffer).set(this.words);
    this.words = new Int32Array(buffer);
    this.floats = new Float32Array(buffer);
    this.int8 = new Int8Array(buffer);
  }

  #kernelFor(shape: Shape): Kernel {
    const { memory } = this;
    const { rank, measure, anyNearer } =
      memory === null
        ? scalarKernel(shape, this)
        : new wasm.Instance(moduleFor(shape), { env: { memory } }).exports;
    return { rank, measure, anyNearer };
  }
}

function growSharedMemory(memory: SharedMemory, end: number, pages: number): SharedArrayBuffer {
  // `grow(0)` lets this thread see the pages that another thread has added.
  const present = memory.grow(0);
  if (present * PAGE_WORDS < end) memory.grow(pages - present);
  return memory.buffer;
}
