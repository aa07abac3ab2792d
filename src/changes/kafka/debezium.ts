/**
 * An event as Kafka messages, in the envelope of Debezium's JSON without schemas. A key is a row, and its bucket the table.
 *
 * A drop is not sent as Debezium's truncate, at which consumers empty their table. A drop is one shard's, and partitions are
 * read in any order, so that would delete later writes. Each dropped key has its own delete.
 */
import { isOfWalk, type KeyEvent } from '../../backup/changes/event.ts';
import { formatField } from '../../tools/exchange/json_format.ts';
import { formatMembers } from '../event_json.ts';

const OPS = { snapshot: 'r', create: 'c', update: 'u', delete: 'd' } as const;

export function formatMessageKey({ bucket, key }: KeyEvent): string {
  return `{"bucket":${JSON.stringify(bucket)},${formatField('key', key)}}`;
}

export interface Origin {
  /** Of this program. */
  readonly version: string;
  /** Debezium's logical name of the source. */
  readonly name: string;
}

export function formatEnvelope(event: KeyEvent, { version, name }: Origin, nowMs: number): string {
  const { op, position, members } = event;
  const names = `"bucket":${JSON.stringify(event.bucket)},${formatField('key', event.key)},"type":"${event.type}"`;
  const row = (value: Uint8Array | null, expiresAtMs: number | null, more = ''): string =>
    `{${names},${value === null ? '"value":null' : formatField('value', value)},"expires_at_ms":${expiresAtMs}${more}}`;
  const change = members.length === 0 ? '' : `,"members":${formatMembers(members)}`;
  const before = op === 'update' || op === 'delete' ? row(event.before, event.expiresBeforeMs) : 'null';
  const after = op === 'delete' ? 'null' : row(event.after, event.expiresAtMs, change);
  const source = JSON.stringify({
    version,
    connector: 'envelopedb',
    name,
    ts_ms: event.timeMs,
    snapshot: String(event.cause === 'snapshot'),
    db: position.history,
    table: event.bucket,
    id: event.id,
    shard: position.shard,
    index: position.index,
    cause: event.cause,
    continues: event.continues,
  });
  const transaction = isOfWalk(event) ? 'null' : `{"id":"${event.transaction}"}`;
  return `{"before":${before},"after":${after},"source":${source},"op":"${OPS[op]}","ts_ms":${nowMs},"transaction":${transaction}}`;
}
