/**
 * An event as Kafka messages, in the envelope of Debezium's JSON. A key is a row, and its bucket the table.
 *
 * A drop is not sent as Debezium's truncate, at which consumers empty their table. A drop is one shard's, and partitions are
 * read in any order, so that would delete later writes. Each dropped key has its own delete.
 */
import { isUtf8 } from 'node:buffer';
import { formatField } from '../../tools/exchange/json_format.ts';
import { toBuffer } from '../../tools/exchange/record.ts';
import { formatMembers, LineEncoder } from '../event_json.ts';
import { isOfWalk, type KeyEvent, type StreamEvent } from '../stream/event.ts';
import { connectSchemas } from './connect_schemas.ts';

const OPS = { snapshot: 'r', create: 'c', update: 'u', delete: 'd' } as const;

export interface Origin {
  /** Of this program. */
  readonly version: string;
  /** Debezium's logical name of the source. */
  readonly name: string;
  readonly hasSchemas: boolean;
}

export class MessageFormat {
  readonly #origin: Origin;
  readonly #schemas: Record<'key' | 'value', string> | null;
  #lines: LineEncoder | null = null;

  constructor(origin: Origin) {
    this.#origin = origin;
    this.#schemas = origin.hasSchemas ? connectSchemas(origin.name) : null;
  }

  key(event: KeyEvent): string {
    return this.#wrapped('key', `{${this.#names(event)}}`);
  }

  value(event: KeyEvent, nowMs: number): string {
    const { op, members } = event;
    const names = `${this.#names(event)},"type":"${event.type}"`;
    const row = (value: Uint8Array | null, expiresAtMs: number | null, more = ''): string =>
      `{${names},${value === null ? '"value":null' : formatField('value', value)},"expires_at_ms":${expiresAtMs}${more}}`;
    const list = members.length === 0 ? null : formatMembers(members);
    const change = list === null ? '' : `,"members":${this.#schemas === null ? list : JSON.stringify(list)}`;
    const before = op === 'update' || op === 'delete' ? row(event.before, event.expiresBeforeMs) : 'null';
    const after = op === 'delete' ? 'null' : row(event.after, event.expiresAtMs, change);
    const source = this.#source(event, {
      snapshot: String(event.cause === 'snapshot'),
      cause: event.cause,
      continues: event.continues,
    });
    const transaction = isOfWalk(event) ? 'null' : `{"id":"${event.transaction}"}`;
    return this.#wrapped(
      'value',
      `{"before":${before},"after":${after},"source":${source},"op":"${OPS[op]}","ts_ms":${nowMs},"transaction":${transaction}}`,
    );
  }

  /** An event without a key, as Debezium sends a message of the database's log. */
  notice(event: StreamEvent, nowMs: number): string {
    this.#lines ??= new LineEncoder();
    const message = `{"prefix":"${event.op}","content":${String(this.#lines.encode([event])).trimEnd()}}`;
    return `{"op":"m","ts_ms":${nowMs},"source":${this.#source(event, {})},"message":${message}}`;
  }

  /** A table's primary key cannot have a column that is sometimes missing. */
  #names({ bucket, key }: KeyEvent): string {
    if (this.#schemas === null) return `"bucket":${JSON.stringify(bucket)},${formatField('key', key)}`;
    const encoding = isUtf8(key) && !key.includes(0) ? 'utf8' : 'base64';
    return JSON.stringify({ bucket, key: toBuffer(key).toString(encoding), key_encoding: encoding }).slice(
      1,
      -1,
    );
  }

  #source(event: StreamEvent, { snapshot, ...more }: Record<string, unknown>): string {
    const [{ version, name }, { history, shard, index }] = [this.#origin, event.position];
    const place = { db: history, table: event.bucket, id: event.id, shard, index };
    return JSON.stringify({
      version,
      connector: 'envelopedb',
      name,
      ts_ms: event.timeMs,
      snapshot,
      ...place,
      ...more,
    });
  }

  #wrapped(part: 'key' | 'value', payload: string): string {
    return this.#schemas === null ? payload : `{"schema":${this.#schemas[part]},"payload":${payload}}`;
  }
}
