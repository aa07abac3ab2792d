/** The requests of a driver that last: streams with their credit, waits, the queue of a lock, and the map (docs/protocol.md). */

import { between, satisfying, textLike } from '../../../sim/database/explore/talks/talk.ts';
import { bytesOf, type Expected, Refusal, type Reply } from '../../../sim/database/model/reply.ts';
import { ANY_LIST } from '../rigs/cases.ts';
import {
  type Body,
  command,
  DENIED,
  DriverLine,
  LOGIN,
  NO,
  operation,
  PING,
  REVISION,
  relay,
  subscription,
  WRITTEN,
  YES,
} from '../rigs/driver_line.ts';
import { numbered } from '../rigs/tables.ts';
import { BUCKET, PROMPT_MS, SILENCE_MS, type Visit, visit } from '../rigs/visit.ts';

const [bucket, key] = [BUCKET, bytesOf('k')];
const SOME_TEXT = textLike(/./);
const ENDED = new Refusal('UNAVAILABLE retryable:');
/** The longest `AwaitChange`. */
const AWAIT_MS = 10_000;
/** A waiter loses its place this long after an answer that no request follows. */
const FOLLOW_UP_MS = 1000;

const NARROW = { splits: [8000], tiny: ['driver-page', 'driver-first', 'driver-wakes', 'driver-message'] };

export const SCENES = [
  visit("a driver's scan sends pages only for credit", (v) => scan(v, { reverse: false }), NARROW),
  visit("a driver's scan in reverse sends pages only for credit", (v) => scan(v, { reverse: true }), NARROW),
  visit("a driver's feed shows each change, and only while its user may read", feed),
  visit("a driver's feed shows each change across shards", feed, NARROW),
  visit('a wait for a change ends with that change, or after ten seconds', awaitChanges),
  visit('a wait for a change ends with that change across shards', awaitChanges, NARROW),
  visit('each subscription of a driver has its own credit, end and rights', subscribe, NARROW),
  visit("a driver's pop takes nothing after its wait has ended", (v) => pop(v, 'called')),
  visit('a relayed pop takes nothing after its wait has ended', (v) => pop(v, 'relayed')),
  ...(['acquires', 'cancels', 'leaves', 'sleeps'] as const).map((how) =>
    visit(`waiters get a lock in their order when the first one ${how}`, (v) => queueForLock(v, how)),
  ),
  visit('a split reaches the drivers that have asked for maps', pushMap, { splits: [] }),
];

function scan(v: Visit, { reverse }: { reverse: boolean }): void {
  const line = new DriverLine(v);
  const keys = ['a', 'b', 'b\0', 'b1', 'b\xff', 'c', 'hash'];
  v.run(['MSET', ...keys.slice(0, -1).flatMap((name) => [name, name.slice(1)])], 'HSET hash f v');
  const ranges: readonly {
    start?: string;
    end?: string;
    prefix?: string;
    limit?: number;
    keysOnly?: boolean;
  }[] = [
    {},
    { limit: 1 },
    { limit: 4, keysOnly: true },
    { prefix: 'b' },
    { start: 'b', end: 'c', limit: 9 },
    { prefix: 'b', start: 'b1' },
    { end: '' },
  ];
  for (const { start = '', end, prefix = '', limit = 0, keysOnly = false } of ranges) {
    const bounds = {
      start: bytesOf(start),
      prefix: bytesOf(prefix),
      ...(end !== undefined && { end: bytesOf(end) }),
    };
    const id = line.send({ case: 'scan', value: { bucket, ...bounds, limit, keysOnly, reverse } });
    const entries: Reply[] = [];
    for (let pages = 1; entries.length <= keys.length; pages++) {
      const [page, next] = line.expectNext(id, ANY_LIST) as [Reply[], Reply];
      entries.push(...page);
      if (next === null) break;
      if (pages % 2 === 1) continue;
      line.expectSilence(id);
      line.credit(id, 2);
    }
    const inside = (reverse ? keys.toReversed() : keys).filter(
      (name) => name >= start && name < (end ?? '~') && name.startsWith(prefix),
    );
    v.compare(
      entries,
      inside
        .slice(0, limit || undefined)
        .map((name) => [name, keysOnly || name === 'hash' ? null : name.slice(1)]),
    );
  }
}

/** A feed shows each change promptly, again from an earlier position, and only while its user may read. */
function feed(v: Visit): void {
  v.setUser('resetkeys ~{k}? ~other');
  const line = new DriverLine(v, LOGIN);
  const from = (position: string): number =>
    line.send({ case: 'feed', value: { bucket, prefix: bytesOf('{k}'), position } });
  const expectChanges = (id: number, expected: readonly Expected[]): void => {
    const changes: Reply[] = [];
    for (let pages = 0; changes.length < expected.length && pages <= 2 * expected.length; pages++) {
      changes.push(...(line.expectNext(id, ANY_LIST, PROMPT_MS) as Reply[][])[0]);
      line.credit(id);
    }
    v.compare(changes, expected);
  };
  v.run('SET {k}d 1');
  const live = from('');
  const [, start] = line.expectNext(live, [[], SOME_TEXT], PROMPT_MS) as string[];
  const [revision] = v.run(
    'SET {k}a 1 REV',
    'SET other 1',
    'SET {k}hidden 1',
    ['SET', '{k}b', ''],
    'HSET {k}h f v',
    'DEL {k}d',
  );
  const changes = [
    ['PUT', '{k}a', '1', '', Number(revision)],
    ['PUT', '{k}b', '', '', REVISION],
    ['PUT', '{k}h', '', 'hash', REVISION],
    ['DELETE', '{k}d', '', '', REVISION],
  ];
  expectChanges(live, changes);
  line.cancel(live);
  line.unread.length = 0;
  const resumed = from(start);
  expectChanges(resumed, changes);
  if (v.state.setup.splits === undefined) {
    v.run(`DROP BUCKET ${BUCKET}`);
    expectChanges(resumed, [['DROP', '', '', '', REVISION]]);
    v.run('SET other 2');
    line.expectNext(resumed, [[], SOME_TEXT]);
  }
  line.credit(resumed, 9);
  v.setUser('-feed');
  v.run('SET {k}a 2');
  line.expectNext(resumed, DENIED);
  line.expectSilence(live);
}

function awaitChanges(v: Visit): void {
  const line = new DriverLine(v);
  const wait = (name: string, revision: Reply): number =>
    line.send({
      case: 'awaitChange',
      value: { bucket, key: bytesOf(name), revision: BigInt(Number(revision)) },
    });
  const [a, b] = v.run('SET a 1 REV', 'SET b 1 REV');
  const [idle, cancelled, changed, deleted, made] = [
    wait('idle', 0),
    wait('a', a),
    wait('a', a),
    wait('b', b),
    wait('c', 0),
  ];
  line.expectNext(wait('a', 0), [1, '1', Number(a), 0], PROMPT_MS);
  line.expectSilence(changed);
  line.cancel(cancelled);
  v.run('SET a 2');
  line.expectNext(changed, [1, '2', REVISION, 0], PROMPT_MS);
  v.run('DEL b', 'SET c 3');
  line.expectNext(deleted, NO, PROMPT_MS);
  line.expectNext(made, [1, '3', REVISION, 0], PROMPT_MS);
  line.expectSilence(cancelled);
  line.expectSilence(idle);
  line.expectNext(idle, NO, AWAIT_MS);
}

/** Each stream of a connection has its own credit, end and rights. */
function subscribe(v: Visit): void {
  v.setUser('resetchannels &v:*');
  const line = new DriverLine(v, LOGIN);
  line.expectAll([
    [subscription('v:a', 'other'), DENIED],
    [subscription('v:a*'), DENIED],
  ]);
  const [named, matched] = [line.send(subscription('v:a', 'v:b', 'v:a')), line.send(subscription('v:*'))];
  for (const id of [named, matched]) line.expectNext(id, []);
  line.expect(command('PUBLISH v:a first'), 2);
  for (const id of [named, matched]) line.expectNext(id, ['v:a first']);
  const messages = numbered('v:b ', 5);
  v.run(...messages.map((text) => `PUBLISH ${text}`));
  for (const id of [named, matched]) {
    const received: Reply[] = [];
    while (received.length < messages.length) {
      line.expectSilence(id);
      line.credit(id);
      received.push(
        ...(line.expectNext(
          id,
          satisfying('messages', (reply) => Array.isArray(reply) && reply.length > 0),
        ) as Reply[]),
      );
    }
    v.compare(received, messages);
  }
  line.cancel(matched);
  v.expect(1, ['PUBLISH', 'v:b', 'withheld']);
  v.setUser('resetchannels &v:a');
  line.credit(named);
  line.expectNext(named, DENIED);
  v.expect(0, ['PUBLISH', 'v:a', 'unheard']);
}

/** A wait lasts as long as it may, and one that has ended takes nothing. */
function pop(v: Visit, way: 'called' | 'relayed'): void {
  v.setUser('+@all');
  const waiting = (name: string): Body =>
    way === 'relayed' ? relay(`BLPOP ${name} 0`) : command(`BLPOP ${name} 0`, AWAIT_MS);
  const [line, leaving] = [0, 1].map(() => new DriverLine(v, { ...LOGIN, features: ['relay'] }));
  for (const [seconds, waitMs, timeoutMs] of [
    [0.2, 9000, 0],
    [0, 200, 0],
    [0, 9000, 400],
  ]) {
    const startUs = v.state.nowUs;
    line.expect(command(`BLPOP none ${seconds}`, waitMs), null, { timeoutMs });
    v.compare((v.state.nowUs - startUs) / 1000, between(100, 390));
  }
  const [cancelled, revoked, served] = ['a', 'b', 'c'].map((name) => line.send(waiting(name)));
  const left = leaving.send(waiting('a'));
  line.expectSilence(served);
  line.cancel(cancelled);
  leaving.endpoint.endSending();
  leaving.expectNext(left, ENDED);
  v.setUser('resetkeys ~a ~c');
  v.run('RPUSH a x', 'RPUSH b x', 'RPUSH c x');
  line.expectNext(served, way === 'relayed' ? '*2 $1 c $1 x' : ['c', 'x']);
  line.expectNext(revoked, ENDED);
  v.compare(v.run('LLEN a', 'LLEN b', 'LLEN c'), [1, 1, 0]);
}

/** Waiters get the lock in the order of their tickets, however the first one leaves the queue. */
function queueForLock(v: Visit, how: 'acquires' | 'cancels' | 'leaves' | 'sleeps'): void {
  const name = how === 'cancels' ? BUCKET.padEnd(255, '_') : BUCKET;
  const acquire = (ticket = ''): Body =>
    operation(
      'k',
      {
        case: 'put',
        value: { ticket: bytesOf(ticket), ttlMs: 60_000n, condition: { case: 'ifExists', value: false } },
      },
      name,
    );
  const wait = (ticket: string): Body => ({
    case: 'awaitChange',
    value: { bucket: name, key, revision: 7n, ticket: bytesOf(ticket) },
  });
  const [release, refused] = [operation('k', { case: 'delete', value: {} }, name), [0, SOME_TEXT, 0, 0]];
  const [first, second] = [new DriverLine(v), new DriverLine(v)];
  v.undoing.add(`DROP BUCKET ${name}`);
  second.expect(acquire(), WRITTEN);
  const [early, late] = [0, 1].map(() => (first.expect(acquire(), refused) as string[])[1]);
  first.expect(acquire(early), [0, early, 0, 0]);
  if (how === 'acquires') first.expect(wait(early), [1, '', 7, 0]);
  const [behind, ahead] = [second.send(wait(late)), first.send(wait(early))];
  first.expectSilence(ahead);
  if (how === 'acquires') v.state.world.advance(FOLLOW_UP_MS);
  if (how === 'cancels') first.cancel(ahead);
  if (how === 'leaves') first.endpoint.destroy();
  second.expect(release, YES);
  second.expect(acquire(), refused);
  if (how === 'acquires' || how === 'sleeps') {
    first.expectNext(ahead, NO, PROMPT_MS);
    second.expectSilence(behind);
  }
  if (how === 'acquires') {
    first.expect(acquire(early), WRITTEN);
    first.expect(release, YES);
  }
  second.expectNext(behind, NO, PROMPT_MS + (how === 'sleeps' ? FOLLOW_UP_MS : 0));
  second.expect(acquire(late), WRITTEN);
  second.expect(release, YES);
  second.expect(acquire(), WRITTEN);
}

/** A split reaches the connections that have asked for maps, whichever others come and go. */
function pushMap(v: Visit): void {
  const { state } = v;
  const slot = 1234;
  const [line, plain] = [new DriverLine(v, { features: ['shard-map'] }), new DriverLine(v)];
  state.isRearranged = true;
  v.expect('OK', ['SHARD', 'SPLIT', 'AT', `${slot}`]);
  state.world.advance(SILENCE_MS);
  new DriverLine(v).endpoint.destroy();
  const isKnown = (): boolean =>
    line.unread.some(
      ({ body }) =>
        body.case === 'shardMap' &&
        body.value.shards.some(
          ({ firstSlot, leader }) => firstSlot === slot && body.value.nodes.some(({ id }) => id === leader),
        ),
    );
  v.waitFor('a map with the new shard and its leader', isKnown, AWAIT_MS);
  plain.expectSilence(0);
  plain.expect(PING, 'pong');
}
