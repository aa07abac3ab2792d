/** Keys that are long, alike or many, as patterns, transactions, feeds and the sweep see them. */

import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { between, fieldsOf, SCRATCH, type Talk } from '../../../sim/database/explore/talks/talk.ts';
import {
  ErrorReply,
  type Expected,
  inAnyOrder,
  Refusal,
  type Reply,
} from '../../../sim/database/model/reply.ts';
import { slotOfKey } from '../../../sim/database/world/oracle/timeline.ts';
import { expectLast, lastReply } from '../rigs/cases.ts';
import { THREE_SHARDS } from '../rigs/cluster.ts';
import { callsOf, scriptOf, transactionOf } from '../rigs/pipelines.ts';
import { scene } from '../rigs/scene.ts';
import { inOwnBucket, inScratchDatabase } from '../rigs/scratch.ts';

/** In the bucket `collisions`, these have the same hash in a transaction's `KeyMap`. */
const COLLIDING = ['{b}30809', '{b}80496'];
/** A shard of so few slots keeps only 64 KiB of changed keys. */
const NARROW_SLOTS = 256;
const FLOOD_KEY_BYTES = 25_000;
/** More than one tick sweeps. */
const EXPIRING_KEYS = 270;
const CLOCK_OFF_MS = 12_000;

export const SCENES = [
  scene('long patterns match exactly their keys', inOwnBucket(matchLongPatterns)),
  scene("a transaction's scans show its own writes between the stored keys", inOwnBucket(scanOwnWrites)),
  scene('the feed reports each expired key, though nobody reads it', inOwnBucket(expireMany)),
  scene('durations stay accurate when the clock is set back and forth', inOwnBucket(setClockBack)),
  scene('keys that are nearly alike stay apart in transactions and feeds', inOwnBucket(tellApart), {
    splits: THREE_SHARDS,
  }),
  scene('a feed is whole or refused when old changes are forgotten', inOwnBucket(floodFeed), {
    splits: [NARROW_SLOTS],
  }),
  scene("a transaction's scans show its own writes across shards", inOwnBucket(scanOwnWrites), {
    splits: THREE_SHARDS,
  }),
  scene('the feed of shards reports each expired key', inOwnBucket(expireMany), { splits: THREE_SHARDS }),
  scene('the feed reports each way to empty its bucket', inOwnBucket(emptyUnderFeed)),
  scene("the masters' counts of keys add up to those of the cluster", inScratchDatabase(countAtMasters), {
    nodes: 3,
    splits: THREE_SHARDS,
  }),
];

export function feedPosition(t: Talk): Reply {
  return (t.ask(['FEED', '$']) as readonly Reply[])[0];
}

/** The type and key of each change since then, read in pages; or the error. */
export function changesSince(t: Talk, position: Reply): Reply {
  const page = t.ask(['FEED', `${position}`, 'LIMIT', '3']);
  if (page instanceof ErrorReply) return page;
  const [next, changes] = page as readonly [Reply, readonly (readonly Reply[])[]];
  return changes.length === 0
    ? []
    : [...changes.flatMap((change) => change.slice(1, 3)), ...[changesSince(t, next)].flat()];
}

/** The patterns end on both sides of 32 and 64 places, and the prefixes with the highest byte. */
function matchLongPatterns(t: Talk): void {
  const lengths = [30, 31, 32, 33, 63, 64, 65];
  const keys = [
    ...lengths.flatMap((length) => ['y', 'z'].map((end) => end.padStart(length, 'x'))),
    'p\xff',
    'p\xff\xff0',
    'q',
    '\xff',
    '\xff\0',
  ].sort();
  const patterns = [
    ...lengths.flatMap((length) =>
      ['', '*z', '[^y]', 'y*'].map((end) => `?${'x'.repeat(length - 2)}?${end}`),
    ),
    ...['p\xff*', 'p\xff\xff*', '\xff*', '[q-\xff]', '?\0'],
  ];
  t.expect('OK', ['MSET', ...keys.flatMap((key) => [key, 'v'])]);
  for (const pattern of patterns) {
    const expression = new RegExp(`^${pattern.replaceAll('?', '.').replaceAll('*', '.*')}$`);
    t.expect(
      keys.filter((key) => expression.test(key)),
      ['KEYS', pattern],
    );
  }
}

/** Keys that differ in one byte, or have lengths around 128 or one hash, stay apart in transactions and feeds. */
function tellApart(t: Talk): void {
  const keys = [
    ...[3, 2052, 2053, 4098].flatMap((at) =>
      ['x', 'y'].map((byte) => `${'{a}'.padEnd(at, '_')}${byte}`.padEnd(4099, '_')),
    ),
    ...times(12, (at) => '{b}'.padEnd(117 + at, '_')),
  ];
  const position = feedPosition(t);
  const [one, other] = COLLIDING;
  expectLast(t, [
    transactionOf([...keys, ...keys].map((key) => ['INCR', key])),
    [1, 2].flatMap((count) => keys.map(() => count)),
  ]);
  t.compare(changesSince(t, position), inAnyOrder(keys.map((key) => ['set', key])));
  expectLast(
    t,
    ['USE collisions', 'OK'],
    [
      transactionOf(`SET ${one} 5; INCR ${other}; INCR ${other}; INCR ${one}; DEL ${one}; INCR ${other}`),
      ['OK', 1, 2, 6, 1, 3],
    ],
    [`MGET ${one} ${other}`, [null, '3']],
    [`DEL ${other}`, 1],
  );
}

/** A transaction writes in a scattered order between stored keys, and its scans show both. */
function scanOwnWrites(t: Talk): void {
  const nameOf = (number: number): string => `k${100 + (number % 101)}`;
  const model = new Map(times(40, (at) => [nameOf(5 * at), 'old']));
  t.expect('OK', ['MSET', ...[...model].flat()]);
  const steps = times(150, (at): readonly [string, Expected] => {
    const key = nameOf(37 * at * at + at);
    const entries = [...model].filter(([name]) => name >= 'k110' && name < 'k190').sort();
    if (at % 50 === 24) return ['RANGE k110 k190', [null, entries.flat()]];
    if (at % 50 === 49) return ['RANGE k110 k190 REVERSE', [null, entries.reverse().flat()]];
    if (at % 4 === 0) return [`DEL ${key}`, Number(model.delete(key))];
    model.set(key, `${at}`);
    return [`SET ${key} ${at}`, 'OK'];
  });
  expectLast(
    t,
    [transactionOf(steps.map(([command]) => command).join('; ')), steps.map(([, answer]) => answer)],
    ['RANGE - +', [null, [...model].sort().flat()]],
  );
}

/** The feed reports each expired key, though nobody reads it. A key whose expiry was changed stays. */
function expireMany(t: Talk): void {
  const { world } = t.state;
  const keys = times(EXPIRING_KEYS, (at) => `{b}${at}`);
  const changes = callsOf(`PERSIST ${keys[0]}; EXPIRE ${keys[1]} 99; SET ${keys[2]} v; RENAME ${keys[3]} b`);
  t.expect(
    null,
    scriptOf(`for i = 0, ${keys.length - 1} do call('SET', '{b}' .. i, 'v', 'PX', 300) end ${changes}`),
  );
  const position = feedPosition(t);
  world.advance(1400);
  t.compare(changesSince(t, position), inAnyOrder(['b', ...keys.slice(4)].map((key) => ['delete', key])));
  t.expect(keys.slice(0, 3), ['KEYS', '*']);
}

function emptyUnderFeed(t: Talk): void {
  for (const words of [['FLUSHDB'], ['DROP', 'BUCKET', 'own'], ['FLUSHALL']]) {
    t.expect('OK', ['SET', 'k', 'v']);
    const position = feedPosition(t);
    t.expect('OK', words);
    t.compare(changesSince(t, position), ['drop', null], words);
  }
}

/** Each node has a replica of every shard, and must count only those that it leads. */
function countAtMasters(t: Talk): void {
  const keys = times(30, (at) => `k${at}`);
  t.expect('OK', ['MSET', ...keys.flatMap((key) => [key, 'v'])]);
  const counts = [1, 2, 3].map((id) => {
    const line = fieldsOf(t.as(`counter@${id}:cluster`).ask(['INFO', 'keyspace'])).get(`db${SCRATCH}`);
    return Number(/^keys=(\d+)/.exec(`${line}`)?.[1] ?? 0);
  });
  t.compare(
    counts.reduce((sum, count) => sum + count),
    keys.length,
  );
  t.expect('OK', ['FLUSHDB']);
}

/** When old changes are forgotten, a feed is whole or refused, and WATCH still notices a key that came and went. */
function floodFeed(t: Talk): void {
  const tag = times(999, (at) => `{${at}}`).find((key) => slotOfKey(key) < NARROW_SLOTS);
  const keys = times(7, (at) => `${tag}${at}`.padEnd(FLOOD_KEY_BYTES, '_'));
  for (const flood of [keys.slice(0, 3), keys]) {
    expectLast(t, [`WATCH ${tag}; SET ${tag} v; DEL ${tag}`, 1]);
    const positions = flood.map((key) => {
      const position = feedPosition(t);
      t.expect('OK', ['SET', key, 'v']);
      return position;
    });
    expectLast(t, [transactionOf(`SET ${tag} v`), null]);
    for (const [at, position] of positions.entries()) {
      const changes = changesSince(t, position);
      const isForgotten = changes instanceof ErrorReply && at < flood.length - 2;
      t.compare(
        changes,
        isForgotten ? new Refusal('not kept any more') : flood.slice(at).flatMap((key) => ['set', key]),
      );
    }
  }
}

/** Durations stay accurate to 1 %, points in time follow the clock, and the node logs each change once. */
function setClockBack(t: Talk): void {
  const { state } = t;
  const { world } = state;
  const { hooks } = world.lifecycle;
  const { onLog } = hooks;
  const events: string[] = [];
  hooks.onLog = (machine, event, fields) => {
    if (event.startsWith('clock-')) events.push(event);
    onLog(machine, event, fields);
  };
  state.onFault('wall-jump', [1]);
  for (const ms of [-CLOCK_OFF_MS, CLOCK_OFF_MS, -CLOCK_OFF_MS, CLOCK_OFF_MS]) {
    lastReply(t, 'SET timed v PX 10000');
    world.inject({ kind: 'wall-jump', node: 1, ms });
    for (const leftMs of [8900, 7800]) {
      world.advance(1100);
      expectLast(t, ['INCR n; PTTL timed', between(leftMs - 150, leftMs + 30)]);
    }
    const atMs = Math.floor(world.machine(1).clock.wallMs()) + 5000;
    expectLast(t, [`SET dated v PXAT ${atMs}; PTTL dated`, between(4800, 5100)]);
  }
  hooks.onLog = onLog;
  t.compare(events, Array(4).fill('clock-followed'));
}
