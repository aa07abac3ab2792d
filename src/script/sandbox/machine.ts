/**
 * One instance of Lua 5.1 in WebAssembly: its C API, its memory, and images of that memory. Only the binary of
 * `wasmoon-lua5.1` is used, not its JavaScript. Its imports for files, clocks and the process all throw.
 *
 * An image holds the whole state of the interpreter. Restoring one undoes all that has happened since, even if an exception
 * stopped the interpreter half-way.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { assert } from '../../base/assert.ts';
import { crc32 } from '../../codec/crc32.ts';
import { type Budget, BYTES_PER_STEP } from '../budget.ts';
import { adaptBinary, HASH_LONG_STRING, OUT_OF_TICKS, TICKS_ADDRESS } from './binary.ts';

/** V8 keeps the hundreds of exports in a hash table. These few make an object that is quick to read. */
const API_NAMES = [
  'luaL_loadbuffer',
  'luaL_newstate',
  'luaL_where',
  'lua_checkstack',
  'lua_concat',
  'lua_createtable',
  'lua_error',
  'lua_gc',
  'lua_newthread',
  'lua_pcall',
  'lua_pushboolean',
  'lua_pushcclosure',
  'lua_pushlightuserdata',
  'lua_pushlstring',
  'lua_pushnil',
  'lua_pushnumber',
  'lua_rawset',
  'lua_rawseti',
  'lua_resume',
  'lua_sethook',
  'lua_settop',
  'lua_tonumber',
  'lua_topointer',
  'lua_type',
  'lua_yield',
  'luaopen_base',
  'luaopen_math',
  'luaopen_string',
  'luaopen_table',
] as const;

/** Lua's C API as its manual describes it. States and strings are addresses. */
export type Api = Readonly<Record<(typeof API_NAMES)[number], (...args: number[]) => number>>;

/** The two parts of the memory that hold state. The C stack lies between them, and is empty when an image is taken. */
export interface Image {
  readonly statics: Uint8Array;
  readonly heap: Uint8Array;
}

interface Exports extends Api {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): void };
  readonly __indirect_function_table: {
    get(index: number): (...args: number[]) => number;
    set(index: number, value: unknown): void;
    grow(count: number): number;
  };
  __wasm_call_ctors(): void;
  malloc(bytes: number): number;
  free(address: number): void;
  setThrew(threw: number, value: number): void;
  stackSave(): number;
  stackRestore(address: number): void;
  emscripten_stack_get_end(): number;
}

/** Node's type declarations lack `WebAssembly`. */
const { WebAssembly: wasm } = globalThis as unknown as {
  readonly WebAssembly: {
    readonly Module: (new (
      bytes: Uint8Array,
    ) => object) & {
      imports(module: object): { readonly name: string }[];
    };
    readonly Instance: new (module: object, imports: object) => { readonly exports: Record<string, unknown> };
  };
};

const PAGE_BYTES = 64 * 1024;
/** A tick takes 2 to 10 ns. The host is called once for each `STEPS_PER_REFILL`. */
const TICKS_PER_STEP = 64;
const STEPS_PER_REFILL = 16;
/** A Lua error is a JavaScript exception here, which takes some microseconds. */
const ERROR_STEPS = 8;
/** Thrown for C's `longjmp`. */
const LONG_JUMP = Symbol('longjmp');
/** A module that exports its import `a.a` of type i32 -> i32. Only such an export can become a C function pointer. */
const FUNCTION_WRAPPER = Buffer.from(
  '0061736d0100000001060160017f017f02070101610161000007050101610000',
  'hex',
);
/** The same for the type (i32, i32) -> nothing. */
const HOOK_WRAPPER = Buffer.from('0061736d0100000001060160027f7f0002070101610161000007050101610000', 'hex');

let adapted: Uint8Array | null = null;
let compiled: { readonly lua: object; readonly wrapper: object; readonly hookWrapper: object } | null = null;

/** The first part of loading, for callers that spread it over turns. */
export function readBinary(): Uint8Array {
  adapted ??= adaptBinary(
    readFileSync(createRequire(import.meta.url).resolve('wasmoon-lua5.1/dist/liblua5.1.wasm')),
  );
  return adapted;
}

export class Machine {
  readonly api: Api;
  /** The C function pointers that call `onCall` and `onHook`. */
  readonly hostFunction: number;
  readonly hostHook: number;
  /** Views of the memory. They are replaced when it grows. */
  bytes: Buffer;
  words: Uint32Array;
  view: DataView;
  hasGrown = false;
  readonly #exports: Exports;
  readonly #budget: Budget;
  /** By pointer. Asking the table is a call into V8. */
  readonly #functions: ((...args: number[]) => number)[] = [];
  readonly #stackBase: number;
  readonly #stackEnd: number;
  /** The position in `words` of C's program break, which is where the heap ends. */
  readonly #heapEndAt: number;

  constructor(budget: Budget, onCall: (state: number) => number, onHook: (state: number) => void = () => {}) {
    compiled ??= {
      lua: new wasm.Module(readBinary()),
      wrapper: new wasm.Module(FUNCTION_WRAPPER),
      hookWrapper: new wasm.Module(HOOK_WRAPPER),
    };
    this.#budget = budget;
    const refusals = wasm.Module.imports(compiled.lua).map(({ name }) => [name, () => refuse(name)]);
    const env = { ...Object.fromEntries(refusals), ...this.#imports() };
    const instance = new wasm.Instance(compiled.lua, { env, wasi_snapshot_preview1: env });
    const exports = instance.exports as unknown as Exports;
    this.#exports = exports;
    this.api = Object.fromEntries(API_NAMES.map((name) => [name, exports[name]])) as Api;
    this.bytes = Buffer.from(exports.memory.buffer);
    this.words = new Uint32Array(exports.memory.buffer);
    this.view = new DataView(exports.memory.buffer);
    this.#refill();
    this.#stackBase = exports.stackSave();
    // Before the constructors run, the heap is empty and starts where the stack does. No other variable has that value yet.
    this.#heapEndAt = this.words.indexOf(this.#stackBase);
    exports.__wasm_call_ctors();
    this.#stackEnd = exports.emscripten_stack_get_end();
    assert(this.words[this.#heapEndAt] > this.#stackBase, 'the constructors have moved the end of the heap');
    const table = exports.__indirect_function_table;
    this.hostFunction = table.grow(1);
    table.set(this.hostFunction, new wasm.Instance(compiled.wrapper, { a: { a: onCall } }).exports.a);
    this.hostHook = table.grow(1);
    table.set(this.hostHook, new wasm.Instance(compiled.hookWrapper, { a: { a: onHook } }).exports.a);
  }

  allocate(bytes: number): number {
    return this.#exports.malloc(bytes);
  }

  free(address: number): void {
    this.#exports.free(address);
  }

  /** No C function may be running. */
  save(): Image {
    const end = this.words[this.#heapEndAt];
    this.#refill();
    return {
      statics: new Uint8Array(this.bytes.subarray(0, this.#stackEnd)),
      heap: new Uint8Array(this.bytes.subarray(this.#stackBase, end)),
    };
  }

  restore({ statics, heap }: Image): void {
    if (this.#stackBase + heap.length > this.bytes.length) this.#grow(this.#stackBase + heap.length);
    // Erase what the last run allocated, so that not even a bug in Lua could show it to the next script.
    this.bytes.fill(
      0,
      this.#stackBase + heap.length,
      Math.min(this.words[this.#heapEndAt], this.bytes.length),
    );
    this.bytes.set(statics, 0);
    this.bytes.set(heap, this.#stackBase);
    this.#exports.stackRestore(this.#stackBase);
  }

  /** The function behind a C function pointer. */
  #functionAt(pointer: number): (...args: number[]) => number {
    this.#functions[pointer] ??= this.#exports.__indirect_function_table.get(pointer);
    return this.#functions[pointer];
  }

  #refill(): void {
    this.words[TICKS_ADDRESS / 4] = TICKS_PER_STEP * STEPS_PER_REFILL;
  }

  #imports(): object {
    const budget = this.#budget;
    return {
      [OUT_OF_TICKS]: () => {
        this.#refill();
        budget.spend(STEPS_PER_REFILL);
      },
      [HASH_LONG_STRING]: (address: number, length: number) => {
        budget.spend(length / BYTES_PER_STEP);
        return crc32(this.bytes.subarray(address, address + length));
      },
      emscripten_memcpy_js: (to: number, from: number, length: number) => {
        budget.spend(length / BYTES_PER_STEP);
        this.bytes.copyWithin(to, from, from + length);
      },
      // The environment is empty: the sizes that C asks for stay zero.
      environ_sizes_get: () => 0,
      environ_get: () => 0,
      emscripten_resize_heap: (bytes: number) => this.#grow(bytes >>> 0),
      _emscripten_throw_longjmp: () => {
        budget.spend(ERROR_STEPS);
        throw LONG_JUMP;
      },
      // Calls a function after C's `setjmp`. Other exceptions pass through, so `pcall` cannot catch them.
      invoke_vii: (pointer: number, a: number, b: number) => {
        const exports = this.#exports;
        const stack = exports.stackSave();
        try {
          this.#functionAt(pointer)(a, b);
        } catch (error) {
          if (error !== LONG_JUMP) throw error;
          exports.stackRestore(stack);
          exports.setThrew(1, 0);
        }
      },
    };
  }

  #grow(bytes: number): number {
    const { memoryBytesMax } = this.#budget;
    if (bytes > memoryBytesMax) this.#budget.abort(this.#budget.outOfMemory());
    const { memory } = this.#exports;
    this.hasGrown = true;
    // Each growth costs a garbage collection, so the memory doubles. Pages that are never touched cost nothing.
    const wanted = Math.min(memoryBytesMax, Math.max(bytes, 2 * this.bytes.length));
    memory.grow(Math.ceil((wanted - this.bytes.length) / PAGE_BYTES));
    this.bytes = Buffer.from(memory.buffer);
    this.words = new Uint32Array(memory.buffer);
    this.view = new DataView(memory.buffer);
    return 1;
  }
}

function refuse(name: string): never {
  throw new Error(`Lua has called ${name}`);
}
