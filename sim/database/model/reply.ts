/**
 * Replies as plain values, and what the model expects of them. Strings are Latin-1, one character for each byte. RESP2's
 * status and bulk strings are not told apart, nor are its two nulls.
 */
import type { ClientReply } from '../../../src/client/reply_reader.ts';

export class ErrorReply {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** An integer is a bigint only if a number cannot hold it. */
export type Reply = string | number | bigint | null | ErrorReply | readonly Reply[];

/** The shape of an answer that tells nothing about it. */
export const OPAQUE = 'other';

/** Stands for a reply, or a part of one, where the manual allows more than one. */
export class Matcher {
  readonly describe: () => string;
  readonly test: (reply: Reply) => boolean;
  /** See `shapeOf`. */
  readonly shape: string;

  constructor(describe: () => string, test: (reply: Reply) => boolean, shape = OPAQUE) {
    this.describe = describe;
    this.test = test;
    this.shape = shape;
  }
}

/** A command throws it to answer an error that contains this phrase. It then has no effect. */
export class Refusal {
  readonly phrase: string;
  /** The error of a transaction also has the phrase of its failed command. */
  readonly cause: string;

  constructor(phrase: string, cause = '') {
    this.phrase = phrase;
    this.cause = cause;
  }
}

/** A command throws it for words that the parser refuses, which would discard a whole MULTI. They are never sent. */
export const UNPARSABLE = new Refusal('the parser refuses these words');

export type Expected = string | number | bigint | null | Matcher | Refusal | readonly Expected[];

/** Stands for the reply of a command that has succeeded, where the protocol does not carry it. */
export const UNREPORTED = '<not reported>';

/** The answers that are expanded JSON objects. A script gets their arrays inlined. */
export const EXPANDED_OBJECTS = new WeakSet<readonly Expected[]>();

export function matches(expected: Expected, reply: Reply): boolean {
  if (reply === UNREPORTED) return !(expected instanceof Refusal);
  if (expected instanceof Matcher) return expected.test(reply);
  if (expected instanceof Refusal)
    return (
      reply instanceof ErrorReply &&
      reply.text.includes(expected.phrase) &&
      reply.text.includes(expected.cause)
    );
  if (typeof expected === 'bigint') return (typeof reply === 'number' ? BigInt(reply) : reply) === expected;
  if (!Array.isArray(expected)) return expected === reply;
  return (
    Array.isArray(reply) &&
    reply.length === expected.length &&
    expected.every((item, at) => matches(item, reply[at]))
  );
}

/** A flat list of these groups of strings, such as fields with their values, in any order of the groups. */
export function inAnyOrder(groups: readonly (readonly Reply[])[]): Matcher {
  const width = groups[0]?.length ?? 1;
  const sorted = (all: readonly (readonly Reply[])[]): string => `${all.map(describeWhole).sort()}`;
  return new Matcher(
    () => `${describe(groups.flat())} in any order`,
    (reply) => Array.isArray(reply) && sorted(groupsOf(reply, width)) === sorted(groups),
    `${Math.min(groups.length, 2)}`,
  );
}

/** A double in any spelling, or with `most` any in that range. */
export function numeral(least: number, most = least): Matcher {
  return new Matcher(
    () => (Object.is(least, most) ? `${least}` : `${least} to ${most}`),
    (reply) => {
      if (typeof reply !== 'string') return false;
      const value = Number(reply.replace('inf', 'Infinity'));
      return Number.isNaN(least) ? /^-?nan$/i.test(reply) : value >= least && value <= most;
    },
  );
}

/** The order of a sum decides its last digits. */
export function roughly(least: number, most = least): Matcher {
  const marginOf = (value: number): number => (Number.isFinite(value) ? 1e-9 * (1 + Math.abs(value)) : 0);
  return numeral(least - marginOf(least), most + marginOf(most));
}

export function integerIn(least: number, most = Number.POSITIVE_INFINITY): Matcher {
  return new Matcher(
    () => `${least} to ${most}`,
    (reply) => typeof reply === 'number' && reply >= least && reply <= most,
  );
}

export function groupsOf<T>(items: readonly T[], width: number): T[][] {
  return Array.from({ length: Math.ceil(items.length / width) }, (_none, at) =>
    items.slice(at * width, (at + 1) * width),
  );
}

export function replyOf(reply: ClientReply): Reply {
  switch (reply.type) {
    case 'simple':
      return reply.text;
    case 'error':
      return new ErrorReply(reply.text);
    case 'integer':
    case 'big-integer':
      return reply.value;
    case 'bulk':
      return reply.value === null ? null : textOf(reply.value);
    case 'array':
      return reply.items === null ? null : reply.items.map(replyOf);
  }
}

export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}

export function bytesOf(text: string): Uint8Array {
  return Buffer.from(text, 'latin1');
}

/** Leaves out the padding of long values. */
export function describe(value: Expected | Reply): string {
  return describeWhole(value).replaceAll(/_{8,}/g, ({ length }) => `_*${length}`);
}

function describeWhole(value: Expected | Reply): string {
  if (value instanceof Matcher) return `<${value.describe()}>`;
  if (value instanceof Refusal)
    return `<an error with '${value.phrase}'${value.cause && ` and '${value.cause}'`}>`;
  if (value instanceof ErrorReply) return `-${value.text}`;
  if (Array.isArray(value)) return `[${value.map(describeWhole).join(', ')}]`;
  return typeof value === 'string' ? JSON.stringify(value) : String(value);
}

/** Tells answers apart by their kind: empty or not, none, one or more, and so for the first items of a list. */
export function shapeOf(answer: Expected, depth = 0): string {
  if (answer instanceof Refusal) return answer.phrase;
  if (typeof answer === 'number') return `${Math.max(-2, Math.min(2, answer))}`;
  if (typeof answer === 'string') return /^(|0|0-0)$/.test(answer) ? answer : 'text';
  if (answer instanceof Matcher) return answer.shape;
  if (!Array.isArray(answer)) return answer === null ? 'null' : 'large';
  return `[${answer.slice(0, depth === 0 ? 3 : 1).map((item) => shapeOf(item, depth + 1))}]`;
}
