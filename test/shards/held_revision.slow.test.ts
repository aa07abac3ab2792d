/** What a split cluster must keep as it was while the last release may still be a member. */

import { expect, it } from 'vitest';
import { OLDEST_PEER_REVISION } from '../../src/base/peer_revision.ts';
import { changeOf } from '../../src/kv/reads/change_pages.ts';
import { itemsOf } from '../../src/kv/requests/division.ts';
import { pretendUnionIsNew } from '../newest_request.ts';
import { keyIn, ShardRig } from './rig.ts';

const HELD = { holdRevision: OLDEST_PEER_REVISION };
const REFUSAL = 'finish the upgrade first';
const [A, B] = [keyIn(0, 2, 'a'), keyIn(1, 2, 'b')];

function split() {
  const rig = new ShardRig(1, HELD);
  rig.operate('SHARD SPLIT INTO 2');
  const client = rig.client();
  expect(client.ask(`ZADD ${A} 3 m`)).toBe(1);
  return { rig, client };
}

it('a session cannot write a newer request', () => {
  using _ = pretendUnionIsNew();
  const { client } = split();
  expect(
    client.ask(`SESSION DO ${client.ask('SESSION OPEN')} 1 ZUNIONSTORE ${A} 1 ${A} AGGREGATE COUNT`),
  ).toContain(REFUSAL);
  expect(client.ask(`ZSCORE ${A} m`)).toBe('3');
});

it('a script with a newer request fails alone in its round', () => {
  using _ = pretendUnionIsNew();
  const { rig, client } = split();
  // A slow disk makes the first round last, so that the other two scripts share the next.
  rig.machine(1).disk.setFaults({ syncUs: { min: 60_000, max: 60_000 } });
  rig.client().send(['EVAL', 'return 1', '2', A, B]);
  rig.run(5);
  const other = rig.client();
  client.send([
    'EVAL',
    "return redis.call('ZUNIONSTORE', KEYS[1], 1, KEYS[1], 'AGGREGATE', 'COUNT')",
    '2',
    A,
    B,
  ]);
  other.send(['EVAL', "return redis.call('INCR', KEYS[2])", '2', A, B]);
  expect([client.next(), other.next()]).toEqual([expect.stringContaining(REFUSAL), 1]);
});

it("events come in Redis' order, but have the ids that the last release gives them", () => {
  const rig = new ShardRig(1, HELD);
  const client = rig.client();
  client.pipeline('CONFIG SET notify-keyspace-events EAn', 'RPUSH {q}a 1');
  const { first } = rig.shardsOf(1);
  const since = first.store.appliedIndex;
  client.pipeline(
    'MULTI',
    'LMOVE {q}a {q}b RIGHT LEFT',
    'LMOVE {q}b {q}b RIGHT LEFT',
    'RENAME {q}b {q}c',
    'EXEC',
  );
  let events: string[] = [];
  first.router.route(
    [{ type: 'feed', bucket: 'default', since, prefix: new Uint8Array(0), limit: 100, of: 'events' }],
    ([page]) => {
      events = itemsOf(itemsOf(page)[1])
        .map(changeOf)
        .map(({ id, name }) => `${name} ${id.split('.')[2]}`);
    },
  );
  rig.run(100);
  expect(events.join(', ')).toBe(
    'new 3, lpush 4, rpop 1, del 2, lpush 6, rpop 5, new 8, rename_from 7, rename_to 9',
  );
});
