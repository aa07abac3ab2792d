/**
 * Export and import of time series. It reads a Redis too. The series is created without retention and IGNORE, and gets them after its
 * samples, none of which is then refused.
 *
 *     {"key":"t","series":"create","encoding":"compressed"}
 *     {"key":"t","series":"samples","samples":["1000","21.5","2000","21.6"]}
 *     {"key":"t","series":"settings","retention_ms":0,"encoding":"compressed","chunk_size":4096,…,"labels":["room","1"]}
 *     {"key":"t","series":"links","rules":["t:hourly","avg","3600000","0","*"]}
 */

import { toError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { byteTextOf } from '../../codec/byte_text.ts';
import { equalBytes, fromUtf8, utf8 } from '../../codec/bytes.ts';
import { isWord } from '../../protocol/arguments.ts';
import { formatDouble } from '../../protocol/double_text.ts';
import {
  bulkBytesOf,
  type Exporting,
  type ExportRecord,
  integerOf,
  itemsOf,
  type KindExchange,
  type LinksOf,
  type ReadReply,
} from '../../protocol/kind_exchange.ts';
import {
  bytesOfReply,
  type CollectionFormat,
  collectionExchange,
  exportedFields,
  type MakeRecord,
} from '../collection/exchange.ts';
import { linkWords, settingsFields, settingsWords, valueOfField } from './fields.ts';
import { LAST_BUCKET, RULE_WORDS } from './links.ts';
import { NO_SERIES } from './series/series.ts';
import { POLICIES } from './series/settings.ts';

type Part = 'create' | 'samples' | 'settings' | 'links';
type Info = Readonly<Record<string, ReadReply>>;

const RECORD_SAMPLES = size('export-record-samples', 256, 2);
const PAGE_RECORDS = 16;
/** TS.MADD repeats the key. */
const KEY_BYTES_PER_RECORD = 256 * 1024;
/**
 * Redis creates a rule only once both keys exist, so each of them tries. The arguments are the aggregator, bucket length and alignment
 * of the rule that writes the key, or three empty words, and then those of TS.SETLINKS.
 */
const CREATE_RULES = [
  'local function try(from,to,i) redis.pcall("TS.CREATERULE",from,to,"AGGREGATION",ARGV[i],ARGV[i+1],ARGV[i+2]) end',
  'local first=5 if ARGV[4]=="SOURCE" then try(ARGV[5],KEYS[1],1) first=7 end',
  'for i=first,#ARGV,5 do try(KEYS[1],ARGV[i],i+1) end',
].join(' ');

const PARTS: CollectionFormat<Part>['parts'] = {
  create: (key, { word }) => ['TS.CREATE', key, 'ENCODING', word('encoding')],
  samples: (key, { list }) => [
    'TS.MADD',
    ...list('samples').flatMap((word, at) => (at % 2 === 0 ? [key, word] : [word])),
  ],
  settings: (key, fields) => settingsWords('TS.ALTER', key, fields),
  links: linkWords,
};

export const SERIES_EXCHANGE: KindExchange = {
  ...exchangeWith('stored links'),
  links: {
    *read(key) {
      const [reply] = yield { ask: [['TS.GETLINKS', key]] };
      const [source, ...rules] = itemsOf(reply);
      if (bulkBytesOf(source) !== null || rules.length > 0)
        yield { records: [recordOfLinks(key, bulkBytesOf(source), rules.map(bytesOfReply))] };
    },
    complete: (key, [record], linksOf) =>
      record?.fields.series === 'links' ? withOtherEnds(key, record, linksOf) : null,
  },
  ownWords: (words) =>
    words.length > 7 && isWord(words[0], 'EVAL') && equalBytes(words[1], utf8(CREATE_RULES))
      ? ['TS.SETLINKS', words[3], ...words.slice(7)]
      : null,
};

/** For a tool, which may read any key of a node or a Redis. */
export const exportFromEither = exchangeWith('live links').exportKey;

function exchangeWith(links: 'stored links' | 'live links'): KindExchange {
  const exchange = collectionExchange<Part>({
    marker: 'series',
    sizeVerb: 'TS.GET',
    parts: PARTS,
    *exportMembers(key, record) {
      // Redis ignores the option.
      const [reply] = yield { ask: [['TS.INFO', key, 'UNCHECKED']] };
      const info = infoOf(reply);
      const settings = settingsOf(info);
      yield { records: [record('create', { encoding: settings.encoding })] };
      yield* exportSamples(key, record);
      yield { records: [record('settings', settings)] };
      if (bulkBytesOf(info.sourceKey) === null && itemsOf(info.rules).length === 0) return;
      const stored = yield* linksRecord(key, info);
      yield { records: links === 'stored links' ? [stored] : yield* withOtherEnds(key, stored) };
    },
  });
  return {
    ...exchange,
    *exportKey(key) {
      try {
        yield* exchange.exportKey(key);
      } catch (error) {
        // Unlike other collections, a series that has gone meanwhile does not read as empty.
        if (!toError(error).message.includes(NO_SERIES)) throw error;
      }
    },
  };
}

function* exportSamples(key: Uint8Array, record: MakeRecord<Part>): Exporting {
  const perRecord = Math.min(RECORD_SAMPLES.value, Math.ceil(KEY_BYTES_PER_RECORD / (1 + key.length)));
  const count = PAGE_RECORDS * perRecord;
  for (let from = 0n; ;) {
    const [page] = yield { ask: [['TS.RANGE', key, `${from}`, '+', 'COUNT', `${count}`]] };
    const rows = itemsOf(page).map(itemsOf);
    const words = rows.flatMap(([time, value]) =>
      [textOf(time), formatDouble(valueOfField(textOf(value)))].map(utf8),
    );
    const records: ExportRecord[] = [];
    for (let at = 0; at < words.length; at += 2 * perRecord)
      records.push(record('samples', { samples: words.slice(at, at + 2 * perRecord) }));
    yield { records };
    if (rows.length < count) return;
    from = BigInt(textOf(rows[count - 1][0])) + 1n;
  }
}

function* linksRecord(key: Uint8Array, info: Info): Exporting<ExportRecord> {
  const [links] = yield { send: [['TS.GETLINKS', key]] };
  // Redis does not show the open buckets.
  const rules =
    links.type === 'error'
      ? rulesOf(info).flatMap((rule) => [...rule, LAST_BUCKET])
      : itemsOf(links).slice(1).map(bytesOfReply);
  return recordOfLinks(key, bulkBytesOf(info.sourceKey), rules);
}

function recordOfLinks(
  key: Uint8Array,
  source: Uint8Array | null,
  rules: readonly Uint8Array[],
): ExportRecord {
  const values = { ...(source !== null && { source }), rules };
  return { words: linkWords(key, exportedFields(values)), fields: { series: 'links', ...values } };
}

/** Drops the record's dead links, and adds the script for Redis, which needs the source's rule too. */
function* withOtherEnds(
  key: Uint8Array,
  { fields }: ExportRecord,
  linksOf: LinksOf = () => 'outside',
): Exporting<ExportRecord[]> {
  const stored = rulesIn(fields);
  const storedSource = (fields.source as Uint8Array | undefined) ?? null;
  const ofSource = storedSource && linksOf(storedSource);
  const needsNow = ofSource === 'outside' || stored.some(([target]) => linksOf(target) === 'outside');
  const [own, sourceNow] = needsNow
    ? yield { send: [key, storedSource ?? key].map((one) => ['TS.INFO', one]) }
    : [];
  // If the key has gone meanwhile, its links to the outside stay as they were.
  const now = own === undefined || own.type === 'error' ? null : infoOf(own);
  const targetsNow = now && new Set(rulesOf(now).map(([target]) => byteTextOf(target)));
  const isLive = ([target]: readonly Uint8Array[]): boolean => {
    const links = linksOf(target);
    if (links === 'outside') return targetsNow?.has(byteTextOf(target)) ?? true;
    return links?.source instanceof Uint8Array && equalBytes(links.source, key);
  };
  const rules = stored.filter(isLive).flat();
  let sourceRules: Uint8Array[][] = [];
  if (ofSource !== 'outside') sourceRules = ofSource === null ? [] : rulesIn(ofSource);
  else if (sourceNow.type !== 'error') sourceRules = rulesOf(infoOf(sourceNow));
  const rule = sourceRules.find(([target]) => equalBytes(target, key));
  const hasSource =
    ofSource === 'outside' ? now === null || bulkBytesOf(now.sourceKey) !== null : rule !== undefined;
  const source = hasSource ? storedSource : null;
  if (source === null && rules.length === 0) return [];
  const incoming = (hasSource ? rule?.slice(1, RULE_WORDS - 1) : undefined) ?? ['', '', ''];
  const unopened = rules.map((word, at) => (at % RULE_WORDS === RULE_WORDS - 1 ? LAST_BUCKET : word));
  const made = recordOfLinks(key, source, rules);
  return [
    {
      ...made,
      compared: recordOfLinks(key, source, unopened).words,
      redisWords: ['EVAL', CREATE_RULES, '1', key, ...incoming, ...made.words.slice(2)],
    },
  ];
}

/** The words of each rule in a record of links. */
function rulesIn(fields: ExportRecord['fields']): Uint8Array[][] {
  const words = fields.rules as readonly Uint8Array[];
  return Array.from({ length: words.length / RULE_WORDS }, (_none, at) =>
    words.slice(at * RULE_WORDS, (at + 1) * RULE_WORDS),
  );
}

/** The words of each rule, without its open bucket. */
function rulesOf(info: Info): Uint8Array[][] {
  return itemsOf(info.rules)
    .map(itemsOf)
    .map(([target, bucket, aggregator, alignment]) => [
      bytesOfReply(target),
      ...[aggregator, bucket, alignment].map((item) => utf8(textOf(item).toLowerCase())),
    ]);
}

function infoOf(reply: ReadReply): Info {
  const items = itemsOf(reply);
  return Object.fromEntries(
    items.flatMap((name, at) => (at % 2 === 0 ? [[textOf(name), items[at + 1]]] : [])),
  );
}

/** Earlier releases of Redis lack some of the fields. */
function settingsOf(info: Info): ReturnType<typeof settingsFields> {
  const settings = {
    retentionMs: integerOf(info.retentionTime),
    chunkBytes: integerOf(info.chunkSize),
    isCompressed: textOf(info.chunkType) === 'compressed',
    policy: POLICIES.find((policy) => policy === textOf(info.duplicatePolicy)) ?? 'block',
    ignoredMs: Number(textOf(info.ignoreMaxTimeDiff)),
    ignoredChange: valueOfField(textOf(info.ignoreMaxValDiff) || 0),
  };
  return settingsFields(settings, itemsOf(info.labels).flatMap(itemsOf).map(bytesOfReply));
}

function textOf(reply: ReadReply | undefined): string {
  if (reply === undefined || reply.type === 'array') return '';
  if (reply.type === 'bulk') return fromUtf8(bytesOfReply(reply));
  return 'text' in reply ? reply.text : String(reply.value);
}
