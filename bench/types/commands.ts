/** Commands for the benchmark of Redis' types, as exchanges of `load.ts`. */
import { type Exchange, type Script, withLoad } from '../load.ts';

/** Any reply but an error or a null. */
const SOMETHING = /^[+:$*][^-]/;
export const VALUE = 'v'.repeat(32);

export function exchangeOf(words: readonly (string | number)[]): Exchange<RegExp> {
  const bulks = words.map((word) => `$${String(word).length}\r\n${word}\r\n`);
  return { request: Buffer.from(`*${words.length}\r\n${bulks.join('')}`), reply: SOMETHING, operations: 1 };
}

export function randomBelow(bound: number): number {
  return Math.floor(Math.random() * bound);
}

/** Sends the commands for the steps below `steps` over one connection. */
export async function sendAll(
  port: number,
  steps: number,
  wordsOf: (step: number) => (string | number)[],
): Promise<void> {
  const script: Script<RegExp> = (step) => (step < steps ? exchangeOf(wordsOf(step)) : null);
  await withLoad([port], 1, (load) => load.run(script));
}

/** The arguments that add the members `[first, first + count)` to a list or a sorted set. */
export function additionOf(
  type: 'list' | 'zset',
  key: string,
  first: number,
  count: number,
): (string | number)[] {
  const numbers = Array.from({ length: count }, (_none, at) => first + at);
  return type === 'list'
    ? ['RPUSH', key, ...numbers.map(memberOf)]
    : ['ZADD', key, ...numbers.flatMap((number) => [number, memberOf(number)])];
}

export function memberOf(number: number): string {
  return `member:${String(number).padStart(12, '0')}`;
}

export async function fill(port: number, type: 'list' | 'zset', key: string, members: number): Promise<void> {
  await sendAll(port, members / 1000, (step) => additionOf(type, key, 1000 * step, 1000));
}
