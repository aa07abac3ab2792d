/** Dictionaries of suggestions. */
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Reply } from '../../sim/database/model/reply.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { repairCollections } from '../../src/kinds/repair_collections.ts';
import { Dictionary } from '../../src/kinds/suggestions/dictionary.ts';
import { keysIn, memberRange } from '../../src/kv/records/collections.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { loneMachine } from './lone_machine.ts';
import { DUMP_OF_REDIS } from './suggestions_dump.ts';

function plain(result: Result): Reply {
  if (result.type === 'list') return result.items.map(plain);
  if (result.type === 'value') return result.value && fromUtf8(result.value);
  return result.type === 'count'
    ? result.count
    : result.type === 'double'
      ? `${result.value}`
      : expect.fail(JSON.stringify(result));
}

it.each([
  ['equal', () => 1],
  ['rising', (at: number) => at],
])('reads a small part of a dictionary with %s weights for a prefix that all have', (_name, weightOf) => {
  const { run } = loneMachine();
  for (let at = 0; at < 3000; at++) run(`FT.SUGADD d a${at} ${weightOf(at)}`);
  const read = vi.spyOn(Dictionary.prototype, 'itemsIn');
  onTestFinished(() => read.mockRestore());
  expect(plain(run('FT.SUGGET d a'))).toHaveLength(5);
  expect(read.mock.results.flatMap(({ value }) => value).length).toBeLessThan(300);
});

describe('on shards', () => {
  const rig = new ShardRig(3);
  const client = rig.client();
  rig.operate('SHARD SPLIT INTO 2');
  const [here, there] = [keyIn(0, 2), keyIn(1, 2)];
  const listed = (key: string) => client.ask(['FT.SUGRANGE', key, '', '10']);
  const LISTED = ['Gießen', '2', '35390', 'gift', '0', null, 'Ginsheim', 'inf', null];
  beforeEach(() => {
    client.pipeline(
      'FLUSHALL',
      `FT.SUGADD ${here} Gießen 2 PAYLOAD 35390`,
      `FT.SUGADD ${here} gift 0`,
      `FT.SUGADD ${here} Ginsheim inf`,
    );
  });

  it('ignores letter case, and takes a character of several bytes as one mistake', () => {
    client.ask(`FT.SUGADD ${here} Köln 1`);
    const replies = ['GIESS', 'koln', 'koln FUZZY', 'kööln FUZZY', 'köööln FUZZY'].map((words) =>
      client.ask(`FT.SUGGET ${here} ${words}`),
    );
    expect(replies).toEqual([['Gießen'], [], ['Köln'], ['Köln'], []]);
  });

  it('puts the whole prefix first, also if folding changes it', () => {
    client.pipeline(`FT.SUGADD ${there} straße 1`, `FT.SUGADD ${there} straßen 9`);
    expect(client.ask(`FT.SUGGET ${there} Straße`)).toEqual(['straße', 'straßen']);
  });

  it('is a key like others: it has a type and an expiry, and moves between shards', () => {
    const replies = client.pipeline(
      `EXPIRE ${here} 100`,
      `COPY ${here} ${there}`,
      `RENAME ${there} ${here}`,
      `TYPE ${here}`,
      `TTL ${here}`,
      `SADD ${here} a`,
    );
    expect(replies).toEqual([
      1,
      1,
      'OK',
      'trietype0',
      expect.closeTo(99, -1),
      expect.stringMatching(/^-WRONGTYPE/),
    ]);
    expect(listed(here)).toEqual(LISTED);
  });

  it("is restored from Redis' dump, and dumps what Redis does", () => {
    expect(client.ask(['RESTORE', there, '0', DUMP_OF_REDIS])).toBe('OK');
    expect(listed(there)).toEqual(['hello', '2', 'p']);
    const raw = rig.connect(1);
    // The version and the checksum follow.
    expect(raw.ask(`DUMP ${there}\r\n`)).toContain(DUMP_OF_REDIS.subarray(10, -10).toString('latin1'));
  });

  it.each([
    [`FT.SUGADD ${here} ${'x'.repeat(256)} 1`, /at most 255 characters/],
    [`FT.SUGADD ${here} a\0b 1`, /without a zero byte/],
    [`FT.SUGADD ${here} a nan`, /invalid score/],
    [`FT.SUGADD ${here} Ginsheim -inf INCR`, /not a number/],
    [`FT.SUGGET ${here} ${'x'.repeat(100)}`, /Invalid query/],
    [`FT.SUGGET ${here} g MAX 0`, /MAX/],
  ])('refuses bad input (%#), and changes nothing', (command, error) => {
    expect(client.ask(command)).toMatch(error);
    expect(listed(here)).toEqual(LISTED);
  });

  it("obeys a user's keys", () => {
    const replies = rig
      .client()
      .pipeline(
        `ACL SETUSER ann on nopass %R~${here} +@search`,
        'AUTH ann any',
        `FT.SUGLEN ${here}`,
        `FT.SUGDEL ${here} gift`,
        `FT.SUGGET ${there} g`,
      );
    expect(replies.slice(2)).toEqual([3, ...Array(2).fill(expect.stringMatching(/^-NOPERM/))]);
  });
});

it('is deleted by a repair if an older node has come back, and kept otherwise', () => {
  const { run, store } = loneMachine();
  for (let at = 0; at < 200; at++) run(`FT.SUGADD d a${at} 1`);
  const members = { gte: memberRange(0).gte, lt: memberRange(99).lt };
  const older = keysIn(store, members).map((key) => [key, new Uint8Array(store.get(key) ?? [])]);
  run('FT.SUGADD d a7 5');
  store.beginEntry(store.appliedIndex + 1);
  expect(repairCollections(store).deleted).toEqual([]);
  for (const [key, value] of older) store.put(key, value);
  expect(repairCollections(store).deleted).toHaveLength(1);
});
