/** Copies a key of the model to another database, by each way that a user has. The copy must read like the model's record. */

import { VECTOR_INDEX_EXCHANGE } from '../../../../../src/kinds/search/vector_index/exchange.ts';
import type { Exporting } from '../../../../../src/protocol/kind_exchange.ts';
import { DATABASES } from '../../../model/command.ts';
import { stringOf } from '../../../model/commands/payloads.ts';
import { SERIES_TYPE } from '../../../model/commands/series_content.ts';
import { UNUSED } from '../../../model/commands/stream_producers.ts';
import {
  CATALOGUE,
  Draft,
  isLive,
  nameOf,
  type Stored,
  TIMELESS,
  visibleAt,
} from '../../../model/database.ts';
import { ANY_ERROR, execute } from '../../../model/execute.ts';
import { compactString } from '../../../model/rdb/packing.ts';
import { payloadOf, type RdbValue, rdbFileOf, rdbValueOf } from '../../../model/rdb/values.ts';
import { bytesOf, describe, ErrorReply, textOf } from '../../../model/reply.ts';
import type { Words } from '../../../model/syntax.ts';
import { dumpOf } from '../../../model/table.ts';
import { isQuiet } from '../helpers/conditions.ts';
import { type Exported, exchangeOf, objectOf, partsOfFile, runExport, textsOf } from '../helpers/exchange.ts';
import { type Talk, type TalkRow, type Topic, talk } from '../talk.ts';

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
    const draft = new Draft(new Map([[name, copiedOf(t, stored)]]), TIMELESS);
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

/** Only RESTORE keeps pending ids whose entries were deleted, and nothing keeps idempotency ids. The model's own payloads have default settings, and no released entries. */
function copiedOf(t: Talk, stored: Stored): Stored {
  // RESTORE brings no rules.
  if (stored.type === SERIES_TYPE && t.words[0] === 'DUMP')
    return { ...stored, content: { ...stored.content, source: null, rules: [] } };
  if (stored.type !== 'stream') return stored;
  const { idempotency = UNUSED, ...content } = structuredClone(stored.content);
  for (const { pending } of content.groups.values())
    for (const [id, { consumer }] of pending)
      if ((!content.entries.has(id) && /PORT$/.test(t.words[0])) || (consumer === null && t.args.has('form')))
        pending.delete(id);
  const isDefault = idempotency.seconds === UNUSED.seconds && idempotency.idsMax === UNUSED.idsMax;
  if (isDefault || t.args.has('form')) return { ...stored, content };
  return { ...stored, content: { ...content, idempotency: { ...idempotency, messages: [] } } };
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

function exported(t: Talk, { type, key, database, content, isDocument }: Stored): Words[] {
  const exchange = exchangeOf(type);
  if (content === '' || isDocument) return [];
  return finish(t.aside(database), exchange.exportKey(bytesOf(key))).records.map((record) =>
    textsOf(
      t.args.has('JSON')
        ? exchange.importCommand(objectOf({ ...record, key: Buffer.from(key, 'latin1'), isFirst: false }))
        : record.words,
    ),
  );
}

/** An index has one name in the cluster, so importing it again must be recognised as harmless. */
function exportIndexes(first: Talk): void {
  if (!isQuiet(first)) return;
  const [t, bucket] = [first.aside(DATABASES[0]), `db${DATABASES[0]}`];
  const { records } = finish(t, VECTOR_INDEX_EXCHANGE.exportAll(bucket, bytesOf('')));
  const names = ['A', 'B'].filter((name) => first.state.oracle.latest().find(nameOf(CATALOGUE, name)));
  t.compare(records.map(({ words }) => textsOf(words)[2]).sort(), names);
  for (const record of records) {
    const words = textsOf(VECTOR_INDEX_EXCHANGE.importCommand(objectOf(record)));
    const bytes = words.map(bytesOf);
    t.compare(
      [
        words,
        Number(VECTOR_INDEX_EXCHANGE.isCommand(bytes)),
        Number(VECTOR_INDEX_EXCHANGE.namesBucket(bytes)),
      ],
      [textsOf(record.words), 1, 0],
    );
    if (!finish(t, VECTOR_INDEX_EXCHANGE.isHarmless((t.ask(words) as ErrorReply).text, bytes, bucket)).value)
      t.fail('the import refuses an equal index');
  }
}

function finish<T>(t: Talk, exporting: Exporting<T>): Exported<T> {
  const done = runExport(exporting, (commands) => t.askAll(commands));
  t.compare(
    done.warnings.filter((warning) => !/pending ids|idempotency ids/.test(warning)),
    [],
  );
  return done;
}
