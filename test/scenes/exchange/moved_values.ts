/**
 * Moves values whose lengths, numbers and ids lie at the edges of Redis' encodings, and that take several pages: by RESTORE, DUMP,
 * an RDB file and an export, also while a client changes them (`docs/import_export.md`).
 */

import { wallMsOf } from '../../../sim/database/explore/talks/helpers/cluster.ts';
import {
  type Exported,
  exchangeOf,
  objectOf,
  objectOfLine,
  partsOfFile,
  runExport,
  textsOf,
} from '../../../sim/database/explore/talks/helpers/exchange.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { between, satisfying, type Talk, withFields } from '../../../sim/database/explore/talks/talk.ts';
import { stringOf } from '../../../sim/database/model/commands/payloads.ts';
import {
  type Group,
  ID_MAX,
  type Id,
  SEQUENCES,
  type Stream,
} from '../../../sim/database/model/commands/stream_content.ts';
import { TimedFields, type Value } from '../../../sim/database/model/database.ts';
import { compactString } from '../../../sim/database/model/rdb/packing.ts';
import { payloadOf, rdbFileOf, rdbValuesOf } from '../../../sim/database/model/rdb/values.ts';
import {
  bytesOf,
  ErrorReply,
  type Expected,
  inAnyOrder,
  type Reply,
  textOf,
} from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { VALUE_WRITERS } from '../../../src/kinds/rdb/value_writers.ts';
import { type Case, expectAll } from '../rigs/cases.ts';
import { scene } from '../rigs/scene.ts';
import { inScratchDatabase } from '../rigs/scratch.ts';
import { isSoundDump } from '../rigs/stream_dumps.ts';
import { cellsOf } from '../rigs/tables.ts';

const KEY = 'moved \xff';
const EXPIRY_MS = 41_024_448_000_123;
/** Longer than a scene, so that idle times which are this far apart cannot be confused. */
const AGE_MS = 1_000_000;
const INTEGERS = [0n, 7n, 12n, 15n, 23n, 31n, 53n].flatMap((bits) =>
  [2n ** bits - 1n, 2n ** bits, -(2n ** bits), -1n - 2n ** bits].map(String),
);
const PROSE = times(60, (at) => (at ** 5).toString(36)).join('');
const MEMBERS = [
  ...INTEGERS,
  ...['12', '13', '', '007', '-0', '\xff', '\xfe', '\xc3\xa9\0', `${PROSE.padEnd(4200, '_')}${PROSE}`],
  ...[63, 64, 122, 123, 125, 126, 253, 254, 2100].map((length) => '_'.repeat(length)),
];
const SCORES = [-Infinity, Infinity, 0, 0.1 + 0.2, -1e21, 5e-324, Number.MAX_VALUE, 2 ** 53 + 2, -4097];
const PAIRS = [...MEMBERS, ...'abcdefghijklmnopqrstuvwxyz'].map(
  (name, at, all) => [name, all[(at + 1) % all.length]] as const,
);
const SAMPLES: Readonly<Record<string, (nowMs: number) => Value>> = {
  list: () => ({ type: 'list', content: [...MEMBERS, '_'.repeat(16_384), '0'] }),
  set: () => ({ type: 'set', content: new Set(MEMBERS) }),
  integers: () => ({ type: 'set', content: new Set(INTEGERS) }),
  zset: () => ({
    type: 'zset',
    content: new Map(MEMBERS.map((member, at) => [member, SCORES[at % SCORES.length]])),
  }),
  hash: () => ({ type: 'hash', content: new Map(PAIRS) }),
  expiries: () => ({
    type: 'hash',
    content: new TimedFields(
      PAIRS,
      new Map(PAIRS.filter((_pair, at) => at % 3 !== 1).map(([name], at) => [name, EXPIRY_MS - at ** 6])),
    ),
  }),
  stream: (nowMs) => ({ type: 'stream', content: streamAt(nowMs) }),
};

/** A record as a user may write it, and its command unless it must be refused. */
const RECORDS = cellsOf(`
  hash  {"key":-7,"hash":"field","field_base64":"YQ==","value":{"a":1}}  HSET -7 a {"a":1}
  zset  {"key_base64":"aw==","sorted_set":"member","member":0,"score":"-inf"}  ZADD k -inf 0
  stream  {"key":0,"stream":"counters","last_id":"1-1","entries_added":0}  XSETID 0 1-1 ENTRIESADDED 0
  stream  {"key":"k","stream":"consumer","group":"g","consumer":"c"}  XGROUP CREATECONSUMER k g c
  stream  {"key":"k","stream":"pending","group":"g","consumer":"c","id":"1-1"}  XCLAIM k g c 0 1-1 FORCE JUSTID
  set  {"key":"k","set":"member","member":"a","expires_at_ms":4102444800000}
  set  {"key":"k","set":"begin","member_base64":"YQ=="}
  set  {"key":"k","set":"member"}
  set  {"key":null,"set":"begin"}
  set  {"key":"k","set":"toString"}
  list  {"key":"k","list":"expire","expires_at_ms":null}
  list  {"key":"k","list":"expire","expires_at_ms":60}`);

export const SCENES = [
  ...Object.keys(SAMPLES).flatMap((sample) => [
    scene(
      `each of Redis' encodings of the sample ${sample} is restored and imported`,
      inScratchDatabase((t) => restoreEncodings(t, sample)),
    ),
    scene(
      `the sample ${sample} is exported whole`,
      inScratchDatabase((t) => exportSample(t, sample)),
    ),
  ]),
  scene('a sparse bitmap is exported whole', inScratchDatabase(exportSparse)),
  scene('a handwritten record is imported as meant, or refused', inScratchDatabase(importRecords)),
  ...['a@1', 'a@proxy'].map((client) =>
    scene(
      `an export by ${client} copes with changes, refusals and an older server`,
      inScratchDatabase(exportBusy),
      { client, tiny: ['export-'] },
    ),
  ),
];

function idText(id: Id): string {
  return `${id / SEQUENCES}-${id % SEQUENCES}`;
}

/** The first page of an export ends at the highest sequence number. */
function streamAt(nowMs: number): Stream {
  const ids = [...times(66, (at) => 2n ** 96n - 8n + BigInt(at)), 2n ** 127n + 2n ** 53n + 1n, ID_MAX - 9n];
  const fieldsAt = (at: number): Words =>
    at === 4 ? PAIRS.flat() : ['f', `${at}`, at % 5 === 0 ? 'f' : 'g', ''];
  const names = ['\xfe', '\xff', '\xff idle'];
  const groupOf = (held: Id[], entriesRead: number | null): Group => ({
    lastId: held.at(-1) ?? 0n,
    entriesRead,
    pending: new Map(
      held.map((id, at) => [
        id,
        { consumer: names[at % 2], deliveredAtMs: nowMs - (at + 4) * AGE_MS, deliveries: at ** 6 },
      ]),
    ),
    consumers: new Map(
      names.map((name, at) => [
        name,
        { seenAtMs: nowMs - AGE_MS, activeAtMs: at < 2 ? nowMs - 3 * AGE_MS : -1 },
      ]),
    ),
  });
  return {
    entries: new Map(ids.map((id, at) => [id, fieldsAt(at)])),
    groups: new Map([
      ['', groupOf([], 0)],
      ['all', groupOf(ids, 2 ** 33)],
      ['\xff', groupOf(ids.slice(1, 3), null)],
    ]),
    lastId: ID_MAX - 1n,
    maxDeletedId: ID_MAX - 2n,
    entriesAdded: 2 ** 33,
  };
}

function readsOf(value: Value, nowMs: number): Case[] {
  if (value.type === 'list') return [[['LRANGE', KEY, '0', '-1'], value.content]];
  if (value.type === 'set')
    return [[['SMEMBERS', KEY], inAnyOrder(Array.from(value.content, (member) => [member]))]];
  if (value.type === 'zset') {
    const scores = Array.from(value.content.values(), (score) =>
      satisfying(`${score}`, (reply) => Number(`${reply}`.replace('inf', 'Infinity')) === score),
    );
    return [[['ZMSCORE', KEY, ...value.content.keys()], scores]];
  }
  if (value.type === 'stream') return streamReads(value.content, nowMs);
  const [names, expiries] = [
    PAIRS.map(([name]) => name),
    value.content instanceof TimedFields ? value.content.expiries : null,
  ];
  return [
    [['HGETALL', KEY], inAnyOrder(PAIRS)],
    [
      ['HPEXPIRETIME', KEY, 'FIELDS', `${names.length}`, ...names],
      names.map((name) => expiries?.get(name) ?? -1),
    ],
  ];
}

/** The last two show the counters. */
function streamReads({ entries, groups, ...stream }: Stream, nowMs: number): Case[] {
  return [
    [['XRANGE', KEY, '-', '+'], Array.from(entries, ([id, fields]) => [idText(id), fields])],
    ...Array.from(
      groups,
      ([name, { pending }]): Case => [
        ['XPENDING', KEY, name, '-', '+', '99'],
        Array.from(pending, ([id, one]) => [
          idText(id),
          one.consumer,
          aged(nowMs - one.deliveredAtMs),
          one.deliveries,
        ]),
      ],
    ),
    [
      ['XINFO', 'STREAM', KEY],
      withFields({
        'last-generated-id': idText(stream.lastId),
        'max-deleted-entry-id': idText(stream.maxDeletedId),
        'entries-added': stream.entriesAdded,
      }),
    ],
    [
      ['XINFO', 'GROUPS', KEY],
      Array.from(groups.values(), (one) =>
        withFields({
          consumers: 3,
          'last-delivered-id': idText(one.lastId),
          'entries-read': one.entriesRead,
        }),
      ),
    ],
  ];
}

function aged(ms: number): Expected {
  return ms < 0 ? -1 : between(ms - AGE_MS / 4, ms + AGE_MS / 4);
}

function expectConsumers(t: Talk, inactiveAges: readonly number[]): void {
  t.expect(
    inactiveAges.map((ages) => withFields({ idle: aged(AGE_MS), inactive: aged(ages * AGE_MS) })),
    ['XINFO', 'CONSUMERS', KEY, 'all'],
  );
}

/** An import replaces what the key holds. */
function runImport(t: Talk, commands: readonly Words[]): void {
  t.compare(
    t.askAll([['SET', KEY, 'old', 'EX', '9999'], ...commands]).filter((reply) => reply instanceof ErrorReply),
    [],
  );
}

function importFile(t: Talk, value: Parameters<typeof rdbFileOf>[1]): void {
  const parts = partsOfFile(t, rdbFileOf({ database: 0, key: KEY, expiresAtMs: EXPIRY_MS }, value), 1000);
  runImport(
    t,
    parts.flatMap((part) => ('words' in part ? [textsOf(part.words)] : [])),
  );
}

function restoreEncodings(t: Talk, sample: string): void {
  const nowMs = Math.floor(wallMsOf(t));
  const value = SAMPLES[sample](nowMs);
  const reads = readsOf(value, nowMs);
  for (const [at, encoded] of rdbValuesOf(value, compactString)
    .slice(0, value.type === 'stream' ? 2 : 4)
    .entries()) {
    const known = value.type === 'stream' && at === 0 ? reads.slice(0, -2) : reads;
    expectAll(t, [[['RESTORE', KEY, '0', payloadOf(encoded), 'REPLACE'], 'OK'], ...known]);
  }
  const payload = `${t.ask(['DUMP', KEY])}`;
  expectAll(t, [[['RESTORE', KEY, '0', payload, 'REPLACE'], 'OK'], ...reads]);
  // The formats of Redis 7.0, 7.4 and 5.
  t.compare(
    payload.charCodeAt(payload.length - 10),
    value.type === 'stream' ? 10 : value.content instanceof TimedFields ? 12 : 9,
  );
}

function exportOf(type: string, askAll: (commands: Words[]) => Reply[]): Exported<void> {
  return runExport(exchangeOf(type).exportKey(bytesOf(KEY)), askAll);
}

/** The commands that an import makes of the JSON lines. */
function importCommandsOf(type: string, { records }: Exported<void>): Words[] {
  const key = Buffer.from(KEY, 'latin1');
  return records.map((record) =>
    textsOf(exchangeOf(type).importCommand(objectOf({ ...record, key, isFirst: false }))),
  );
}

/** What a copy of a running Redis compares. */
function comparedOf({ records }: Exported<void>): string {
  return `${records.map(({ words, compared = words }) => textsOf(compared).join(' ')).sort()}`;
}

function exportSample(t: Talk, sample: string): void {
  const nowMs = Math.floor(wallMsOf(t));
  const value = SAMPLES[sample](nowMs);
  importFile(t, rdbValuesOf(value, stringOf)[value.type === 'stream' ? 2 : 0]);
  const exported = exportOf(value.type, (commands) => t.askAll(commands));
  t.compare(exported.warnings, []);
  runImport(t, importCommandsOf(value.type, exported));
  expectAll(t, [...readsOf(value, nowMs), [['PEXPIRETIME', KEY], EXPIRY_MS]]);
  if (value.type !== 'stream') return;
  expectConsumers(t, [3, 3, -1]);
  if (exported.records.some(({ words, redisWords = words }) => redisWords[1] === 'SETCONSUMER'))
    t.fail('the export has a command that Redis lacks');
  const payload = `${t.ask(['DUMP', KEY])}`;
  if (!isSoundDump(payload, value.content)) t.fail('Redis would misread the dump');
  importFile(t, { type: payload.charCodeAt(0), body: payload.slice(1, -10), version: 10 });
  expectConsumers(t, [1, 1, 1]);
}

/** The value as an RDB export writes it. Its queue, like a file, does not keep the borders of chunks. */
function written(marker: string, { records }: Exported<void>): { body: string } {
  const chunks: Buffer[] = [];
  const drain = (): Buffer[] => [Buffer.concat(chunks).subarray(0, 3), Buffer.concat(chunks).subarray(3)];
  const writer = VALUE_WRITERS[marker]({
    key: new Uint8Array(0),
    nowMs: 0,
    newQueue: () => ({ push: (chunk) => chunks.push(chunk), drain, clear() {} }),
  });
  for (const { fields } of records.slice(1)) writer.add(`${fields[marker]}`, fields);
  const value = writer.finish();
  return { body: Array.from(value?.chunks ?? [], textOf).join('') };
}

function exportSparse(t: Talk): void {
  const [bytes, offsets] = [
    Buffer.alloc(280_001),
    [4097, 4099, 8191, 8192, 100_000, 266_239, 266_240, 270_336],
  ];
  for (const at of offsets) bytes[at] = 0x80 >> (at % 8);
  t.askAll([
    ['SETBIT', KEY, `${8 * bytes.length - 1}`, '0'],
    ...offsets.map((at) => ['SETBIT', KEY, `${8 * at + (at % 8)}`, '1']),
  ]);
  const exported = exportOf('string', (commands) => t.askAll(commands));
  runImport(t, importCommandsOf('string', exported));
  if (t.ask(['GET', KEY]) !== textOf(bytes)) t.fail('the copy differs');
  if (written('bitmap', exported).body !== stringOf(textOf(bytes)))
    t.fail('the string in an RDB file differs');
}

function importRecords(t: Talk): void {
  for (const [type, line, expected = 'refused'] of RECORDS) {
    let command = 'refused';
    try {
      command = textsOf(exchangeOf(type).importCommand(objectOfLine(Buffer.from(line)))).join(' ');
    } catch (error) {
      if (error instanceof TypeError) throw error;
    }
    t.compare(command, expected, [line]);
  }
}

/** `k` stands for the key. */
function run(t: Talk, script: string): Reply[] {
  return t.askAll(
    script.split('; ').map((command) => command.split(' ').map((word) => (word === 'k' ? KEY : word))),
  );
}

/** Runs the script before the export's first command that begins like `start`. */
function exportAmid(t: Talk, type: string, start?: string, script = ''): Exported<void> {
  let due = start;
  return exportOf(type, (commands) => {
    if (due !== undefined && commands[0].join(' ').startsWith(due)) {
      due = undefined;
      run(t, script);
    }
    return t.askAll(commands);
  });
}

/** A comparison must notice each change, but not the passing of time. */
function expectNoticed(t: Talk, type: string, ...changes: string[]): void {
  const states = ['PING', 'PING', ...changes].map((change) => {
    run(t, change);
    t.state.world.advance(2);
    return comparedOf(exportAmid(t, type));
  });
  t.compare(
    states.map((state) => states.indexOf(state)),
    [0, 0, ...changes.map((_change, at) => at + 2)],
    changes,
  );
}

/** Exports from a server that changes the key meanwhile, refuses long answers, or is older. */
function exportBusy(t: Talk): void {
  const refusing = (type: string, text: string, isRefused: (words: Words) => boolean): string =>
    comparedOf(
      exportOf(type, (commands) => (isRefused(commands[0]) ? [new ErrorReply(text)] : t.askAll(commands))),
    );
  t.compare(exportAmid(t, 'list').records.length, 0);
  run(t, 'RPUSH k 0 1 2 3 4 5 6 7 8 9 10');
  t.compare(
    refusing('list', 'ERR (max answer bytes)', ([, , from, to]) => from !== to),
    comparedOf(exportAmid(t, 'list')),
  );
  expectNoticed(t, 'list', 'LSET k 0 8; LSET k 8 0');
  for (const change of ['LPUSH k a', 'LPOP k', 'DEL k'])
    t.compare(exportAmid(t, 'list', `LRANGE ${KEY} 8`, change).warnings.length, 1);
  run(t, 'HSET k a 1 b 2');
  t.compare(
    refusing('hash', 'ERR unknown command', ([verb]) => verb === 'HPEXPIRETIME'),
    comparedOf(exportAmid(t, 'hash')),
  );
  runImport(t, importCommandsOf('hash', exportAmid(t, 'hash', 'HPEXPIRETIME', 'HDEL k a')));
  t.expect(['b', '2'], ['HGETALL', KEY]);
  exportBusyStream(t);
}

function exportBusyStream(t: Talk): void {
  const stream =
    'DEL k; XADD k 1 f v; XADD k 2 f v; XADD k 3 f v; XGROUP CREATE k g 0; XREADGROUP GROUP g c STREAMS k >';
  const changes = [
    ['XRANGE', 'XADD k 4 f v; XREADGROUP GROUP g c STREAMS k >', 3, 3, 0],
    ['XRANGE', 'XDEL k 1 2', 1, 1, 1],
    ['XRANGE', 'DEL k', 0, 0, 0],
    ['XPENDING', 'XGROUP DESTROY k g', 3, 0, 0],
  ] as const;
  for (const [verb, change, length, pending, warnings] of changes) {
    run(t, stream);
    const exported = exportAmid(t, 'stream', verb, change);
    runImport(t, importCommandsOf('stream', exported));
    t.compare(
      [...run(t, 'XLEN k; XINFO GROUPS k'), exported.warnings.length],
      [length, [withFields({ pending })], warnings],
      [change],
    );
  }
  t.compare(written('stream', exportAmid(t, 'stream', 'XINFO', 'DEL k')).body, '');
  run(t, stream);
  expectNoticed(
    t,
    'stream',
    'XSETID k 9',
    'XGROUP SETID k g 5',
    'XGROUP CREATECONSUMER k g d',
    'XCLAIM k g d 0 1 JUSTID',
    'XCLAIM k g d 0 1',
  );
  run(t, `DEL k; XADD k 1 ${'_'.repeat(16_378)} v; XADD k 2 f v`);
  // Redis and Valkey expect a zero before a back length whose bits are all set.
  const usual = `${'_'.repeat(10)}\0\xff\xff\x81v`;
  const bodies = [written('stream', exportAmid(t, 'stream')).body, `${run(t, 'DUMP k')[0]}`];
  t.compare(
    bodies.map((body) => Number(body.includes(usual))),
    [1, 1],
  );
}
