/** Compaction rules and queries by labels give the same answers wherever their keys lie. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { keysIn } from '../../src/kv/records/collections.ts';
import { Owner, rangeOf } from '../../src/kv/records/key_space.ts';
import { keyIn, ShardRig } from './rig.ts';

const [A, B, C, D] = [0, 1, 2, 3].map((shard) => keyIn(shard, 4));
const NEAR = `{${A}}near`;

function samples(...numbers: number[]): (string | number)[][] {
  return numbers.flatMap((ms, at) => (at % 2 === 0 ? [[ms, `${numbers[at + 1]}`]] : []));
}

describe.each([
  ['one group', 1, false],
  ['four shards', 3, true],
  ['four shards on five nodes', 5, true],
])('in %s', (_name, nodes, isSplit) => {
  const rig = new ShardRig(nodes);
  if (isSplit) rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 4');
  const client = rig.client(nodes);
  const other = rig.client(1);
  const linksOf = (key: string) => {
    const info = client.ask(`TS.INFO ${key}`);
    const [source, rules] = ['sourceKey', 'rules'].map((name) => info[info.indexOf(name) + 1]);
    return [source, ...rules.map(([target]: string[]) => target)];
  };
  const range = (key: string, options = '') => client.ask(`TS.RANGE ${key} - +${options}`);

  beforeEach(() => {
    const created = client.pipeline(
      'FLUSHALL',
      `TS.CREATE ${A} DUPLICATE_POLICY LAST LABELS kind raw room hall`,
      `TS.CREATE ${B} LABELS kind sum room hall`,
      `TS.CREATE ${NEAR} LABELS kind max`,
      `TS.CREATERULE ${A} ${B} AGGREGATION sum 10`,
      `TS.CREATERULE ${A} ${NEAR} AGGREGATION max 20 5`,
    );
    expect(new Set(created)).toEqual(new Set(['OK']));
  });
  afterEach(() => rig.expectNoFailure());

  it('a pipeline keeps its order while its samples close buckets', () => {
    const adds = [1, 2, 11, 12, 25, 26, 31].map((ms) => `TS.ADD ${A} ${ms} ${ms}`);
    const replies = client.pipeline(
      ...adds,
      `TS.GET ${B} LATEST`,
      `TS.INCRBY ${A} 1 TIMESTAMP 32`,
      `TS.GET ${B}`,
    );
    expect(replies).toEqual([1, 2, 11, 12, 25, 26, 31, [30, '31'], 32, [20, '51']]);
    expect(range(B, ' LATEST')).toEqual(samples(0, 3, 10, 23, 20, 51, 30, 63));
    expect(client.ask(`READ STALE TS.GET ${B} LATEST`)[0]).toBe(30);
    expect(range(NEAR)).toEqual(samples(0, 2, 5, 12));
  });

  it('late samples and deletions correct the buckets', () => {
    client.ask(`TS.MADD ${[1, 11, 12, 21, 31, 41].map((ms) => `${A} ${ms} 1`).join(' ')}`);
    client.pipeline(`TS.ADD ${A} 2 5`, `TS.DEL ${A} 12 29`);
    expect(range(B)).toEqual(samples(0, 6, 10, 1, 30, 1));
    client.ask(`TS.DEL ${A} 40 +`);
    expect([range(B), client.ask(`TS.GET ${B} LATEST`)]).toEqual([samples(0, 6, 10, 1), [30, '1']]);
  });

  it.each([
    ['another slot', B, 'sum'],
    ['its slot', NEAR, 'max'],
  ])('TS.MADD writes a bucket between the samples of a target in %s', (_where, target, aggregator) => {
    client.pipeline(
      ...[B, NEAR].map((key) => `TS.DELETERULE ${A} ${key}`),
      `TS.CREATERULE ${A} ${target} AGGREGATION ${aggregator} 10`,
      `TS.ALTER ${target} RETENTION 50 DUPLICATE_POLICY SUM`,
      `TS.CREATE ${C}`,
    );
    const [source, own] = [A, target].map((key) => (ms: number, value: number) => `${key} ${ms} ${value}`);
    const closing = [own(1, 1), source(100, 2), `${C} 1 1`, source(110, 3), own(2, 1), own(100, 5)];
    const tooOld = expect.stringContaining('older than retention');
    expect(client.ask(`TS.MADD ${closing.join(' ')}`)).toEqual([1, 100, 1, 110, tooOld, 100]);
    expect([range(target), range(C)]).toEqual([samples(100, 7), samples(1, 1)]);
    const late = `TS.MADD ${[source(100, 4), own(100, 1), source(100, 6), own(100, 2)].join(' ')}`;
    const replies = client.pipeline('MULTI', `TS.INCRBY ${C} 1 TIMESTAMP 1`, late, 'EXEC');
    expect(replies[3]).toEqual([1, [100, 100, 100, 100]]);
    expect([range(target), range(C)]).toEqual([samples(100, 8), samples(1, 2)]);
  });

  it('a target keeps the buckets that its IGNORE would drop', () => {
    client.pipeline(
      `TS.ALTER ${B} DUPLICATE_POLICY LAST IGNORE 100 100`,
      `TS.MADD ${A} 1 1 ${A} 11 2 ${A} 21 3`,
    );
    expect(range(B)).toEqual(samples(0, 1, 10, 2));
  });

  it('transactions and scripts follow the rules', () => {
    const add = (ms: number) => `TS.ADD ${A} ${ms} 1`;
    expect(client.pipeline('MULTI', add(1), add(11), 'EXEC')[3]).toEqual([1, 11]);
    const watched = client.pipeline(`WATCH ${C}`, 'MULTI', add(21), `TS.GET ${B}`, 'EXEC');
    expect(watched[4]).toEqual([21, [10, '1']]);
    const source =
      "redis.call('TS.ADD', KEYS[1], 31, 1) return redis.call('TS.INCRBY', KEYS[1], 1, 'TIMESTAMP', 41)";
    expect(client.ask(['EVAL', source, '1', A])).toBe(41);
    expect(client.pipeline('MULTI', add(51), `INCR ${A}`, 'EXEC')[3]).toMatch(/^-EXECABORT/);
    expect(range(B)).toEqual(samples(0, 1, 10, 1, 20, 1, 30, 1));
  });

  it('a closed bucket breaks a watch of the target', () => {
    other.pipeline(`WATCH ${B}`, 'MULTI', `GET ${C}`);
    client.pipeline(`TS.ADD ${A} 1 1`, `TS.ADD ${A} 11 1`);
    expect(other.ask('EXEC')).toBe(null);
  });

  it('a rule follows its renamed ends, and ends with either', () => {
    client.pipeline(`TS.ADD ${A} 1 1`, `RENAME ${A} ${C}`, `RENAME ${B} {${B}}2`, `TS.ADD ${C} 11 1`);
    expect([linksOf(C), linksOf(NEAR)]).toEqual([[null, `{${B}}2`, NEAR], [C]]);
    client.pipeline(`COPY ${C} ${D}`, `TS.ADD ${D} 21 7`, `TS.ADD ${D} 31 7`);
    expect([range(`{${B}}2`), linksOf(D)]).toEqual([samples(0, 1), [null]]);
    client.pipeline(`DEL ${NEAR}`, `TS.CREATE ${NEAR}`, `TS.ADD ${C} 99 1`);
    expect([range(NEAR), linksOf(C)]).toEqual([[], [null, `{${B}}2`]]);
    client.ask(`DEL ${C}`);
    expect(client.ask(`TS.CREATERULE ${D} {${B}}2 AGGREGATION avg 5`)).toBe('OK');
  });

  it('a copied, moved or restored series has no links', () => {
    client.pipeline(`COPY ${A} ${C}`, `COPY ${A} {${A}}2`, `DEL ${A}`);
    for (const copy of [C, `{${A}}2`]) {
      expect(client.ask(`TS.GETLINKS ${copy}`)).toEqual([null]);
      client.ask(`RENAME ${copy} ${A}`);
      expect(linksOf(B)).toEqual([null]);
    }
    client.pipeline(`TS.CREATERULE ${A} ${B} AGGREGATION sum 10`, `MOVE ${B} 1`);
    expect(client.pipeline('SELECT 1', `TS.GETLINKS ${B}`, 'SELECT 0')[1]).toEqual([null]);
    const source = "return redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]))";
    expect(client.ask(['EVAL', source, '2', A, D])).toBe('OK');
    expect(client.ask(`TS.GETLINKS ${D}`)).toEqual([null]);
  });

  it('EXPORT reads either end of a rule', () => {
    const exporter = rig.client(nodes);
    exporter.send(`EXPORT ${A} 2`, `EXPORT ${B} 2`);
    rig.run(200);
    expect(exporter.raw.take().match(/TS.SETLINKS/g)).toHaveLength(2);
  });

  it('RENAME revives no rule that has ended', () => {
    const rule = (source: string) => [`TS.CREATE ${B}`, `TS.CREATERULE ${source} ${B} AGGREGATION sum 10`];
    // A names B and B names C, each in vain.
    client.pipeline(`DEL ${B}`, `TS.CREATE ${C}`, ...rule(C), `DEL ${C}`, `RENAME ${A} ${C}`);
    expect([linksOf(C), linksOf(B)]).toEqual([[null, NEAR], [null]]);
  });

  it('TS.SETLINKS needs the rights on the other ends', () => {
    client.pipeline(`ACL SETUSER owner on nopass +@all ~${A} %R~${B}`, `DEL ${A}`, `TS.CREATE ${A}`);
    const links = [`RULES ${B} sum 10 0 *`, `SOURCE ${C}`].map((words) => `TS.SETLINKS ${A} ${words}`);
    const [, ...replies] = rig.client(nodes).pipeline('AUTH owner any', ...links);
    expect(replies).toEqual([B, C].map((key) => expect.stringMatching(`^-NOPERM .*'${key}'`)));
    expect([client.ask(links[0]), linksOf(B)]).toEqual(['OK', [A]]);
  });

  it("a session's write follows a rule once, into any shard", () => {
    const session = client.ask('SESSION OPEN');
    const writes = [1, 11].map((ms) => `SESSION DO ${session} ${ms} TS.INCRBY ${A} 1 TIMESTAMP ${ms}`);
    for (const one of [client, other]) expect(one.pipeline(...writes)).toEqual([1, 11]);
    expect(range(B, ' LATEST')).toEqual(samples(0, 1, 10, 2));
  });

  it('a group rehearses writes only while it has a linked series', () => {
    const rehearses = () => {
      rig.run(1000);
      const groups = rig.machines.flatMap(({ id }) => {
        const { map, first } = rig.shardsOf(id);
        return isSplit ? map.all.flatMap(({ hosted }) => hosted ?? []) : [first];
      });
      return groups.some(({ stateMachine }) => stateMachine.hasLinkedKeys);
    };
    client.pipeline(`TS.DELETERULE ${A} ${B}`);
    expect(rehearses()).toBe(true);
    client.pipeline(`DEL ${NEAR}`, `TS.ADD ${A} 1 1`, `TS.ADD ${A} 99 1`);
    expect(rehearses()).toBe(false);
  });

  it('rules form no chains, and a target has one source', () => {
    const replies = client.pipeline(
      `TS.CREATE ${C}`,
      ...[`${B} ${C}`, `${C} ${A}`, `${C} ${B}`, `${C} ${D}`].map(
        (ends) => `TS.CREATERULE ${ends} AGGREGATION avg 5`,
      ),
      `TS.DELETERULE ${A} ${B}`,
      `TS.DELETERULE ${A} ${B}`,
    );
    expect(replies.map((reply) => reply.replace('-ERR TSDB: ', ''))).toEqual([
      'OK',
      'the source key already has a source rule',
      'the destination key already has a dst rule',
      'the destination key already has a src rule',
      'the key does not exist',
      'OK',
      'compaction rule does not exist',
    ]);
  });

  it('queries filter, show open buckets and reduce groups', () => {
    client.ask(`TS.MADD ${A} 0 1 ${A} 2 2 ${A} 10 4`);
    expect(client.ask('TS.QUERYINDEX kind=(raw,sum,max) room!= kind!=raw')).toEqual([B]);
    expect(client.ask('TS.QUERYINDEX kind=(raw,max) room=')).toEqual([NEAR]);
    expect(client.ask('TS.MGET LATEST SELECTED_LABELS room x FILTER kind=sum')).toEqual([
      [
        B,
        [
          ['room', 'hall'],
          ['x', null],
        ],
        [10, '4'],
      ],
    ]);
    expect(client.ask('TS.MREVRANGE - + LATEST COUNT 2 FILTER room=hall GROUPBY room REDUCE sum')).toEqual([
      ['room=hall', [], samples(10, 8, 2, 2)],
    ]);
  });

  it('a query tells long labels apart that begin alike', () => {
    const start = 'x'.repeat(64);
    client.pipeline(`TS.ALTER ${A} LABELS a ${start}`, `TS.ALTER ${B} LABELS a ${start}y`);
    expect(client.pipeline(`TS.QUERYINDEX a=${start}`, `TS.QUERYINDEX a=${start}y`)).toEqual([[A], [B]]);
  });

  it('the index follows every command that moves or removes a series', () => {
    const found = () => client.ask('TS.QUERYINDEX room=hall');
    client.pipeline(`RENAME ${A} ${C}`, `COPY ${C} ${D}`, `SET ${B} text`);
    expect(found()).toEqual([C, D].sort());
    client.pipeline(`TS.ALTER ${NEAR} LABELS room hall`, `MOVE ${C} 1`, `PEXPIRE ${D} 5`);
    rig.run(50);
    expect([found(), client.pipeline('SELECT 1', 'TS.QUERYINDEX room=hall', 'SELECT 0')[1]]).toEqual([
      [NEAR],
      [C],
    ]);
    const source =
      "redis.call('TS.ADD', KEYS[1], 1, 1, 'LABELS', 'room', 'hall') return redis.call('TS.QUERYINDEX', 'room=hall')";
    expect(client.ask(['EVAL', source, '1', A])).toEqual([A, NEAR].sort());
    client.pipeline('FLUSHALL');
    rig.run(1000);
    expect(found()).toEqual([]);
    const { stateMachine, store } = rig.shardsOf(1).map.all[0]?.hosted ?? rig.shardsOf(1).first;
    expect([stateMachine.state.catalogue.sets, keysIn(store, rangeOf(Owner.Labels))]).toEqual([0, []]);
  });

  it('a series that one transaction creates, alters and deletes leaves no postings', () => {
    const relabel = [`TS.CREATE ${C}`, `TS.ALTER ${C} LABELS a b`];
    const postings = () => {
      const { store } = rig.shardsOf(1).map.all[0]?.hosted ?? rig.shardsOf(1).first;
      rig.run(200);
      return keysIn(store, rangeOf(Owner.Labels));
    };
    const before = postings();
    const near = relabel.map((line) => line.replace(C, `{${A}}brief`));
    expect(client.pipeline('MULTI', ...near, `DEL {${A}}brief`, 'EXEC')[4]).toEqual(['OK', 'OK', 1]);
    expect(postings()).toEqual(before);
    const queried = relabel.flatMap((line) => [line, 'TS.QUERYINDEX a=b']);
    expect(client.pipeline('MULTI', ...queried, 'EXEC')[5]).toEqual(['OK', [], 'OK', [C]]);
    expect(client.ask('TS.QUERYINDEX a=b')).toEqual([C]);
  });

  it('a restricted user finds only its keys', () => {
    client.ask(`ACL SETUSER guest on nopass +@all ~${B}`);
    const guest = rig.client(nodes);
    expect(guest.pipeline('AUTH guest any', 'TS.QUERYINDEX room=hall')[1]).toEqual([B]);
  });
});

it("a pipeline keeps its order after a shard's first TS.SETLINKS", () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 4');
  const client = rig.client();
  client.pipeline(`TS.ADD ${A} 1 1`, `TS.CREATE ${B}`, `TS.SETLINKS ${B} SOURCE ${A}`);
  rig.run(500);
  // The first command of a pipeline may go alone.
  const [, ...replies] = client.pipeline(
    `TS.ADD ${A} 2 1`,
    `TS.SETLINKS ${A} RULES ${B} sum 10 0 *`,
    `TS.ADD ${A} 11 1`,
    `TS.INCRBY ${A} 1 TIMESTAMP 5`,
  );
  expect(replies).toEqual(['OK', 11, expect.stringContaining('must be equal to or higher')]);
});

it('a split between the ends of a rule loses no bucket', () => {
  const rig = new ShardRig(3);
  const client = rig.client();
  client.pipeline(
    `TS.CREATE ${A}`,
    `TS.CREATE ${D} LABELS a b`,
    `TS.CREATERULE ${A} ${D} AGGREGATION count 3`,
  );
  rig.client().send('SHARD SPLIT INTO 4');
  for (let from = 0; from < 300; from += 10) {
    const times = Array.from({ length: 10 }, (_none, at) => from + at);
    expect(client.pipeline(...times.map((ms) => `TS.ADD ${A} ${ms} 1`))).toEqual(times);
    rig.run(20);
  }
  rig.settle();
  const [[, , rows]] = client.ask('TS.MRANGE - + LATEST FILTER a=b');
  expect(rows).toEqual(Array.from({ length: 100 }, (_none, at) => [3 * at, '3']));
});
