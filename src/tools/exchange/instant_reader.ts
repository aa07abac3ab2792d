/**
 * Reads all keys of a bucket, or of all databases, as they were at one instant. Each shard keeps that state pinned, and sends it as a
 * stream (`protocol/export_stream.ts`). The streams are merged here, so the keys come in their order.
 *
 * The reader does no I/O: it yields commands, and is resumed with their replies. `read_instant.ts` runs it over a link with promises.
 */

import { ClientError } from '../../client/client_error.ts';
import { byteTextOf } from '../../codec/byte_text.ts';
import { compareBytes } from '../../codec/bytes.ts';
import { DATABASES_MAX, databaseOfBucket } from '../../protocol/databases.ts';
import { FrameReader, unpackRecord } from '../../protocol/export_frames.ts';
import { coverageOf, type StreamFrame } from '../../protocol/export_stream.ts';
import {
  type Exporting,
  type ExportRecord,
  integerOf,
  itemsOf,
  type LinksOf,
  type ReadReply,
  type Words,
} from '../../protocol/kind_exchange.ts';
import { type Documents, isExportedDocument } from './documents.ts';
import { ExportRun, type Warn } from './export_run.ts';
import { exchanges } from './read_kinds.ts';
import { bulkOf, type Entry, type KindRecord, toBuffer } from './record.ts';

export interface ReaderOptions {
  /** `BUCKET` is that of the link. */
  readonly scope: 'BUCKET' | 'DATABASES';
  readonly prefix: Buffer;
  readonly documents?: Documents | undefined;
  readonly warn: Warn;
}

export interface Question {
  readonly commands: readonly Words[];
  /** Set if the commands ask for keys of that bucket which lie outside the export. */
  readonly bucket?: string;
}

export type Asking<Value, Also = never> = Generator<Question | Also, Value, readonly ReadReply[]>;

/** Short strings share a page. Each page of a collection's exporter stays a page of its own. */
export interface Page {
  readonly bucket: string;
  readonly records: readonly (Entry | KindRecord)[];
}

const PAGE_BYTES = 256 * 1024;
const NOT_UPGRADED =
  'this release exports only from nodes that are upgraded to it: finish the upgrade, or export with the release of the nodes';

export class InstantReader {
  readonly #options: ReaderOptions;
  /** The words that name the export. */
  readonly #name: readonly string[];
  readonly #streams: ShardStream[];
  /** The fields of the records with which keys name other keys, by `nameOf`. */
  readonly #links = new Map<string, ExportRecord['fields']>();
  #covers = (_key: Uint8Array): boolean => true;

  /** Send `closing` after use. */
  static *open(options: ReaderOptions): Asking<InstantReader> {
    const [reply] = yield { commands: [['EXPORTS', 'OPEN', options.scope, options.prefix]] };
    if (reply.type === 'error')
      throw new ClientError(
        'REPLY',
        reply.text.startsWith('ERR unknown command') ? NOT_UPGRADED : reply.text,
      );
    return new InstantReader(options, itemsOf(reply).map(integerOf));
  }

  private constructor(options: ReaderOptions, [node, id, shards]: readonly number[]) {
    this.#options = options;
    this.#name = [node, id].map(String);
    this.#streams = Array.from(
      { length: shards },
      (_none, shard) => new ShardStream([...this.#name, String(shard)]),
    );
  }

  /** @throws ClientError with `EXPORT_LOST` if a node has lost its state */
  *pages(): Asking<void, Page> {
    const { documents = 'marked' } = this.#options;
    /** The stream with the next key is the last. */
    const queue: ShardStream[] = [];
    const enqueue = (stream: ShardStream): void => {
      if (stream.frame[0] !== 'end')
        queue.splice(queue.findLastIndex((other) => other.compare(stream) > 0) + 1, 0, stream);
    };
    for (const stream of this.#streams) {
      yield* this.#readLinks(stream);
      enqueue(stream);
    }
    let [bucket, entries, bytes]: [string, Entry[], number] = ['', [], 0];
    for (let stream = queue.pop(); stream !== undefined; stream = queue.pop()) {
      const { frame } = stream;
      if (entries.length > 0 && (frame[0] !== 'string' || stream.bucket !== bucket || bytes >= PAGE_BYTES)) {
        yield { bucket, records: entries };
        [entries, bytes] = [[], 0];
      }
      bucket = stream.bucket;
      if (frame[0] === 'string') {
        const [key, value] = [toBuffer(frame[1]), toBuffer(frame[2])];
        const isDocument = isExportedDocument({ value, isDocument: frame[4] }, documents);
        entries.push({ key, value, expiresAtMs: frame[3], ...(isDocument && { isDocument }) });
        bytes += key.length + value.length;
        if (!stream.advanceIfHeld()) yield* stream.advance();
      } else yield* this.#pagesOfKey(stream);
      enqueue(stream);
    }
    if (entries.length > 0) yield { bucket, records: entries };
  }

  /** The command that frees the nodes' states. They also do that by themselves after a while. */
  get closing(): Words {
    return ['EXPORTS', 'CLOSE', ...this.#name];
  }

  /** Leaves the stream at its first key. */
  *#readLinks(stream: ShardStream): Asking<void> {
    for (let frame = yield* stream.advance(); frame[0] !== 'keys'; frame = yield* stream.advance()) {
      if (frame[0] === 'visible') this.#covers = coverageOf(this.#options.prefix, frame[1]);
      // The copy keeps no piece of the stream alive.
      if (frame[0] === 'links') {
        const { fields } = unpackRecord(frame[1], frame[2]);
        this.#links.set(nameOf(stream.bucket, frame[1]), copyOf(fields));
      }
    }
    yield* stream.advance();
  }

  *#pagesOfKey(stream: ShardStream): Asking<void, Page> {
    const { warn } = this.#options;
    const { bucket } = stream;
    const key = toBuffer(stream.key);
    const linksOf: LinksOf = (other) =>
      this.#covers(other) ? (this.#links.get(nameOf(bucket, other)) ?? null) : 'outside';
    const kinds = this.#links.has(nameOf(bucket, key)) ? exchanges() : [];
    let count = 0;
    for (let frame = yield* stream.advance(); ; frame = yield* stream.advance()) {
      if (frame[0] === 'warning') warn(frame[1]);
      else if (frame[0] === 'records') {
        const stored = frame[1].map((record) => unpackRecord(key, record));
        const [completing] = kinds.flatMap(({ links }) => links?.complete(key, stored, linksOf) ?? []);
        const records = completing === undefined ? stored : yield* outcomeIn(bucket, completing, warn);
        yield { bucket, records: records.map((record) => ({ ...record, key, isFirst: count++ === 0 })) };
      } else return;
    }
  }
}

class ShardStream {
  frame: StreamFrame = ['keys'];
  bucket = '';
  /** The key that the frame belongs to. */
  key: Uint8Array = new Uint8Array(0);
  #database = 0;
  readonly #name: readonly string[];
  readonly #reader = new FrameReader();
  #pieces = 0;

  constructor(name: readonly string[]) {
    this.#name = name;
  }

  compare(other: ShardStream): number {
    return this.#database - other.#database || compareBytes(this.key, other.key);
  }

  *advance(): Asking<StreamFrame> {
    while (!this.advanceIfHeld()) {
      const [piece] = yield { commands: [['EXPORTS', 'READ', ...this.#name, String(++this.#pieces)]] };
      if (piece.type === 'error') throw new ClientError('REPLY', piece.text);
      this.#reader.push(bulkOf(piece) ?? Buffer.alloc(0));
    }
    return this.frame;
  }

  /** Returns false if the next frame must be fetched first. */
  advanceIfHeld(): boolean {
    for (;;) {
      const frame = this.#reader.next() as StreamFrame | undefined;
      if (frame === undefined) return false;
      if (frame[0] === 'failure') throw new ClientError('REPLY', frame[1]);
      if (frame[0] === 'bucket') {
        this.bucket = frame[1];
        this.#database = databaseOfBucket(this.bucket, DATABASES_MAX) ?? 0;
        continue;
      }
      if (frame[0] === 'string' || frame[0] === 'key') this.key = frame[1];
      this.frame = frame;
      return true;
    }
  }
}

/** Runs an exporter that makes no records. */
function* outcomeIn<Value>(bucket: string, exporting: Exporting<Value>, warn: Warn): Asking<Value> {
  const run = new ExportRun(exporting, warn);
  while (run.mayGoAhead)
    run.resume(run.commands.length === 0 ? [] : yield { commands: run.commands, bucket });
  return run.result as Value;
}

function nameOf(bucket: string, key: Uint8Array): string {
  return `${bucket}\0${byteTextOf(key)}`;
}

function copyOf(fields: ExportRecord['fields']): ExportRecord['fields'] {
  const copy = (value: unknown): unknown =>
    Array.isArray(value) ? value.map(copy) : value instanceof Uint8Array ? new Uint8Array(value) : value;
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name, copy(value)]),
  ) as typeof fields;
}
