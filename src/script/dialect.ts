/**
 * Keeps scripts working that rely on Lua 5.3. Its escapes are rewritten for Lua 5.1, and its library functions are added
 * (`lua51/prelude.ts`). The deprecated interpreter in `lua53` runs the rest: sources that Lua 5.1 refuses, such as those
 * with `goto`, `//` or bitwise operators, and sources that it would silently read differently.
 */
import { utf8 } from '../codec/bytes.ts';

/** Lua 5.1 has no `_ENV`, ignores `__len` and `__pairs` of tables, and compares only operands with the same metamethod. */
const NAMES_OF_53 = /\b(?:_ENV|__len|__pairs|__eq|__lt|__le)\b/;
/** In Lua 5.1 a function with `...` has a hidden local `arg`, which would hide the script's own local or parameter. */
const OWN_ARG = /\b(?:(?:local|for)\s+(?:function\s+|(?:\w+\s*,\s*)*)|function\b[\w\s.:]*\([\w\s,]*\b)arg\b/;
const VARIADIC_FUNCTION = /\bfunction\b[\w\s.:]*\([\w\s,]*\.\.\./;
const SYNTAX_OF_53 = /\/\/|<<|>>|::|[&|]|~(?!=)|\bgoto\b/;
/** A string that holds only the name of a metamethod, as in `meta['__len']`. */
const METAMETHOD_STRING = /^(?:["']|\[=*\[)__[a-z]+(?:["']|\]=*\])$/;

/** Comments, long strings and, captured, quoted strings. Every end is optional, which keeps the search linear. */
const TOKEN = /(?:--)?\[(=*)\[.*?(?:\]\1\]|$)|--[^\r\n]*|((["'])(?:\\z\s*|\\\r\n|\\.|(?!\3)[^\\\r\n])*\3?)/gs;
const ESCAPE = /\\(?:x([0-9a-fA-F]{2})|u\{([0-9a-fA-F]+)\}|(z)\s*|(\d{1,3})|.)/gs;
/** One item of a pattern: a set, an escape or a zero byte. */
const PATTERN_ITEM = /\[(\^?)((?:%.|.)(?:%.|[^\]])*)\]?|%b..|%.|\0/gs;
const [PERCENT, LETTER_G, LOWER_CASE] = [0x25, 0x67, 0x20];

/** The source without its comments and strings. Strings that name a metamethod stay. */
export function codeOf(source: string): string {
  return source.replace(TOKEN, (token) => (METAMETHOD_STRING.test(token) ? token : ' '));
}

/** @param code From `codeOf`, for a source that Lua 5.1 compiles. */
export function needsLua53(code: string): boolean {
  return NAMES_OF_53.test(code) || (VARIADIC_FUNCTION.test(code) && OWN_ARG.test(code));
}

export function hasSyntaxOf53(code: string): boolean {
  return SYNTAX_OF_53.test(code);
}

/** Lua 5.3 respects these metamethods in `ipairs`, `unpack` and the `table` library. Lua 5.1 does not. */
export function hasIndexMetamethods(code: string): boolean {
  return /\b__(?:new)?index\b/.test(code);
}

/** Replaces `\x41`, `\u{41}` and `\z` in quoted strings by decimal escapes. */
export function withDecimalEscapes(source: string): string {
  if (!/\\[xuz]/.test(source)) return source;
  return source.replace(TOKEN, (token, _level, quoted?: string) => quoted?.replace(ESCAPE, rewrite) ?? token);
}

function rewrite(whole: string, hex?: string, point?: string, skip?: string, decimal?: string): string {
  if (skip !== undefined) return '';
  if (decimal !== undefined) return decimalEscape(Number(decimal));
  if (hex !== undefined) return decimalEscape(Number.parseInt(hex, 16));
  const code = Number.parseInt(point ?? '', 16);
  if (!(code <= 0x10ffff)) return whole;
  // A lone surrogate has no UTF-8 in JavaScript, but Lua gives it three bytes.
  const isSurrogate = code >> 11 === 0x1b;
  const bytes = isSurrogate
    ? [0xed, 0x80 | ((code >> 6) & 0x3f), 0x80 | (code & 0x3f)]
    : utf8(String.fromCodePoint(code));
  return Array.from(bytes, decimalEscape).join('');
}

/** Three digits, so that a digit after the escape is not read as part of it. */
function decimalEscape(byte: number): string {
  return `\\${String(byte).padStart(3, '0')}`;
}

/** Whether the pattern from `start` to `end` may hold `%g` or a zero byte, neither of which Lua 5.1 knows. */
export function mayBePatternOf53(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++)
    if (bytes[at] === 0 || (bytes[at] === PERCENT && (bytes[at + 1] | LOWER_CASE) === LETTER_G)) return true;
  return false;
}

export function patternFor51(pattern: string): string {
  return pattern.replace(PATTERN_ITEM, (item, negation?: string, members?: string) => {
    if (members === undefined) return ALONE[item] ?? item;
    const rewritten = members.replace(/%.|\0-\0|\0-(?=.)|\0/gs, (member) => IN_SET[member] ?? member);
    return `[${negation}${rewritten}${item.slice(`[${negation}${members}`.length)}`;
  });
}

const ALONE: Readonly<Record<string, string>> = { '%g': '[!-~]', '%G': '[^!-~]', '\0': '%z', '%\0': '%z' };
const IN_SET: Readonly<Record<string, string>> = {
  '%g': '!-~',
  '%G': '%z\x01- \x7f-\xff',
  '\0': '%z',
  '%\0': '%z',
  '\0-\0': '%z',
  '\0-': '%z\x01-',
};
