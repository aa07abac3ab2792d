/**
 * Adapts the WebAssembly binary of Lua 5.1 as it loads (WebAssembly Core Specification, chapter 5).
 *
 * Metering. Lua's own hook counts only Lua instructions, so it cannot stop a pattern match, a sort or the compiler. Instead,
 * each function and each loop of the binary starts by counting one tick. Code cannot run long without passing one of
 * those. When the counter reaches zero, the binary calls the host, which refills it or throws.
 *
 * Three functions are also changed, so that they behave as in Redis:
 * - `luaS_newlstr` hashes every byte of a string;
 * - `read_long_string` accepts `[[` inside a long string or comment;
 * - `lua_tointeger` does not wrap around at 32 bits.
 */
import { assert } from '../../base/assert.ts';

/** Where the counter of ticks lies in memory. The binary leaves the first KiB unused. */
export const TICKS_ADDRESS = 16;
/** The import that is called when the ticks run out. Adding one would renumber all functions, and Lua never calls this one. */
export const OUT_OF_TICKS = '_emscripten_get_now_is_monotonic';
/** The import that hashes a long string, given its address and length. Lua never calls this one either. */
export const HASH_LONG_STRING = '__syscall_dup3';

const PINNED = 'the binary is the one that package.json pins';

const [HEADER_BYTES, IMPORT_SECTION, EXPORT_SECTION, CODE_SECTION] = [8, 2, 7, 10];
const [LOOP, IF, END, BRANCH_TABLE, CALL, DROP, LOCAL_GET] = [0x03, 0x04, 0x0b, 0x0e, 0x10, 0x1a, 0x20];
const [LOAD, STORE, CONSTANT, FLOAT, DOUBLE, IS_ZERO, SUBTRACT] = [0x28, 0x36, 0x41, 0x43, 0x44, 0x45, 0x6b];
const [LOCAL_SET, IS_BELOW, IS_ABOVE] = [0x21, 0x49, 0x4b];
const [NO_RESULT, LAST_PLAIN_OPCODE] = [0x40, 0xc4];
const TRUNCATE_SATURATING = [0xfc, 0x02];

/** How many LEB128 numbers follow each opcode. */
const OPERANDS = new Uint8Array(256)
  .fill(1, 0x02, 0x05)
  .fill(1, 0x0c, 0x0e)
  .fill(1, CALL, CALL + 1)
  .fill(2, CALL + 1, CALL + 2)
  .fill(1, LOCAL_GET, 0x25)
  .fill(2, LOAD, 0x3f)
  .fill(1, 0x3f, FLOAT);

/**
 * The start of `luaS_newlstr`: `step = length >> 5`, and the condition of the loop that hashes one byte in `step + 1`. With
 * that sampling, long strings that differ in a few digits collide.
 */
const SAMPLING = Buffer.from('2002200241057622054b', 'hex');
/** The numbers of its parameters and locals. */
const [TEXT, LENGTH, HASH] = [1, 2, 4];
/** Lua's loop hashes strings up to this length, as in Redis. The host is much faster for longer ones. */
const SHORT_STRING_BYTES = 1024;
/** The end of `if (sep == 0) luaX_lexerror(ls, "nesting of [[...]] is deprecated")`. It begins by loading `sep`. */
const NESTING_CHECK = Buffer.from('20020d032000419627', 'hex');

export function adaptBinary(binary: Uint8Array): Uint8Array {
  const reader = new Reader(withoutNestingCheck(binary), HEADER_BYTES);
  const imports: string[] = [];
  const exported = new Map<string, number>();
  for (;;) {
    const start = reader.at;
    const [section, size] = [reader.number(), reader.number()];
    const end = reader.at + size;
    if (section === CODE_SECTION) {
      assert(Buffer.from(binary).includes(SAMPLING), PINNED);
      const code = sized(Buffer.concat(adaptFunctions(reader, imports, exported)));
      return Buffer.concat([binary.subarray(0, start + 1), code, binary.subarray(end)]);
    }
    const count = section === IMPORT_SECTION || section === EXPORT_SECTION ? reader.number() : 0;
    for (let left = count; left > 0; left--) {
      if (section === IMPORT_SECTION) reader.name();
      const [name, kind, index] = [reader.name(), reader.number(), reader.number()];
      if (section === IMPORT_SECTION) imports.push(name);
      else if (kind === 0) exported.set(name, index);
    }
    reader.at = end;
  }
}

function adaptFunctions(reader: Reader, imports: string[], exported: Map<string, number>): Uint8Array[] {
  const [refill, toNumber] = [imports.indexOf(OUT_OF_TICKS), exported.get('lua_tonumber')];
  const hash = imports.indexOf(HASH_LONG_STRING);
  assert(refill >= 0 && hash >= 0 && toNumber !== undefined, PINNED);
  const counter = [CONSTANT, 0, LOAD, 2, TICKS_ADDRESS];
  const tick = Uint8Array.of(
    ...[CONSTANT, 0, ...counter, CONSTANT, 1, SUBTRACT, STORE, 2, TICKS_ADDRESS],
    ...[...counter, IS_ZERO, IF, NO_RESULT, CALL, ...leb128(refill), DROP, END],
  );
  // A position beyond 32 bits must saturate, or `s:sub(1, 1e10)` would be empty.
  const toInteger = [0, LOCAL_GET, 0, LOCAL_GET, 1, CALL, ...leb128(toNumber), ...TRUNCATE_SATURATING, END];
  const count = reader.number();
  const parts: Uint8Array[] = [Uint8Array.from(leb128(count))];
  for (let index = imports.length; index < imports.length + count; index++) {
    const body = withoutSampling(reader.take(reader.number()), hash);
    const isToInteger = index === exported.get('lua_tointeger');
    parts.push(sized(isToInteger ? Uint8Array.from(toInteger) : withTicks(body, tick)));
  }
  return parts;
}

/** Puts 1 in the place of `sep`, which takes as many bytes. */
function withoutNestingCheck(binary: Uint8Array): Uint8Array {
  const copy = Buffer.from(binary);
  const at = copy.indexOf(NESTING_CHECK);
  assert(at >= 0, PINNED);
  copy.set([CONSTANT, 1], at);
  return copy;
}

/** Leaves `step` at zero, and skips the loop for empty and long strings. Other functions are returned as they are. */
function withoutSampling(body: Uint8Array, hashImport: number): Uint8Array {
  const at = Buffer.from(body.buffer, body.byteOffset, body.length).indexOf(SAMPLING);
  if (at < 0) return body;
  const limit = [CONSTANT, ...leb128(SHORT_STRING_BYTES)];
  const code = Uint8Array.of(
    ...[LOCAL_GET, LENGTH, ...limit, IS_ABOVE, IF, NO_RESULT],
    ...[LOCAL_GET, TEXT, LOCAL_GET, LENGTH, CONSTANT, 0, CALL, ...leb128(hashImport), LOCAL_SET, HASH, END],
    ...[LOCAL_GET, LENGTH, CONSTANT, 1, SUBTRACT, ...limit, IS_BELOW],
  );
  return Buffer.concat([body.subarray(0, at), code, body.subarray(at + SAMPLING.length)]);
}

function withTicks(body: Uint8Array, tick: Uint8Array): Uint8Array {
  const reader = new Reader(body, 0);
  const parts: Uint8Array[] = [];
  let copied = 0;
  const insertTick = (): void => {
    parts.push(body.subarray(copied, reader.at), tick);
    copied = reader.at;
  };
  // Each group of locals has a count and a type.
  reader.skip(2 * reader.number());
  insertTick();
  while (reader.at < body.length) {
    const opcode = body[reader.at++];
    // A branch table lists its targets, then a default one.
    if (opcode === BRANCH_TABLE) reader.skip(reader.number() + 1);
    else if (opcode === FLOAT || opcode === DOUBLE) reader.at += opcode === FLOAT ? 4 : 8;
    else reader.skip(OPERANDS[opcode]);
    if (opcode === LOOP) insertTick();
    assert(opcode <= LAST_PLAIN_OPCODE, 'the binary has no instruction with a prefix');
  }
  parts.push(body.subarray(copied));
  return Buffer.concat(parts);
}

function sized(bytes: Uint8Array): Uint8Array {
  return Buffer.concat([Uint8Array.from(leb128(bytes.length)), bytes]);
}

/** Leaves the sign bit clear, so the bytes also read as a signed number. */
function leb128(number: number): number[] {
  return number < 64 ? [number] : [0x80 | (number & 0x7f), ...leb128(number >>> 7)];
}

class Reader {
  readonly #bytes: Uint8Array;
  at: number;

  constructor(bytes: Uint8Array, at: number) {
    this.#bytes = bytes;
    this.at = at;
  }

  number(): number {
    const byte = this.#bytes[this.at++];
    return byte < 0x80 ? byte : (byte & 0x7f) + 128 * this.number();
  }

  skip(numbers: number): void {
    for (let left = numbers; left > 0;) if (this.#bytes[this.at++] < 0x80) left--;
  }

  take(length: number): Uint8Array {
    this.at += length;
    return this.#bytes.subarray(this.at - length, this.at);
  }

  name(): string {
    return String.fromCharCode(...this.take(this.number()));
  }
}
