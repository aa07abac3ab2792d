/** A seeded log of commands on a few documents of some kilobytes, and a node that applies it. */

import { SimRandom } from '../../../sim/env/random.ts';
import { PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { crc32 } from '../../../src/codec/crc32.ts';
import { DATA_COMMANDS } from '../../../src/kinds/index.ts';
import { isPointWrite, operationOf } from '../../../src/kv/operations/operation.ts';
import { decodeRequest, encodeRequest } from '../../../src/kv/operations/request_codec.ts';
import { encodeWrite } from '../../../src/kv/operations/write_codec.ts';
import { LiveKeys } from '../../../src/kv/records/live_keys.ts';
import { type Point, VALUE_BYTES_MAX } from '../../../src/kv/requests/request.ts';
import { StateDigest } from '../../../src/kv/state_digest.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import '../../../src/migrate/index.ts';
import { DEFAULT_LIMITS } from '../../../src/protocol/command.ts';
import { makeCommand } from '../../../src/protocol/command_table.ts';
import { Rig, TINY } from '../../lsm/rig.ts';
import { memoryKeys } from '../collection/memory_keys.ts';

type Words = readonly (string | number)[];

/** The rules of release 1.0, the default of 1.1 and 1.2, and their `--answers redis`. */
export type OldRules = 'first' | 'default' | 'redis';

export function request(words: Words, revision = PEER_REVISION): Point {
  const [verb, ...args] = words.map((word) => utf8(String(word)));
  const limits = { ...DEFAULT_LIMITS, valueBytes: VALUE_BYTES_MAX, commonRevision: () => revision };
  const command = makeCommand(verb, args, { ...limits, commands: DATA_COMMANDS, bucket: 'b', used: [] });
  if (command.verb !== 'ask') throw new Error(`${words.join(' ')} is no request`);
  return command.request as Point;
}

/** The request as an earlier release has logged it. */
export function oldRequest(words: Words, rules: OldRules, paths: 'singular' | 'whole' = 'whole'): Point {
  const today = request(words, `${words[0]}`.startsWith('JSON.') ? PEER_REVISION : 20);
  const [tag, ...fields] = encodeRequest({
    ...today,
    answers: rules === 'redis' ? rules : undefined,
    ...((rules === 'first' || paths === 'whole') && { hasSingularPaths: undefined }),
  } as Point);
  const isPlain = today.type === 'kind' ? rules !== 'redis' : rules === 'first' && 'answers' in today;
  return decodeRequest([isPlain ? today.type : tag, ...fields]) as Point;
}

export function openNode(residentBytes = 32 * 1024 * 1024) {
  const rig = new Rig('documents');
  const store = rig.open({ ...TINY, memtableBytes: 32 * 1024 * 1024, blockBytes: 4096, residentBytes });
  const digest = new StateDigest(100);
  const machine = new StateMachine(store, undefined, 'throw', digest);
  /** Several commands, or a read, make a transaction. */
  const apply = (...success: Point[]) => {
    const [index, [first]] = [store.appliedIndex + 1, success];
    const write =
      success.length === 1 && isPointWrite(first)
        ? first
        : ({ type: 'transaction', guards: [], success, failure: [] } as const);
    return machine.apply(index, encodeWrite(write, index), 'wanted');
  };
  return { rig, store, digest, machine, apply };
}

/** Checksums of what the log has written, answered and counted. */
export function applyLog(
  node: ReturnType<typeof openNode>,
  seed: 'documents' | 'parts',
  entries: number,
  paths: 'singular' | 'whole',
) {
  const { rig, store, machine, apply } = node;
  const random = new SimRandom(seed);
  const draw = drawerOf(random, seed);
  const drawRules = (): OldRules => {
    const [isFirst, isRedis] = [random.chance(200), random.chance(400)];
    return isFirst ? 'first' : isRedis ? 'redis' : 'default';
  };
  const sums = { records: 0, replies: 0, counted: 0 };
  for (let index = 1; index <= entries; index++) {
    const points = Array.from({ length: random.chance(150) ? 3 : 1 }, () =>
      oldRequest(draw(), drawRules(), paths),
    );
    sums.replies = addResult(sums.replies, apply(...points));
    const keys = new LiveKeys(store, { ...memoryKeys().keys.state, nowMs: machine.nowMs });
    sums.counted += machine.touchedBytes + operationOf(points[0]).wholeValueBytes(keys, points[0]);
    if (index % 500 === 0) {
      store.flush(() => {});
      rig.settle();
    }
    if (index % 10 !== 0) continue;
    const iterator = store.iterator();
    while (iterator.next()) sums.records = crc32(iterator.value(), crc32(iterator.key(), sums.records));
    iterator.close();
  }
  return sums;
}

function addResult(sum: number, part: unknown): number {
  if (part instanceof Uint8Array) return crc32(part, sum);
  if (typeof part !== 'object' || part === null) return crc32(utf8(`${part},`), sum);
  return Object.keys(part)
    .sort()
    .reduce((all, name) => addResult(all, Reflect.get(part, name)), sum);
}

const SCALARS = [
  '0',
  '7',
  '-1.50',
  '1e2',
  'true',
  'null',
  '"é😀"',
  '"\\u0041,]:\\""',
  '[]',
  '{}',
  `"${'s'.repeat(60)}"`,
];
/** Opening these changes their text. */
const IRREGULAR = ['{"n1":1,"n2":2,"n1":3}', '{"\\u006e1":[1]}', `{"n\\/":["${'t'.repeat(800)}"]}`];

function drawerOf(random: SimRandom, subject: 'documents' | 'parts'): () => Words {
  const many = (count: number, make: (at: number) => string) =>
    Array.from({ length: count }, (_none, at) => make(at));
  const name = () => `n${random.below(random.pick([4, 130]))}`;
  const index = () => random.pick([0, -1, random.below(130), -random.below(130)]);
  const scalar = () => random.pick(SCALARS);
  const item = () => random.pick([scalar(), scalar(), `[${scalar()},1]`, `{"n1":${scalar()},"\\n":2}`]);
  const array = () => `[${many(120, item)}]`;
  const object = () => `{${many(120, (at) => `"n${at}":${item()}`)}}`;
  const rare = [
    array,
    object,
    () => `"${'l'.repeat(900)}"`,
    () => random.pick(IRREGULAR),
    () => object().replace('n119', 'n0'),
  ];
  const value = () => (random.chance(60) ? random.pick(rare)() : item());
  const whole = () =>
    `{"n0":1,"o":${object()},"a":${array()},"d":[0,{"o":${object()},"a":${array()}}],"n1":${value()}}`;
  const above = () => random.pick(['$', '$', '$', '', '$.d[1]', '$.d[1,1]', '$.']);
  const anArray = () => (random.chance(800) ? `${above()}.a` : path());
  const anObject = () => (random.chance(800) ? `${above()}.o` : path());
  const paths = [
    () => `${anObject()}.${name()}`,
    () => `${anArray()}[${index()}]`,
    () => `${anObject()}["${name()}","${name()}","n119"]`,
    () => `${anArray()}[${index()},${index()}]`,
  ];
  const widePaths = [
    anArray,
    anObject,
    () => `${anArray()}[${index()}:${index()}:2]`,
    () => random.pick(['$', '$.n1', '$.d', '$.o.*', '$..n1', '$.a[*][0]', '$.o[?(@>1)]', '$[?(@==$.o)]']),
  ];
  const path = (): string => random.pick(random.chance(850) ? paths : widePaths)();
  const patch = () => `{${many(4, () => `"${name()}":${random.pick(['null', value()])}`)}}`;
  const key = () => `k${random.below(3)}`;
  const ofParts: (() => Words)[] = [
    () => ['JSON.SET', key(), path(), value(), ...random.pick([[], [], ['NX'], ['XX']])],
    () => ['JSON.MSET', key(), path(), value(), key(), path(), value()],
    () => ['JSON.MERGE', key(), anObject(), random.pick([patch(), patch(), `{"o":${patch()}}`])],
    () => ['JSON.MERGE', key(), path(), value()],
    () => ['JSON.DEL', key(), path()],
    () => [random.pick(['JSON.CLEAR', 'JSON.TOGGLE']), key(), path()],
    () => ['JSON.NUMINCRBY', key(), path(), 3],
    () => ['JSON.STRAPPEND', key(), path(), '"ü"'],
    () => ['JSON.ARRAPPEND', key(), anArray(), ...many(random.pick([1, 1, 30]), value)],
    () => ['JSON.ARRINSERT', key(), anArray(), index(), value()],
    () => ['JSON.ARRPOP', key(), anArray(), index()],
    () => ['JSON.ARRTRIM', key(), anArray(), random.pick([1, 2, index()]), random.pick([-1, -2, index()])],
    () => ['JSON.ARRINDEX', key(), anArray(), item()],
    () => ['JSON.GET', key(), ...random.pick([[], [anObject()], ['INDENT', ' ', anArray()]]), path()],
    () => ['JSON.MGET', key(), key(), path()],
    () => [
      ...`JSON.${random.pick(['TYPE', 'STRLEN', 'ARRLEN', 'OBJLEN', 'OBJKEYS', 'RESP', 'DEBUG MEMORY'])}`.split(
        ' ',
      ),
      key(),
      random.pick([path, anArray, anObject])(),
    ],
  ];
  const ofStrings: (() => Words)[] = [
    () => ['SET', key(), whole().replaceAll(',"n', random.pick([',"n', ' ,\n"n', ',"\\u006e']))],
    () => ['JSET', key(), `o.${name()}`, value()],
    () => ['JGET', key(), 'a[3]'],
    () => [random.pick(['GET', 'STRLEN', 'TYPE', 'PERSIST']), key()],
    () => ['APPEND', key(), ' '],
    () => ['PEXPIRE', key(), 100],
    () => ['COPY', 'k0', 'k1', 'REPLACE'],
    () => ['RENAME', key(), key()],
  ];
  const part = () =>
    random.pick(['', '', 'd[1].']) +
    random.pick([
      `o.${name()}`,
      `a[${random.below(130)}]`,
      random.pick(['o', 'a', 'n0', 'o[0]', 'a.b', 'x.y']),
    ]) +
    random.pick(['', '', '', '.n1', '[1]', '[2]', '["\\n"]']);
  const ofOnePart: (() => Words)[] = [
    () => ['JGET', key(), part()],
    () => ['JSET', key(), part(), value()],
    () => ['JDEL', key(), part()],
    () => ['JINCR', key(), part(), random.pick(['1', '0.5'])],
  ];
  const ofWhole: (() => Words)[] = [
    () => ['SET', key(), whole()],
    () => [random.pick(['JSET', 'JSON.SET']), key(), '$', whole()],
  ];
  if (subject === 'parts')
    return () => random.pick(random.chance(50) ? ofWhole : random.chance(70) ? ofStrings : ofOnePart)();
  return () =>
    random.chance(40)
      ? ['JSON.SET', key(), '$', whole()]
      : random.pick(random.chance(70) ? ofStrings : ofParts)();
}

/** A delete that counts about the limit of steps, and one more for each unit of `padding`. Its document is hot. */
export function deleteAtLimit({ apply }: ReturnType<typeof openNode>, padding: number) {
  const document = { o: { a: 1, long: 'b'.repeat(799_000), c: 2 }, a: [1, 2], pad: 'p'.repeat(16 * padding) };
  apply(request(['JSON.SET', 'k', '$', JSON.stringify(document)]));
  for (let left = 2; left > 0; left--) apply(request(['JSON.TYPE', 'k']));
  return apply(request(['JSON.DEL', 'k', `$.*[?(${'@>5||'.repeat(998)}@==1)]`]));
}
