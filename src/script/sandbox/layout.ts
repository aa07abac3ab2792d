/**
 * How `lobject.h` and `lstate.h` of Lua 5.1 lay out its objects in 32 bits. Reading them from memory costs a fraction of the
 * calls of the C API. Offsets count words of four bytes, unless their names say otherwise.
 */

export const [NIL, BOOLEAN, LIGHT_USERDATA, NUMBER, STRING, TABLE, FUNCTION] = [0, 1, 2, 3, 4, 5, 6];
export const THREAD = 8;

/** A value begins with its number or pointer. A node of a table is a value followed by its key. */
export const VALUE = { type: 2, words: 4 } as const;
/** `cCalls` holds two 16-bit counts: nested C calls now, and at the last resume. */
export const STATE_AT = { top: 2, base: 3, call: 5, stack: 8, firstCall: 10, cCalls: 13 } as const;
/** A frame of a state's calls. */
export const CALL = { nextInstruction: 3, words: 6 } as const;
export const TABLE_AT = { metatable: 2, array: 3, nodes: 4, arrayLength: 7 } as const;
export const CLOSURE_AT = { prototype: 4, upvalues: 5, valuesOfC: 6 } as const;
export const STRING_AT = { hash: 2, length: 3, text: 4 } as const;
export const [UPVALUE_VALUE_AT, PROTOTYPE_NAMES_AT] = [2, 7];
/** Whether a closure is C's, and its number of upvalues or the logarithm of a table's nodes. */
export const [IS_C_BYTE, COUNT_BYTE] = [6, 7];
/** Whether a coroutine has yielded or failed. */
export const STATUS_BYTE = 6;
