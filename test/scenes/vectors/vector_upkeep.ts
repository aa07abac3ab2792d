/** What an operator may expect of vector indexes (docs/vectors.md): restarts, slow and failing workers, reports, splits and repair. */

import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { between, fieldsOf, textLike, withFields } from '../../../sim/database/explore/talks/talk.ts';
import { about } from '../../../sim/database/model/commands/vector_search.ts';
import { bytesOf } from '../../../sim/database/model/reply.ts';
import { problemOfRecords } from '../../../sim/database/world/audit/records.ts';
import { CHECKPOINT } from '../../../sim/database/world/audit/vector_checks.ts';
import { headerKey, liveKey, nameKey } from '../../../src/kinds/vector_set/records.ts';
import { lastIdKey, ownerKey } from '../../../src/kv/records/collections.ts';
import { storeKey } from '../../../src/kv/records/key_space.ts';
import { CLIENT_BYTES_MIN } from '../../../src/server/options/memory_plan.ts';
import { repairRecords } from '../../../src/tools/inspect/repair_members.ts';
import { type Case, NO_ERROR, refused } from '../rigs/cases.ts';
import { scene } from '../rigs/scene.ts';
import { numbers } from '../rigs/tables.ts';
import { DIMENSIONS, type VectorClient, VectorModel } from '../rigs/vector_client.ts';
import { onOwnNode, VECTOR_BYTES, type VectorNode } from '../rigs/vector_node.ts';
import { liveThrough } from './vector_searches.ts';

const MALFORMED = [
  ['"x"', 'got a string'],
  ['{}', 'got an object'],
  ['false', 'got a boolean'],
  ['null', 'got null'],
  ['1', 'got a number'],
  ['[]', 'got 0'],
  ['[1,2,3]', 'got 3'],
  ['[[1]]', 'not a number'],
  ['[1,{}]', 'not a number'],
  ['[1,null]', 'not a number'],
  ['[1,2e15]', 'to 1e15'],
];
const PROMPTLY = between(0, 300);

export const SCENES = [
  scene('an index is the same from its checkpoint and when it is built again', onOwnNode(restart)),
  ...['set-l2-NOQUANT', 'index-l2-NOQUANT'].map((shape) =>
    scene(
      `only writers that outrun the builder of ${shape} wait`,
      onOwnNode((client, own) => outrun(client, own, shape)),
    ),
  ),
  scene('a node keeps hundreds of vector sets apart, and limits its indexes', onOwnNode(crowded)),
  scene('MEMORY USAGE estimates a large vector set from all its parts', onOwnNode(large)),
  scene('vectors that move far from the first ones cause a rebuild', onOwnNode(drift)),
  scene('an index lists the documents that it has skipped', onOwnNode(skipped)),
  scene('the shards of an index answer as one during a split', onOwnNode(splitIndex), {
    tiny: ['search-backlog'],
  }),
  scene('a repair keeps all that the live records of a vector set say', onOwnNode(repair)),
];

/** The index is the same whether it comes from its checkpoint, or is built again after damage or a failure. */
function restart(client: VectorClient, own: VectorNode): void {
  const [{ t }, model] = [client, new VectorModel('kept', 'set-cosine-Q8')];
  const checkpoints = (): string[] => own.disk.files().filter((path) => CHECKPOINT.test(path));
  const expectMemory = (bytes: number): void => {
    const { vectorMemory, clients } = own.node.internals;
    t.compare(
      [vectorMemory.bytes, own.node.replica.maintenance.vectors.totals.memoryBytes, clients.memory.bytesMax],
      [bytes, bytes, CLIENT_BYTES_MIN + Math.max(0, VECTOR_BYTES - bytes)],
    );
  };
  client.expect(...times(70, (at): Case => [`VADD small${at} VALUES 1 1 a`, 1]), ...model.fill(0, 20));
  expectMemory(Number(client.awaitFields(model.info, model.atRest).get('memory-bytes')));
  t.compare(own.logged('vector-memory-over-budget').length, 0);
  client.expect(...model.fill(20, 70), ...model.fill(0, 6));
  const report = client.awaitFields(model.info, model.atRest);
  const same = Object.fromEntries(
    ['generation', 'built', 'digest', 'memory-bytes'].map((name) => [name, Number(report.get(name))]),
  );
  t.compare(own.logged('vector-memory-over-budget').length, 1);
  own.workers = 'stalled';
  own.restart();
  expectMemory(same['memory-bytes']);
  client.expect(
    [model.info, withFields({ built: between(same.built / 2, same.built) })],
    model.search({ count: 5 }),
  );
  own.workers = 'working';
  client.awaitFields(model.info, same);
  own.workers = 'failing';
  own.restart(() => own.disk.flipByte(checkpoints()[0], 2000));
  client.expect(model.search({ count: 5 }), model.estimate(), [model.info, withFields({ pending: 82 })]);
  expectMemory(0);
  own.advance(5000);
  t.compare(
    [own.logged('vector-checkpoint-ignored').length, own.logged('vector-index-failed').length],
    [1, 1],
  );
  own.workers = 'working';
  own.advance(7000);
  expectMemory(same['memory-bytes']);
  client.expect([model.info, withFields(same)], ...model.destroy());
  own.advance(10);
  expectMemory(0);
  t.compare(checkpoints(), []);
}

/** Only writers that outrun the builder wait: for a second at most, and no longer than it is behind. */
function outrun(client: VectorClient, own: VectorNode, shape: string): void {
  const model = new VectorModel('fast', shape);
  const msOf = (...cases: Case[]): number => {
    const startUs = own.scheduler.nowUs;
    client.expect(...cases);
    return (own.scheduler.nowUs - startUs) / 1000;
  };
  own.workers = 'stalled';
  const loadMs =
    msOf(...model.define(), ...model.fill(0, 220)) +
    msOf(model.put(0, 0)) +
    msOf(model.put(0, 0)) +
    msOf(model.put(0, 0));
  client.expect([model.info, withFields({ pending: 226, state: model.isSet ? undefined : 'building' })]);
  client.t.compare(own.node.replica.maintenance.vectors.totals.pending, 226);
  client.expect(...model.fill(0, 128));
  client.expect(model.remove(1));
  const lateMs = msOf(model.isSet ? model.remove(3) : [`DEL none ${model.nameOf(300)}`, 0]);
  const othersMs = msOf(['VADD other VALUES 1 1 a', 1], ['SET fas t', 'OK'], model.search({ count: 5 }));
  own.scheduler.after(100_000, () => {
    own.workers = model.isSet ? 'working' : 'failing';
  });
  client.t.compare(
    [
      loadMs,
      lateMs,
      othersMs,
      msOf(model.remove(4)),
      msOf(model.remove(5)),
      own.logged('vector-index-failed').length,
    ],
    [PROMPTLY, between(500, 1100), PROMPTLY, between(100, 400), PROMPTLY, Number(!model.isSet)],
  );
}

/** Collections whose numbers take two bytes, and the limit of indexes. */
function crowded(client: VectorClient, own: VectorNode): void {
  const create = (at: number): string => `VINDEX CREATE i${at} ON other PATH v DIM 1`;
  client.expect(
    ...times(256, (at): Case => [create(at), 'OK']),
    ...refused('max vector indexes', create(256)),
    ['VINDEX LIST', times(256, (at) => `i${at}`).sort()],
  );
  liveThrough(client, 'set-ip-Q8');
  client.t.compare(problemOfRecords(own.node.store), null);
}

/** MEMORY USAGE estimates a large set from all its parts. Here only the later half has long names, and attributes. */
function large(client: VectorClient, own: VectorNode): void {
  const nameOf = (at: number): string => `${at}`.padEnd(at < 1000 ? 4 : 24, '_');
  const bytes = 1000 * (4 + 4) + 1000 * (4 + 24 + '{"n":1000}'.length);
  own.workers = 'stalled';
  client.expect(
    ...times(
      2000,
      (at): Case => [
        `VADD big VALUES 1 ${at} ${nameOf(at)} METRIC l2 SETATTR ${at < 1000 ? '' : `{"n":${at}}`}`,
        1,
      ],
    ),
    ['MEMORY USAGE big', between(0.95 * bytes, 1.05 * bytes)],
    ...[1500, 1998, 1000].map(
      (n): Case => [
        `VSIM big VALUES 1 0 COUNT 2 EF 4 FILTER .n>=${n}&&.n<${n + 3}`,
        [nameOf(n), nameOf(n + 1)],
      ],
    ),
    ['VADD big VALUES 1 3000 late SETATTR {"n":1}', 1],
    [`VSETATTR big ${nameOf(700)} {"n":1}`, 1],
    ['VSIM big VALUES 1 0 COUNT 3 EF 4 FILTER .n==1', [nameOf(700), 'late']],
    ['VSIM big VALUES 1 0 COUNT 3 EF 4 FILTER .n==1 FILTER-EF 2', []],
    ['DEL big', 1],
  );
  client.t.compare(problemOfRecords(own.node.store), null);
}

/** Vectors that move far from the first ones cause a rebuild. Searches find them meanwhile, and among near-duplicates. */
function drift(client: VectorClient, own: VectorNode): void {
  const model = new VectorModel('far', 'set-l2-Q8');
  const searches = (): Case[] => times(3, () => model.search({ count: 5, missedMax: 1, options: 'EF 16' }));
  client.expect(...model.fill(0, 16));
  const before = Number(client.awaitFields(model.info, model.atRest).get('generation'));
  model.centre = 1000;
  client.expect(...model.fill(16, 50), ...searches());
  own.workers = 'stalled';
  client.expect(...model.fill(50, 150), ...searches());
  client.expect(model.remove(60), model.search({ count: 150 }));
  own.workers = 'working';
  const report = client.awaitFields(model.info, {
    ...model.atRest,
    generation: between(before + 1, Infinity),
  });
  client.expect(...searches(), model.estimate());
  const levels = client.ask(`VLINKS far ${model.nameOf(70)}`);
  client.t.compare(Array.isArray(levels) ? levels.at(-1)?.length : levels, between(1, 12));
  own.restart();
  client.awaitFields(model.info, {
    digest: Number(report.get('digest')),
    'memory-bytes': Number(report.get('memory-bytes')),
  });
}

function skipped(client: VectorClient, own: VectorNode): void {
  const listed = (pattern: string, fields = {}): Case => [
    'VINDEX INFO i',
    withFields({ ...fields, 'last-skipped': textLike(new RegExp(`^${pattern}$`)) }),
  ];
  const lines = (keys: string): string => [...keys].map((key) => `"${key}": .*\n`).join('');
  const logged = (): string[] =>
    own
      .logged('vector-value-skipped')
      .map(({ index, bucket, key, count }) => `${index} ${bucket} ${key} ${count}`);
  client.expect(['MSET a text k {"v":[1,2]}', 'OK'], ['VINDEX CREATE i PATH v DIM 2', 'OK']);
  client.awaitFields('VINDEX INFO i', { state: 'ready', bucket: 'default', scanned: 2, skipped: 1, size: 1 });
  for (const [at, [json, why]] of MALFORMED.entries())
    client.expect(
      [`SET k {"v":${json}}`, 'OK'],
      listed(`"k": .*${why}\n"a": .*not JSON\n`, { size: 0, skipped: 2 + at }),
    );
  client.expect(...[...'bcdef'].map((key): Case => [`SET ${key} {}`, 'OK']), listed(lines('kfedcb')));
  client.expect(['SET d {"v":1}', 'OK'], ['SET e {"v":[1,2]}', 'OK'], ['DEL f', 1], listed(lines('dkcb')));
  client.t.compare(logged(), ['i default a 1', 'i default k 1']);
  own.advance(60_000);
  client.expect(['SET g {}', 'OK'], ['SET h {}', 'OK']);
  client.t.compare(logged(), ['i default g 6']);
  client.expect(
    ['VINDEX CREATE j ON db1 PATH v DIM 1 METRIC ip', 'OK'],
    ['SELECT 1', 'OK'],
    ['SET k {"v":[2]}', 'OK'],
    ['FLUSHDB', 'OK'],
    ['SET l {"v":[3]}', 'OK'],
    ['VSEARCH j VECTOR 2 NOCONTENT', [['l', about(6)]]],
    ['VINDEX INFO j', withFields({ size: 1 })],
    ['VINDEX INFO i', withFields({ size: 1 })],
    ['FLUSHALL', 'OK'],
    listed('', { size: 0, state: 'ready' }),
  );
}

/** The shards of an index answer as one, also while they still hold each other's keys. */
function splitIndex(client: VectorClient, own: VectorNode): void {
  const model = new VectorModel('d', 'index-ip-Q8');
  client.expect(...model.fill(0, 48), ['MSET d:{a} x d:{b} x', 'OK'], ...model.define());
  client.awaitFields(model.info, { ...model.atRest, scanned: 50 });
  client.expect(['SHARD SPLIT AT 8000', NO_ERROR], model.search({ count: 60 }), model.search({ count: 9 }));
  client.awaitFields(model.info, model.atRest);
  client.expect(['VINDEX DROP d', 'OK'], ...model.define(), model.search({ count: 60 }));
  const report = client.awaitFields(model.info, {
    ...model.atRest,
    scanned: 50,
    skipped: 2,
    'last-skipped': textLike(/^("d:.*\n){2}$/),
  });
  client.t.compare(Number(report.get('memory-bytes')), own.node.internals.vectorMemory.bytes);
  for (const tag of 'ab') {
    own.workers = 'stalled';
    const keys = times(8, (at) => `d:{${tag}}${at}`);
    client.expect([['MSET', ...keys.flatMap((key) => [key, `{"v":[${numbers(0, DIMENSIONS)}]}`])], 'OK']);
    client.expect(
      [model.info, withFields({ state: 'building', pending: between(8, 12) })],
      [['DEL', ...keys], 8],
    );
    own.workers = 'working';
    client.awaitFields(model.info, model.atRest);
  }
  for (const name of model.elements.keys()) if (!name.startsWith('d:4')) model.elements.delete(name);
  client.expect(
    ['ACL SETUSER some on nopass +@all ~d:4*', 'OK'],
    ['ACL SETUSER none on nopass +@all ~* bucket:other', 'OK'],
    ['AUTH some any', 'OK'],
    model.search({ count: 9, options: 'EF 1 FILTER-EF 1' }),
    ...refused('NOPERM', model.info, 'VINDEX DROP d'),
    ['AUTH none any', 'OK'],
    ['VINDEX LIST', []],
    ...refused('no such vector index', model.info, model.search({ count: 1 })[0]),
  );
}

/** Each set loses another kind of record, or gets an old one back. A repair must keep all that its live records say. */
function repair(client: VectorClient, own: VectorNode): void {
  const sets = ['whole', 'header', 'key', 'owner', 'name', 'element', 'revived', 'renamed', 'emptied'];
  const [{ store }, index] = [own.node, new VectorModel('d', 'index-l2-Q8')];
  const keyOf = (name: string): Uint8Array => storeKey('default', bytesOf(name));
  const idOf = (name: string): number => sets.indexOf(name) + 1;
  client.expect(
    ...sets.flatMap((set): Case[] => [
      [`VADD ${set} VALUES 2 1 1 a METRIC l2 M 5`, 1],
      [`VADD ${set} VALUES 2 2 2 b SETATTR {}`, 1],
    ]),
  );
  const old = [liveKey(idOf('revived'), 1), nameKey(idOf('revived'), bytesOf('a')), keyOf('renamed')].map(
    (key) => new Uint8Array(store.get(key) ?? []),
  );
  client.expect(
    ...sets.map((set): Case => [`VADD ${set} VALUES 2 3 3 a`, 0]),
    ['VPROJECT whole 3', 1],
    ...index.define(),
    ...index.fill(0, 6),
  );
  const indexId = Number(fieldsOf(client.ask(index.info)).get('vset-uid'));
  own.process.run(() => {
    const lost = [
      headerKey(idOf('header')),
      keyOf('key'),
      ownerKey(keyOf('owner')),
      nameKey(idOf('name'), bytesOf('b')),
    ];
    lost.push(
      liveKey(idOf('element'), 2),
      liveKey(idOf('emptied'), 2),
      liveKey(idOf('emptied'), 4),
      liveKey(indexId, 1),
      lastIdKey,
    );
    for (const key of lost) store.delete(key);
    store.put(liveKey(idOf('revived'), 1), old[0]);
    store.put(nameKey(idOf('revived'), bytesOf('a')), old[1]);
    store.put(keyOf('twin'), old[2]);
  });
  client.t.compare(repairRecords(store, store.appliedIndex), [
    'the search index "default/d" is built again from its keys',
    '8 vector sets were counted anew',
    'the vector set "default/header" has lost its settings, and has the default ones',
  ]);
  client.t.compare(problemOfRecords(store), null);
  client.expect(['FLUSH', NO_ERROR]);
  own.restart();
  client.expect(['VADD new VALUES 1 1 a', 1], ['EXISTS emptied twin', 0], index.search({ count: 9 }));
  for (const set of sets.slice(0, -1)) {
    const names = set === 'element' ? ['a'] : ['a', 'b'];
    const counts = {
      size: names.length,
      'attributes-count': names.length - 1,
      'projection-input-dim': set === 'whole' ? 3 : 0,
    };
    client.expect(
      [
        `VINFO ${set}`,
        withFields({ ...counts, 'vector-dim': 2, metric: set === 'header' ? 'cosine' : 'l2' }),
      ],
      ...[...'cde'].map(
        (name): Case => [`VADD ${set} VALUES ${set === 'whole' ? '3 1' : '2'} 9 0 ${name}`, 1],
      ),
      [`VRANGE ${set} - (c`, names],
      [`VEMB ${set} a`, [about(3), about(3)]],
    );
  }
  client.awaitFields(index.info, { ...index.atRest, scanned: 6 });
  client.t.compare(problemOfRecords(own.node.store), null);
}
