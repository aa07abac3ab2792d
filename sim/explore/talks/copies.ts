/** Copies a key of the model to another database, by each way that a user has. The copy must read like the model's record. */

import { KINDS } from '../../../src/kinds/index.ts';
import { MORE, RdbError, RdbInput } from '../../../src/kinds/rdb/rdb_input.ts';
import { type RdbPart, readRdb } from '../../../src/kinds/rdb/read_rdb.ts';
import { BITMAP_EXCHANGE } from '../../../src/kinds/string/exchange.ts';
import { INDEX_EXCHANGE } from '../../../src/kinds/vector_set/index_exchange.ts';
import type {
  Exporting,
  ExportRecord,
  ImportedObject,
  KindExchange,
  ReadReply,
} from '../../../src/protocol/kind_exchange.ts';
import { formatJson, importedObject } from '../../../src/tools/exchange/json_format.ts';
import { DATABASES } from '../../model/command.ts';
import { stringOf } from '../../model/commands/payloads.ts';
import { CATALOGUE, Draft, isLive, nameOf, type Stored, TIMELESS, visibleAt } from '../../model/database.ts';
import { ANY_ERROR, execute } from '../../model/execute.ts';
import { compactString } from '../../model/rdb/packing.ts';
import { payloadOf, type RdbValue, rdbFileOf, rdbValueOf } from '../../model/rdb/values.ts';
import { bytesOf, describe, ErrorReply, type Reply, textOf } from '../../model/reply.ts';
import type { Words } from '../../model/syntax.ts';
import { dumpOf } from '../../model/table.ts';
import { type Talk, type TalkRow, type Topic, talk } from './talk.ts';

export const COPIES: Topic = {
  name: 'copies',
  isShared: true,
  slots: { form: ['0', '1', '2', '3', '4', '5'], percent: ['10', '50', '90', '99'] },
  rows: [
    talk('EXPORT key (COMMANDS|JSON)', copying(exported)),
    talk(
      'DUMP key',
      copying((t, { key, type, database }) => {
        const payload = type === 'vectorset' ? null : t.aside(database).ask(['DUMP', key]);
        return typeof payload === 'string' ? [['RESTORE', key, '0', payload, 'FREQ', '1']] : [];
      }),
    ),
    talk(
      'RESTORE key form [COMPRESSED]',
      copying((t, stored) => {
        const value = rdbValueFor(t, stored);
        return value === null ? [] : [['RESTORE', stored.key, '0', payloadOf(value), 'IDLETIME', '1']];
      }),
    ),
    talk('IMPORT key form [COMPRESSED]', copying(imported)),
    talk('RESTORE key form [COMPRESSED] CUT percent', (t) => {
      const stored = t.state.oracle.latest().find(nameOf(DATABASES[0], t.args.one('key')));
      const value = stored && rdbValueFor(t, stored);
      if (!value) return;
      const payload = payloadOf({
        ...value,
        body: value.body.slice(0, (value.body.length * t.args.number('percent')) / 100),
      });
      t.compare(
        t.aside().askAll([
          ['SET', 'kept', 'v'],
          ['RESTORE', 'kept', '0', payload, 'REPLACE'],
          ['GET', 'kept'],
        ]),
        ['OK', ANY_ERROR, 'v'],
      );
    }),
    talk('EXPORT INDEXES', exportIndexes),
  ],
};

/** @param commandsOf Returns none if this way cannot copy the record. */
function copying(commandsOf: (t: Talk, stored: Stored) => Words[]): TalkRow['check'] {
  return (first) => {
    const { oracle, world, hasTrueClocks } = first.state;
    const name = nameOf(DATABASES[0], first.args.one('key'));
    const stored = oracle.timeline.latest.records.get(name);
    const soonMs = world.machine(1).clock.wallMs() + 60_000;
    if (
      !hasTrueClocks ||
      !first.harness.isIdle ||
      !isLive(stored, soonMs) ||
      visibleAt(stored, soonMs) !== stored
    )
      return;
    const commands = commandsOf(first, stored);
    if (commands.length === 0 || oracle.timeline.latest.records.get(name) !== stored) return;
    const t = first.aside();
    const failure = t.askAll([['DEL', stored.key], ...commands]).find((reply) => reply instanceof ErrorReply);
    if (failure !== undefined) t.fail(`got ${describe(failure)} for one of ${describe(commands)}`);
    const draft = new Draft(new Map([[name, withoutOrphans(stored)]]), TIMELESS);
    const reads = [...readsOf(t, stored), ...(/PORT$/.test(t.words[0]) ? [['PEXPIRETIME', stored.key]] : [])];
    for (const [at, reply] of t.askAll(reads).entries())
      t.compare(reply, execute({ database: stored.database, action: reads[at] }, draft, 'one'), reads[at]);
  };
}

/** A copy has other revisions and idle times, and another index. */
function readsOf(t: Talk, stored: Stored): readonly Words[] {
  const { key } = stored;
  // CBOR keeps the values of numbers, and not their spelling.
  if (stored.type === 'string') return [stored.isDocument ? ['JSON.RESP', key, '$'] : ['GET', key]];
  if (stored.type === 'hash')
    return [['HLEN', key], ['HMGET', key, ...stored.content.keys()], ...dumpOf(stored).slice(1)];
  if (stored.type === 'vectorset')
    return dumpOf(stored).filter(
      ([verb]) => verb === 'VRANGE' || verb === 'VGETATTR' || (verb === 'VEMB' && !t.args.has('form')),
    );
  if (stored.type !== 'stream') return dumpOf(stored);
  const counters = t.args.optional('form') === '0' ? [] : [['XINFO', 'STREAM', key]];
  return [
    ['XRANGE', key, '-', '+'],
    ...counters,
    ...Array.from(stored.content.groups.keys(), (group) => ['XPENDING', key, group]),
  ];
}

/** Pending ids whose entries were deleted are not copied. */
function withoutOrphans(stored: Stored): Stored {
  if (stored.type !== 'stream') return stored;
  const groups = structuredClone(stored.content.groups);
  for (const { pending } of groups.values())
    for (const id of pending.keys()) if (!stored.content.entries.has(id)) pending.delete(id);
  return { ...stored, content: { ...stored.content, groups } };
}

function rdbValueFor({ args }: Talk, stored: Stored): RdbValue | null {
  return rdbValueOf(stored, args.number('form'), args.has('COMPRESSED') ? compactString : stringOf);
}

/** Reads a file of one key, in chunks of a few bytes. */
function imported(t: Talk, stored: Stored): Words[] {
  const value = rdbValueFor(t, stored);
  if (value === null) return [];
  const commands: Words[] = [];
  for (const part of partsOfFile(t, rdbFileOf(stored, value), 1 + 7 * t.args.number('form'))) {
    if ('words' in part) commands.push(part.words.map(textOf));
    else if (part.type === 'omission' || (part.type === 'key' && part.database !== stored.database))
      t.fail(`the reader has found ${JSON.stringify(part)}`);
  }
  return commands.length > 0 ? commands : t.fail('the reader has found no key');
}

/** @throws RdbError */
export function partsOfFile(t: Talk, text: string, chunkBytes: number): RdbPart[] {
  const [file, input, parts] = [Buffer.from(text, 'latin1'), new RdbInput(), [] as RdbPart[]];
  for (const part of readRdb(input, () => Math.floor(t.state.world.machine(1).clock.wallMs()))) {
    if (part !== MORE) parts.push(part);
    else if (input.offset >= file.length)
      throw new RdbError('the reader has gone beyond the end of the file');
    else input.push(file.subarray(input.offset, input.offset + chunkBytes));
  }
  return parts;
}

export function exchangeOf(type: string): KindExchange {
  return KINDS.find(({ value }) => value?.name === type)?.exchange ?? BITMAP_EXCHANGE;
}

function exported(t: Talk, { type, key, database, content, isDocument }: Stored): Words[] {
  const exchange = exchangeOf(type);
  if (content === '' || isDocument) return [];
  return finish(t.aside(database), exchange.exportKey(bytesOf(key))).records.map((record) =>
    wordsOf(
      t.args.has('JSON')
        ? exchange.importCommand(objectOf({ ...record, key: Buffer.from(key, 'latin1'), isFirst: false }))
        : record.words,
    ),
  );
}

/** An index has one name in the cluster, so importing it again must be recognised as harmless. */
function exportIndexes(first: Talk): void {
  if (!first.harness.isIdle || first.state.isDisturbed || first.state.isArmed) return;
  const [t, bucket] = [first.aside(DATABASES[0]), `db${DATABASES[0]}`];
  const { records } = finish(t, INDEX_EXCHANGE.exportAll(bucket, bytesOf('')));
  const names = ['A', 'B'].filter((name) => first.state.oracle.latest().find(nameOf(CATALOGUE, name)));
  t.compare(records.map(({ words }) => wordsOf(words)[2]).sort(), names);
  for (const record of records) {
    const words = wordsOf(INDEX_EXCHANGE.importCommand(objectOf(record)));
    const bytes = words.map(bytesOf);
    t.compare(
      [words, Number(INDEX_EXCHANGE.isCommand(bytes)), Number(INDEX_EXCHANGE.namesBucket(bytes))],
      [wordsOf(record.words), 1, 0],
    );
    if (!finish(t, INDEX_EXCHANGE.isHarmless((t.ask(words) as ErrorReply).text, bytes, bucket)).value)
      t.fail('the import refuses an equal index');
  }
}

export interface Exported<T> {
  readonly records: ExportRecord[];
  readonly warnings: string[];
  readonly value: T;
}

function finish<T>(t: Talk, exporting: Exporting<T>): Exported<T> {
  const done = runExport(exporting, (commands) => t.askAll(commands));
  t.compare(
    done.warnings.filter((warning) => !warning.includes('pending')),
    [],
  );
  return done;
}

export function runExport<T>(exporting: Exporting<T>, askAll: (commands: Words[]) => Reply[]): Exported<T> {
  const [records, warnings]: [ExportRecord[], string[]] = [[], []];
  let next = exporting.next([]);
  while (next.done !== true) {
    const step = next.value;
    if ('records' in step) records.push(...step.records);
    if ('warning' in step) warnings.push(step.warning);
    const commands = 'ask' in step ? step.ask : 'send' in step ? step.send : null;
    next = exporting.next(commands === null ? [] : askAll(commands.map(wordsOf)).map(readReplyOf));
  }
  return { records, warnings, value: next.value };
}

export function objectOf(record: Parameters<typeof formatJson>[0]): ImportedObject {
  return objectOfLine(formatJson(record));
}

export function objectOfLine(source: Buffer): ImportedObject {
  const fields = Object.entries(JSON.parse(source.toString())).map(
    ([name, value]) => [name, JSON.stringify(value)] as const,
  );
  return importedObject({ line: 1, source, fields: new Map(fields) });
}

export function wordsOf(words: readonly (string | Uint8Array)[]): Words {
  return words.map((word) => textOf(Buffer.from(word)));
}

export function readReplyOf(reply: Reply): ReadReply {
  if (reply instanceof ErrorReply) return { type: 'error', text: reply.text };
  if (reply === null || typeof reply === 'string')
    return { type: 'bulk', value: reply === null ? null : bytesOf(reply) };
  return typeof reply === 'object'
    ? { type: 'array', items: reply.map(readReplyOf) }
    : { type: 'integer', value: Number(reply) };
}
