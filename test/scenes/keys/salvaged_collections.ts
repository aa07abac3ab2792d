/**
 * A repair may lose any record of a collection, or bring an older version of it back. It must keep a whole collection, and either
 * delete and name a damaged one, or leave one whose reads agree with each other. The records lie in memory, apart from the cluster.
 */

import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import type { Talk } from '../../../sim/database/explore/talks/talk.ts';
import { bytesOf, groupsOf, textOf } from '../../../sim/database/model/reply.ts';
import { assert } from '../../../src/base/assert.ts';
import { repairCollections } from '../../../src/kinds/repair_collections.ts';
import { Draft } from '../../../src/kv/drafts/draft.ts';
import { isPoint, runPoint } from '../../../src/kv/operations/operation.ts';
import { emptyCatalogue, ownerKey, recordsIn } from '../../../src/kv/records/collections.ts';
import { Owner, rangeOf, storeKey, userRange } from '../../../src/kv/records/key_space.ts';
import type { Cells } from '../../../src/kv/records/key_value_store.ts';
import { LiveKeys } from '../../../src/kv/records/live_keys.ts';
import type { Result } from '../../../src/kv/requests/result.ts';
import { isWork } from '../../../src/kv/slices.ts';
import { finish } from '../../../src/kv/work.ts';
import { DEFAULT_LIMITS } from '../../../src/protocol/command.ts';
import { makeCommand } from '../../../src/protocol/command_table.ts';
import { COMMAND_TABLE } from '../../../src/server/features/command_table.ts';
import { scene } from '../rigs/scene.ts';

/** Answers with a flat list. */
type Run = (command: string, nowMs?: number) => string[];

interface Sample {
  /** These run for each of `MEMBERS`, which replaces `#`. */
  readonly build: string;
  /** Most leave the sizes of the records as they were, which makes an old one hard to notice. */
  readonly changes: readonly string[];
  /** Two ways to read the same. */
  views(run: Run): [string[], string[]];
}

const BUCKET = 'default';
const MEMBERS = times(16, (at) => `${10 + at}`);
const NO_BYTES = new Uint8Array(0);
const NO_RECORDS: Cells = {
  get: () => null,
  peek: () => null,
  put() {},
  delete() {},
  deleteRange() {},
  iterator: () => ({
    next: () => false,
    nextWithin: () => 'end',
    records: 0,
    key: () => NO_BYTES,
    value: () => NO_BYTES,
    peek: () => NO_BYTES,
    seek() {},
    randomKey: () => null,
    close() {},
    [Symbol.dispose]() {},
  }),
};

const SAMPLES: Readonly<Record<string, Sample>> = {
  list: {
    build: 'LPUSH k # #-long-element',
    changes: ['LSET k 0 another-element', 'LPOP k 3', 'LINSERT k AFTER 15 x'],
    views: (run) => [run('LRANGE k 0 -1'), times(Number(run('LLEN k')), (at) => run(`LINDEX k ${at}`)[0])],
  },
  set: {
    build: 'SADD k # 1#',
    changes: [
      'SREM k 10 11 12 13 14 15; SADD k 30 31 32 33 34 35',
      ...MEMBERS.slice(6).map((name) => `SREM k ${name} 1${name}; SADD k ${Number(name) + 50} 2${name}`),
      'SADD k 40 41 42 43 44 45 46 47 48 49',
    ],
    views: (run) => [run('SCARD k'), run(`SREM k ${run('SMEMBERS k').join(' ')}`)],
  },
  zset: {
    build: 'ZADD k # #',
    changes: ['ZADD k 10.5 10 17.5 17 25.5 25', 'ZADD k 12 11 11 12', 'ZREM k 20'],
    views: (run) => [
      run('ZRANGE k 0 -1 WITHSCORES'),
      run('ZRANGE k 0 -1').flatMap((member) => [member, ...run(`ZSCORE k ${member}`)]),
    ],
  },
  hash: {
    build: 'HSET k # v lasting v; HPEXPIREAT k #0 FIELDS 1 #',
    changes: [
      ...MEMBERS.slice(0, 6).map((name) => `HPEXPIREAT k ${name}5 FIELDS 1 ${name}`),
      ...['20', '21', '22'].map(
        (name) =>
          `HDEL k ${name}; HSET k ${Number(name) + 10} v; HPEXPIREAT k ${name}0 FIELDS 1 ${Number(name) + 10}`,
      ),
    ],
    views(run) {
      const names = run('HKEYS k');
      run(`HPEXPIREAT k 5000 FIELDS ${names.length} ${names.join(' ')}`);
      return [run('HLEN k', 999), [`${names.length}`]];
    },
  },
  stream: {
    build: 'XADD k # f v; XGROUP CREATE k g 0; XGROUP CREATE k a 0; XREADGROUP GROUP g c STREAMS k >',
    changes: [
      'XCLAIM k g d 0 11 13 15',
      'XCLAIM k g d 0 12; XCLAIM k g c 0 13',
      'XACK k g 20',
      'XACK k g 21; XCLAIM k g c 0 20 FORCE',
      'XADD k 26 f v',
      'XADD k 26-1 f v; XDEL k 26-0',
      'XADD k 26-2 f v; XDEL k 26-1',
    ],
    views: (run) => [
      [
        ...groupsOf(run('XPENDING k g - + 99'), 4)
          .map(([id, owner]) => `${owner} ${id}`)
          .sort(),
        ...run('XADD k 26-* f v'),
      ],
      [
        ...['c', 'd'].flatMap((owner) =>
          groupsOf(run(`XPENDING k g - + 99 ${owner}`), 4).map(([id]) => `${owner} ${id}`),
        ),
        run('XREVRANGE k + - COUNT 1')[0],
      ],
    ],
  },
};

export const SCENES = Object.entries(SAMPLES).map(([type, sample]) =>
  scene(`a repair keeps a ${type} consistent, or deletes and names it`, (t) => salvage(t, sample), {
    tiny: ['tree-node', 'tree-inline'],
  }),
);

function salvage(t: Talk, { build, changes, views }: Sample): void {
  const [store, key] = [new Draft(NO_RECORDS), storeKey(BUCKET, bytesOf('k'))];
  const write = (script: string): void => {
    for (const command of script.split('; ')) runOn(store, command);
    t.compare(repairCollections(store).deleted.length, 0, [script]);
  };
  const repairedWith = (record: string, value: string | undefined): Draft => {
    const copy = new Draft(store);
    if (value === undefined) copy.delete(bytesOf(record));
    else copy.put(bytesOf(record), bytesOf(value));
    const { ids, deleted } = repairCollections(copy);
    const kept = Number(copy.has(key));
    t.compare(
      [ids.size, Number(copy.has(ownerKey(key))), deleted.map((one) => textOf(one.key))],
      [kept, kept, kept ? [] : [textOf(key)]],
    );
    return copy;
  };
  write(`SET a v; SADD b m; ${MEMBERS.map((member) => build.replaceAll('#', member)).join('; ')}`);
  const members = [...recordsIn(store, rangeOf(Owner.Members))].filter(([, value]) => value.length > 0);
  if (members.length === 0) t.fail('the collection has no records of members to lose');
  for (const record of [key, ...members.map(([name]) => name)])
    if (repairedWith(textOf(record), undefined).has(key))
      t.fail('the repair has kept a key that lacks a record');
  for (const change of changes) {
    const before = recordsOf(store);
    write(change);
    for (const [record, value] of recordsOf(store)) {
      if (before.get(record) === value) continue;
      const copy = repairedWith(record, before.get(record));
      if (copy.has(key)) t.compare(...views((command, nowMs) => runOn(copy, command, nowMs)), [change]);
    }
  }
  // The source of a RENAME comes back. Two keys must not share records.
  const source = new Uint8Array(store.get(key) ?? []);
  runOn(store, 'RENAME k l');
  store.put(key, source);
  t.compare([repairCollections(store).deleted.length, runOn(store, 'EXISTS a b k l')], [1, ['3']]);
}

function recordsOf(store: Draft): Map<string, string> {
  const records = [userRange, rangeOf(Owner.Members)].flatMap((range) => [...recordsIn(store, range)]);
  return new Map(records.map(([key, value]) => [textOf(key), textOf(value)]));
}

function runOn(store: Draft, text: string, nowMs = 1): string[] {
  const [verb, ...args] = text.split(' ').map((word) => new Uint8Array(bytesOf(word)));
  const context = {
    ...DEFAULT_LIMITS,
    commands: COMMAND_TABLE,
    bucket: BUCKET,
    used: [],
  };
  const command = makeCommand(verb, args, context);
  assert(command.verb === 'ask' && isPoint(command.request), 'the command names its keys', { text });
  const keys = new LiveKeys(store, {
    nowMs,
    wallOffsetMs: 0,
    drops: new Map(),
    nextDueMs: 0,
    catalogue: emptyCatalogue(),
    shard: null,
  });
  keys.revision = 1;
  const started = runPoint(keys, command.request);
  return flatten(isWork(started) ? finish(started) : started);
}

function flatten(result: Result): string[] {
  // Names at the start of a map only choose a form for RESP3.
  if (result.type === 'map' && result.items.at(0)?.type === 'names') return flatten(result.items[1]);
  if ('items' in result) return result.items.flatMap(flatten);
  if ('value' in result)
    return [result.value instanceof Uint8Array ? textOf(result.value) : `${result.value}`];
  return [result.type === 'count' ? `${result.count}` : result.type === 'word' ? result.word : result.type];
}
