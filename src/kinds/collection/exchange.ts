/**
 * What the exports of hashes, lists, sets, sorted sets and streams share. Each record is one command, so a collection of any size
 * streams: `begin` deletes the key, each member has its own record, and `expire` comes last. The exporters send only commands that
 * Redis has, so they also read a Redis server.
 *
 *     {"key":"h","hash":"begin"}
 *     {"key":"h","hash":"field","field":"name","value":"Ann"}
 *     {"key":"h","hash":"expire","expires_at_ms":4102444800000}
 */

import { EnvelopeError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { fromUtf8 } from '../../codec/bytes.ts';
import type {
  Exporting,
  ExportRecord,
  ImportedObject,
  KindExchange,
  ReadReply,
  Words,
} from '../../protocol/kind_exchange.ts';
import { bulkBytesOf, EXPIRY_FIELD, integerOf, itemsOf } from '../../protocol/kind_exchange.ts';

export type Values = Readonly<Record<string, Uint8Array | readonly Uint8Array[] | string | number>>;

/** The fields of a record that is being exported or imported. */
export interface Fields {
  word(name: string): Words[number];
  list(name: string): Words;
  /** The option's word and the field, or nothing if the record lacks the field. */
  option(word: string, name: string): Words;
}

/** Makes the command that restores one sort of record. */
export type Part = (key: Uint8Array, fields: Fields) => Words;
export type MakeRecord<Name extends string> = (part: Name, values: Values) => ExportRecord;

export interface CollectionFormat<Name extends string> {
  readonly marker: string;
  /** A cheap read that refuses keys of other types. */
  readonly sizeVerb: string;
  readonly parts: Readonly<Record<Name, Part>>;
  /** @param size The answer of `sizeVerb`, if that is a number. */
  exportMembers(key: Uint8Array, record: MakeRecord<Name>, size: number): Exporting;
}

/** The answer of PEXPIRETIME for a missing key. */
export const MISSING = -2;
/** A range has all the members that were asked for, however long they are. A scan limits its page itself. */
const FIRST_RANGE_MEMBERS = 8;
const FIRST_SCAN_MEMBERS = 64;
const PAGE_MEMBERS_MAX = size('export-page-members', 1024, 2);
const PAGE_BYTES = size('export-page-bytes', 1024 * 1024, 64);

export function collectionExchange<Name extends string>(format: CollectionFormat<Name>): KindExchange {
  const { marker, sizeVerb, exportMembers } = format;
  const parts: Readonly<Record<string, Part>> = {
    begin: (key) => ['DEL', key],
    ...format.parts,
    expire: (key, fields) => ['PEXPIREAT', key, fields.word(EXPIRY_FIELD)],
  };
  return {
    marker,
    *exportKey(key) {
      const record: MakeRecord<string> = (part, values) => ({
        words: parts[part](key, exportedFields(values)),
        fields: { [marker]: part, ...values },
      });
      const [size, expiry] = yield { ask: [sizeVerb, 'PEXPIRETIME'].map((verb) => [verb, key]) };
      const expiresAtMs = integerOf(expiry);
      if (expiresAtMs === MISSING) return;
      yield { records: [record('begin', {})] };
      yield* exportMembers(key, record, size.type === 'integer' ? size.value : 0);
      if (expiresAtMs >= 0) yield { records: [record('expire', { [EXPIRY_FIELD]: expiresAtMs })] };
    },
    importCommand: (object) => importCommand(object, marker, parts),
  };
}

export function exportedFields(values: Values): Fields {
  const word = (name: string): Words[number] => {
    const value = values[name];
    return value instanceof Uint8Array ? value : String(value);
  };
  return {
    word,
    list: (name) => values[name] as readonly Uint8Array[],
    option: (option, name) => (name in values ? [option, word(name)] : []),
  };
}

function importCommand(object: ImportedObject, marker: string, parts: Readonly<Record<string, Part>>): Words {
  const part = fromUtf8(object.bytes(marker));
  if (!Object.hasOwn(parts, part)) {
    const known = Object.keys(parts).map((name) => `"${name}"`);
    object.refuse(
      `"${marker}" must be one of ${known.join(', ')}; to store each object whole, name its key with --key FIELD`,
    );
  }
  if (!/^["\d-]/.test(object.fields.get('key') ?? '"')) object.refuse('"key" must be a string or a number');
  if (part === 'expire' && object.expiresAtMs() === null) object.refuse(`"expire" needs "${EXPIRY_FIELD}"`);
  const used = new Set([marker, 'key']);
  const use = (name: string): string => {
    used.add(name);
    return name;
  };
  const words = parts[part](object.bytes('key'), {
    word: (name) => object.bytes(use(name)),
    list: (name) => object.list(use(name)),
    option: (option, name) => (object.fields.has(name) ? [option, object.bytes(use(name))] : []),
  });
  for (const name of object.fields.keys())
    if (!used.has(name.replace(/_base64$/, '')))
      object.refuse(`the field ${JSON.stringify(name)} would be lost: "${part}" does not take it`);
  return words;
}

/** Reads the pages of one collection. It adapts their length to the size of the members, which nothing tells beforehand. */
export class Pager {
  /** Whether the last page had fewer items than were asked for. */
  wasShort = false;
  #count: number;

  constructor(firstCount = FIRST_RANGE_MEMBERS) {
    this.#count = firstCount;
  }

  /** Returns the items of the reply. @throws EnvelopeError with the text of an error reply */
  *read(command: (count: number) => Words): Exporting<readonly ReadReply[]> {
    for (;;) {
      const count = this.#count;
      const [reply] = yield { send: [command(count)] };
      if (reply.type !== 'error') {
        const fitting = Math.ceil((count * PAGE_BYTES.value) / (1 + bytesIn(reply)));
        this.#count = Math.min(fitting, 4 * count, PAGE_MEMBERS_MAX.value);
        this.wasShort = itemsOf(reply).length < count;
        return itemsOf(reply);
      }
      if (count === 1 || !reply.text.includes('(max answer bytes)'))
        throw new EnvelopeError('REPLY', reply.text);
      this.#count = Math.ceil(count / 8);
    }
  }
}

/**
 * Exports all pages of HSCAN, SSCAN or ZSCAN.
 * @param width The number of items that each member has in a page.
 * @param afterPage Exports what else there is to say about the members of a page.
 */
export function* exportScan(
  verb: string,
  key: Uint8Array,
  width: number,
  recordOf: (member: Uint8Array, value: Uint8Array) => ExportRecord,
  afterPage?: (members: readonly Uint8Array[]) => Exporting,
): Exporting {
  const pager = new Pager(FIRST_SCAN_MEMBERS);
  let cursor = '0';
  do {
    const [next, page] = yield* pager.read((count) => [verb, key, cursor, 'COUNT', String(count)]);
    const items = itemsOf(page).map(bytesOfReply);
    const records: ExportRecord[] = [];
    for (let at = 0; at < items.length; at += width) records.push(recordOf(items[at], items[at + width - 1]));
    yield { records };
    if (afterPage !== undefined && items.length > 0)
      yield* afterPage(items.filter((_item, at) => at % width === 0));
    cursor = fromUtf8(bytesOfReply(next));
  } while (cursor !== '0');
}

export function bytesOfReply(reply: ReadReply): Uint8Array {
  return bulkBytesOf(reply) ?? new Uint8Array(0);
}

function bytesIn(reply: ReadReply): number {
  if (reply.type === 'array') return itemsOf(reply).reduce((sum, item) => sum + bytesIn(item), 0);
  return reply.type === 'bulk' ? (reply.value?.length ?? 0) : 0;
}
