/**
 * Writes the records of an export as an RDB file. It has version 10, which Redis 7.0 and Valkey load, and only plain encodings:
 * Redis packs small values itself while it loads them.
 */

import { isContainer, isJson } from '../../../kinds/json/whole_texts.ts';
import * as encode from '../../../kinds/rdb/encode.ts';
import { encodeDocument } from '../../../kinds/rdb/json_value.ts';
import { Checksum, Opcode, ValueType } from '../../../kinds/rdb/layout.ts';
import { encodeLibraries } from '../../../kinds/rdb/payload.ts';
import { newValueWriter, type ValueWriter } from '../../../kinds/rdb/value_writers.ts';
import { printable } from '../../../protocol/arguments.ts';
import { EXPIRY_FIELD } from '../../../protocol/kind_exchange.ts';
import { redisCanLoad } from '../documents.ts';
import type { Warn } from '../export_run.ts';
import type { Entry, KindRecord } from '../record.ts';
import { Spool } from '../spool.ts';

export interface RdbContent {
  readonly libraries: readonly Buffer[];
  /** The pages of one database follow each other. */
  readonly pages: AsyncIterable<{
    readonly database: number;
    readonly records: readonly (Entry | KindRecord)[];
  }>;
  /** Gets each key that the file lacks. */
  readonly warn: Warn;
  /** Gets what the user should know about keys that the file has. */
  readonly note: Warn;
  readonly onKey: () => void;
}

interface Collection {
  readonly key: Buffer;
  readonly marker: string;
  readonly writer: ValueWriter;
  expiresAtMs: number | null;
}

const HEADER = Buffer.from('REDIS0010');
const CHUNK_BYTES = 64 * 1024;
const JSON_KEYS_NAMED = 100;

export async function* writeRdb(content: RdbContent): AsyncGenerator<Buffer> {
  const checksum = new Checksum();
  const keys = new KeyWriter(content);
  const held = [HEADER, ...encodeLibraries(content.libraries)];
  let heldBytes = 0;
  const release = (): Buffer => {
    const chunk = Buffer.concat(held.splice(0));
    heldBytes = 0;
    checksum.add(chunk);
    return chunk;
  };
  function* joined(pieces: Iterable<Buffer>): Generator<Buffer> {
    for (const piece of pieces) {
      held.push(piece);
      heldBytes += piece.length;
      if (heldBytes >= CHUNK_BYTES) yield release();
    }
  }
  let selected: number | null = null;
  for await (const { database, records } of content.pages) {
    if (database !== selected) {
      yield* joined(keys.endCollection());
      held.push(Buffer.of(Opcode.database), encode.length(database));
      selected = database;
    }
    yield* joined(keys.write(records));
  }
  yield* joined(keys.endCollection());
  keys.summarize();
  held.push(Buffer.of(Opcode.end));
  yield release();
  yield checksum.finish();
}

class KeyWriter {
  readonly #content: RdbContent;
  #collection: Collection | null = null;
  #documents = 0;
  #jsonKeys = 0;
  #expiringHashes = 0;
  readonly #modules = new Set<string>();

  constructor(content: RdbContent) {
    this.#content = content;
  }

  *write(page: readonly (Entry | KindRecord)[]): Generator<Buffer> {
    for (const [at, record] of page.entries()) {
      if (!('words' in record)) {
        yield* this.endCollection();
        yield* this.#writeString(record);
        continue;
      }
      if (record.isFirst) yield* this.endCollection();
      if (record.words[0] === 'DEL') this.#begin(record);
      else if (this.#collection !== null) {
        const { writer, marker } = this.#collection;
        const part = String(record.fields[marker]);
        if (at === 0 && part === 'field') writer.endPage?.();
        if (part === 'expire') this.#collection.expiresAtMs = Number(record.fields[EXPIRY_FIELD]);
        else writer.add(part, record.fields);
      }
    }
  }

  *endCollection(): Generator<Buffer> {
    if (this.#collection === null) return;
    const { key, writer, expiresAtMs } = this.#collection;
    this.#collection = null;
    const value = writer.finish();
    if (value !== null) {
      if (value.type === ValueType.expiringHash) this.#expiringHashes++;
      if (value.module !== undefined) this.#modules.add(value.module);
      if (value.type === ValueType.stream5)
        this.#content.note(
          `the stream '${printable(key)}' has released entries or settings (XNACK, XCFGSET), so the file needs Redis 8.8`,
        );
      yield* this.#head(value.type, key, expiresAtMs);
      yield* value.chunks;
    }
    writer.discard();
  }

  summarize(): void {
    const { note } = this.#content;
    const unnamed = this.#jsonKeys - JSON_KEYS_NAMED;
    if (unnamed > 0) note(`so do ${unnamed} more JSON values`);
    if (this.#documents > 0)
      note(
        'the file has JSON documents, so it needs a Redis with RedisJSON; --documents none makes them strings',
      );
    for (const module of this.#modules)
      note(`the file has values of ${module}, so it needs a Redis with that module`);
    if (this.#expiringHashes > 0)
      note('some hashes have fields with an expiry, so the file needs Redis 7.4 or later');
  }

  #begin({ key, fields }: KindRecord): void {
    const [marker] = Object.keys(fields);
    const writer = newValueWriter(marker, { key, nowMs: Date.now(), newQueue: () => new Spool() });
    this.#collection = writer && { key, marker, writer, expiresAtMs: null };
    if (this.#collection === null)
      this.#content.warn(
        `the ${marker.replace('_', ' ')} '${printable(key)}' is left out: move it with --format redis --prefix`,
      );
  }

  *#writeString(entry: Entry): Generator<Buffer> {
    const { key, value, expiresAtMs, isDocument } = entry;
    if (isDocument === true && redisCanLoad(entry, this.#content.warn)) {
      this.#documents++;
      yield* this.#head(ValueType.module, key, expiresAtMs);
      return yield* encodeDocument(value);
    }
    // It may be a document from before the mark.
    if (isDocument !== true && isContainer(value) && isJson(value) && ++this.#jsonKeys <= JSON_KEYS_NAMED)
      this.#content.note(`the JSON value '${printable(key)}' becomes a string (see --documents)`);
    yield* this.#head(ValueType.string, key, expiresAtMs);
    yield encode.length(value.length);
    yield value;
  }

  #head(type: number, key: Buffer, expiresAtMs: number | null): Buffer[] {
    this.#content.onKey();
    const expiry = expiresAtMs === null ? [] : [Buffer.of(Opcode.expiryMs), encode.time(expiresAtMs)];
    return [...expiry, Buffer.of(type), encode.string(key)];
  }
}
