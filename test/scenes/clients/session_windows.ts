/** A session answers each number of its window once, in any order, and lasts as long as it is used. */

import type { Talk } from '../../../sim/database/explore/talks/talk.ts';
import { type Expected, Refusal } from '../../../sim/database/model/reply.ts';
import { expectLast, lastReply } from '../rigs/cases.ts';
import { THREE_SHARDS } from '../rigs/cluster.ts';
import { scene } from '../rigs/scene.ts';
import { inOwnBucket } from '../rigs/scratch.ts';

const WINDOW = 64;
const IDLE_MS = 1000;
const NOT_OPEN = new Refusal('is not open');
/** They move the window by one, by its width and far, and return to both sides of its edge. */
const NUMBERS = [
  2,
  1,
  2,
  64,
  1,
  65,
  1,
  2,
  3,
  66,
  2,
  3,
  129,
  66,
  65,
  67,
  193,
  129,
  130,
  130,
  2 ** 32 + 193,
  193,
  2 ** 32 + 130,
  2 ** 32 + 193,
];
/** Writes with each kind of answer. Once the bucket is dropped, their retries must write nothing. */
const ANSWERS: readonly (readonly [string, Expected])[] = [
  ['GETSET c text', null],
  ['INCR c', new Refusal('not an integer')],
  ['DECRBY a 9007199254740993', -9007199254740993n],
  ['ZINCRBY b 1.5 m', '1.5'],
  ['ZPOPMIN b', ['m', '1.5']],
  ['MSETNX a 1 b 1', 0],
  ['TXN THEN 2 INCR b 2 INCR c', new Refusal('command 2 of')],
  ['TXN IF ABSENT a THEN 2 INCR a ELSE 2 INCR b 2 GET c', [0, [1, 'text']]],
  ['RENAME b a', 'OK'],
];

export const SCENES = [
  scene(
    'a session answers each number of its window once, and lasts while it is used',
    inOwnBucket(useSession),
  ),
  scene('a session on shards answers each number once, and lasts while it is used', inOwnBucket(useSession), {
    splits: THREE_SHARDS,
  }),
  scene('a session repeats each kind of answer of a write across shards', inOwnBucket(useAcrossShards), {
    splits: THREE_SHARDS,
  }),
];

function useSession(t: Talk): void {
  moveWindow(t, '{a}m');
  idle(t);
}

function useAcrossShards(t: Talk): void {
  moveWindow(t, '{b}m');
  repeatAnswers(t);
}

/** @param other The second key of each write. */
function moveWindow(t: Talk, other: string): void {
  const session = lastReply(t, 'SESSION OPEN');
  const write = (number: number): string =>
    `SESSION DO ${session} ${number} TXN THEN 2 INCR {a}n 2 INCR ${other}`;
  const executed: number[] = [];
  for (const number of NUMBERS) {
    const isOld = number <= Math.max(...executed) - WINDOW;
    if (!isOld && !executed.includes(number)) executed.push(number);
    const count = executed.indexOf(number) + 1;
    expectLast(t, [write(number), isOld ? new Refusal('is too old') : [1, [count, count]]]);
  }
  expectLast(
    t,
    [`SESSION CLOSE ${session}`, 'OK'],
    [write(Math.max(...executed) + 1), NOT_OPEN],
    [`SESSION CLOSE ${session}`, 'OK'],
    [`GET ${other}`, `${executed.length}`],
  );
}

function repeatAnswers(t: Talk): void {
  const session = lastReply(t, 'SESSION OPEN');
  const cases = ANSWERS.map(
    ([write, answer], at) => [`SESSION DO ${session} ${at + 1} ${write}`, answer] as const,
  );
  expectLast(t, ...cases, ['FLUSHDB', 'OK'], ...cases, ['DBSIZE', 0], [`SESSION CLOSE ${session}`, 'OK']);
}

/** A retry counts as a use. With shards, a use soon after another one must not shorten the idle time. */
function idle(t: Talk): void {
  const { world } = t.state;
  const session = lastReply(t, `SESSION OPEN PX ${IDLE_MS}`);
  for (const [number, share] of [
    [1, 0.22],
    [2, 0.82],
    [2, 0.5],
    [3, 1.5],
  ]) {
    expectLast(t, [`SESSION DO ${session} ${number} INCR used`, number]);
    world.advance(share * IDLE_MS);
  }
  // With shards a node trusts its replica, until the sweep has come.
  world.advance(IDLE_MS);
  expectLast(t, [`SESSION DO ${session} 4 INCR used`, NOT_OPEN]);
}
