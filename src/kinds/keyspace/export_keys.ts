/**
 * One shard's part of an export: all keys of a bucket, or of all databases, as the stream of `protocol/export_stream.ts`.
 *
 * It is a scan like KEYS, so all shards begin it at one instant (`server/cluster/transactions/instant_scans.ts`). It is always a long
 * answer, so it reads one pinned state, and only as fast as its pieces are fetched. `server/features/exports` fetches them.
 */

import { PeerRevision } from '../../base/peer_revision.ts';
import { size } from '../../base/sizes.ts';
import { concatBytes, utf8 } from '../../codec/bytes.ts';
import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import { type KeyCollector, Walk } from '../../kv/reads/long_reads.ts';
import { Visibility } from '../../kv/reads/visibility.ts';
import { bucketOf, keyInStoreKey, prefixRange, userRange } from '../../kv/records/key_space.ts';
import type { KeyRange } from '../../kv/records/key_value_store.ts';
import { type LiveKeys, Refused, wrongTypeResult } from '../../kv/records/live_keys.ts';
import { NEVER, PLAIN, type StoredValue } from '../../kv/records/stored_value.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { UNDER_LOCK } from '../../kv/shard/scan_check.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { printable } from '../../protocol/arguments.ts';
import { DATABASES_MAX, databaseOfBucket } from '../../protocol/databases.ts';
import { type Definition, define } from '../../protocol/definition.ts';
import { frameOf, packRecord } from '../../protocol/export_frames.ts';
import type { StreamFrame } from '../../protocol/export_stream.ts';
import { type Exporting, integerOf } from '../../protocol/kind_exchange.ts';
import { AnswerList } from '../collection/answer_list.ts';
import { JSON_TYPE, redisTypeOf } from '../json/document_type.ts';
import { type Installed, OwnReads } from '../rdb/own_reads.ts';
import { exchangeOf, runExporter } from './export_key.ts';

declare module '../../kv/requests/request.ts' {
  interface KeyScans {
    'export-keys': UnderLock &
      InPieces & {
        /** Null: the buckets of all databases that match `buckets`. */
        readonly of: string | null;
        readonly prefix: Uint8Array;
        readonly buckets?: readonly Uint8Array[];
      };
  }
}

type Read = RequestOf<'export-keys'>;

/** A key that the walk has met. It has the value of a short string, which saves a lookup. */
interface Met {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
  readonly isDocument: boolean;
  readonly expires: boolean;
}

const PART_BYTES = size('export-stream-part-bytes', 16 * 1024, 64);
const STEP_RECORDS = size('export-step-records', 128, 2);
const SHORT_BYTES = 1024;
/** Each record that the walk passes fills the piece by this much, so that a piece also comes soon where nothing is exported. */
const PASSED_BYTES = 4;
/** The answer claims this many items, so that it is long before anything is read. */
const ENDLESS = 2 ** 32;
const CANNOT_READ = 'no exporter can read it';
const NOT_IN_PIECES = errorResult('invalid', 'only a node can serve an export');

export function exportKeys(installed: Installed): Definition {
  return define('export-keys', {
    is: 'key-scan',
    fields: {
      of: field.nullable(field.text),
      prefix: field.bytes,
      visible: field.patterns,
      buckets: field.patterns,
      ...IN_PIECES,
      ...UNDER_LOCK,
    },
    peerRevision: PeerRevision.InstantExports,
    label: 'export',
    list: (keys, read) => new ShardExport(keys, read, installed()).run(),
    merge: (_read, one, other) =>
      one.type === 'pieces' && other.type === 'pieces'
        ? { ...one, sources: [...one.sources, ...other.sources] }
        : NOT_IN_PIECES,
    start: () => ({ step: () => NOT_IN_PIECES, cancel: () => {} }),
  });
}

class ShardExport {
  readonly #keys: LiveKeys;
  readonly #read: Read;
  readonly #installed: ReturnType<Installed>;
  readonly #visibility: Visibility;
  readonly #answer: AnswerList;
  readonly #listing: LiveKeys['listing'];
  /** The frames that do not fill a part yet. */
  #frames: Uint8Array[] = [];
  #bytes = 0;

  constructor(keys: LiveKeys, read: Read, installed: ReturnType<Installed>) {
    this.#keys = keys;
    this.#read = read;
    this.#installed = installed;
    this.#visibility = new Visibility(read.visible);
    this.#answer = AnswerList.whole(keys, ENDLESS);
    this.#listing = keys.listing;
    // The exporters' own reads must answer whole.
    keys.listing = null;
  }

  *run(): Work<Result> {
    yield 1;
    try {
      const buckets = yield* this.#buckets();
      yield* this.#send(['visible', this.#read.visible ?? null]);
      if (this.#keys.state.catalogue.sets > 0)
        for (const bucket of buckets) yield* this.#eachKey(bucket, 'links');
      yield* this.#send(['keys']);
      for (const bucket of buckets) yield* this.#eachKey(bucket, 'values');
      yield* this.#send(['end']);
    } catch (error) {
      // An error that ends a long answer does not reach the client.
      yield* this.#send(['failure', messageOf(error)]);
    }
    this.#answer.add(concatBytes(this.#frames));
    return this.#answer.result();
  }

  *#buckets(): Work<string[]> {
    const { of, buckets } = this.#read;
    if (of !== null) return [of];
    const allowed = new Visibility(buckets);
    const found: [database: number, bucket: string][] = [];
    const walk = this.#walk(userRange, new Visibility(undefined), {
      bucketAt: (key) => bucketOf(key).bucket,
      take(key, _found, iterator) {
        const { bucket, end } = bucketOf(key);
        const database = databaseOfBucket(bucket, DATABASES_MAX);
        if (database !== null && allowed.shows(utf8(bucket))) found.push([database, bucket]);
        iterator.seek(end);
        return 'more';
      },
    });
    yield* walk;
    return found.sort(([one], [other]) => one - other).map(([, bucket]) => bucket);
  }

  *#eachKey(bucket: string, wanted: 'links' | 'values'): Work<void> {
    const { kinds, commands } = this.#installed;
    const reads = new OwnReads(this.#keys, { bucket, commands, cannotRead: CANNOT_READ });
    const met: Met[] = [];
    const take: KeyCollector['take'] = (name, found) => {
      if (wanted === 'values' || exchangeOf(found, kinds)?.links !== undefined) met.push(metOf(name, found));
      return 'more';
    };
    const range = prefixRange(bucket, this.#visibility.narrow(this.#read.prefix));
    yield* this.#send(['bucket', bucket]);
    for (const cost of this.#walk(range, this.#visibility, { bucketAt: () => bucket, take })) {
      yield cost;
      for (const one of met.splice(0)) {
        this.#keys.touchedBytes = 0;
        try {
          yield* wanted === 'links' ? this.#sendLinks(bucket, one, reads) : this.#sendKey(bucket, one, reads);
        } catch (error) {
          throw new Refused(`cannot export the key '${printable(one.key)}': ${messageOf(error)}`);
        }
      }
    }
  }

  /** Yields after each step, also the last. */
  *#walk(range: KeyRange, visibility: Visibility, collector: Omit<KeyCollector, 'result'>): Work<void> {
    const { cells, state } = this.#keys;
    const walk = new Walk({ store: cells, state }, range, visibility, { ...collector, result: () => OK });
    try {
      for (let isDone = false; !isDone;) {
        isDone = walk.step(STEP_RECORDS.value) !== null;
        if (this.#listing !== null) this.#listing.bytes += STEP_RECORDS.value * PASSED_BYTES;
        yield STEP_RECORDS.value * recordCost(0, 0);
      }
    } finally {
      walk.cancel();
    }
  }

  *#sendLinks(bucket: string, { key }: Met, reads: OwnReads): Work<void> {
    const exporting = exchangeOf(this.#find(bucket, key), this.#installed.kinds)?.links?.read(key);
    if (exporting === undefined) return;
    yield* this.#sendSteps(key, exporting, reads, ([record]) => ['links', key, record]);
  }

  *#sendKey(bucket: string, { key, value, isDocument, expires }: Met, reads: OwnReads): Work<void> {
    if (value === null) {
      const found = this.#find(bucket, key);
      const exchange = exchangeOf(found, this.#installed.kinds);
      if (exchange !== null) {
        yield* this.#send(['key', key]);
        return yield* this.#sendSteps(key, exchange.exportKey(key), reads, (all) => ['records', all]);
      }
      value = this.#keys.asString(found)?.copy() ?? null;
      if (value === null) throw new Refused(CANNOT_READ);
    }
    const expiresAtMs = expires ? integerOf(yield* reads.ask(['PEXPIRETIME', key])) : null;
    yield* this.#send(['string', key, value, expiresAtMs, isDocument]);
  }

  *#sendSteps(
    key: Uint8Array,
    exporting: Exporting,
    reads: OwnReads,
    frameOfPage: (records: ReturnType<typeof packRecord>[]) => StreamFrame,
  ): Work<void> {
    const send = (frame: StreamFrame): Work<void> => this.#send(frame);
    const keys = this.#keys;
    yield* runExporter(exporting, reads, function* (step) {
      yield* send(
        'warning' in step
          ? ['warning', step.warning]
          : frameOfPage(step.records.map((record) => packRecord(key, record))),
      );
      keys.touchedBytes = 0;
      return 'more';
    });
  }

  #find(bucket: string, key: Uint8Array): StoredValue {
    const found = this.#keys.find(bucket, key);
    if (found === null) throw new Refused(CANNOT_READ);
    return found;
  }

  *#send(frame: StreamFrame): Work<void> {
    const bytes = frameOf(frame);
    this.#frames.push(bytes);
    this.#bytes += bytes.length;
    if (this.#bytes < PART_BYTES.value) return;
    const all = concatBytes(this.#frames);
    [this.#frames, this.#bytes] = [[], 0];
    for (let at = 0; at < all.length; at += PART_BYTES.value) {
      this.#answer.add(all.subarray(at, at + PART_BYTES.value));
      yield recordCost(0, PART_BYTES.value);
    }
  }
}

function metOf(name: Uint8Array, found: StoredValue): Met {
  return {
    key: new Uint8Array(keyInStoreKey(name)),
    value: found.tag === PLAIN.tag && found.length <= SHORT_BYTES ? found.copy() : null,
    isDocument: redisTypeOf(found) === JSON_TYPE,
    expires: found.expiresAtMs !== NEVER,
  };
}

/** @throws the error, unless it is a refusal */
function messageOf(error: unknown): string {
  const result = wrongTypeResult(error);
  return result.type === 'error' ? result.message : CANNOT_READ;
}
