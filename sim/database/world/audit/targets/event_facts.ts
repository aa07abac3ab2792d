/** What a line or a message must tell of an event, by `docs/change_stream.md`, and how a reader's JSON is compared with that. */

import type { KeyEvent, StreamEvent } from '../../../../../src/changes/stream/event.ts';
import { textOf } from '../../../model/reply.ts';

export type JsonObject = Readonly<Record<string, unknown>>;

const CODED = '_base64';
const SHOWN_CHARACTERS = 1000;

export function lineOf(event: StreamEvent): JsonObject {
  const { id, position, timeMs, transaction, op, bucket } = event;
  const head = { id, position, time_ms: timeMs, transaction, op, bucket };
  if (event.key === null)
    return 'commands' in event
      ? { ...head, name: event.name, commands: event.commands.map((words) => ({ words })) }
      : head;
  const { key, type, cause, before, after, members, expiresBeforeMs, expiresAtMs, continues } = event;
  return {
    ...{ ...head, key, type, cause, before: before ?? undefined, after: after ?? undefined },
    members: members.length > 0 ? members : undefined,
    expires_before_ms: expiresBeforeMs ?? undefined,
    expires_at_ms: expiresAtMs ?? undefined,
    continues: continues || undefined,
  };
}

/** Debezium's envelope, without its own time and the names of the source. */
export function envelopeOf(event: KeyEvent): JsonObject {
  const { id, position, op, bucket, key, type, cause, members, continues } = event;
  const row = (value: Uint8Array | null, atMs: number | null) => ({
    bucket,
    key,
    type,
    value,
    expires_at_ms: atMs,
  });
  const place = { db: position.history, table: bucket, id, shard: position.shard, index: position.index };
  return {
    op: op === 'snapshot' ? 'r' : op[0],
    before: op === 'update' || op === 'delete' ? row(event.before, event.expiresBeforeMs) : null,
    after:
      op === 'delete'
        ? null
        : { ...row(event.after, event.expiresAtMs), members: members.length > 0 ? members : undefined },
    source: { ...place, ts_ms: event.timeMs, snapshot: `${cause === 'snapshot'}`, cause, continues },
    transaction: cause === 'snapshot' || cause === 'switch' ? null : { id: event.transaction },
  };
}

/** Null if the JSON tells exactly those facts. */
export function differenceOf(json: unknown, facts: JsonObject): string | null {
  const [found, right] = [json, facts].map((value) => JSON.stringify(plain(value, '')));
  return found === right
    ? null
    : `${found.slice(0, SHOWN_CHARACTERS)} for ${right.slice(0, SHOWN_CHARACTERS)}`;
}

/** Names are sorted, and all texts have one character for each byte. */
function plain(value: unknown, name: string): unknown {
  if (typeof value === 'string') return textOf(Buffer.from(value, name.endsWith(CODED) ? 'base64' : 'utf8'));
  if (typeof value === 'number') return name === 'vector' ? Math.fround(value) : value;
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Uint8Array) return textOf(value);
  if (Array.isArray(value) || value instanceof Float32Array)
    return Array.from(value, (item) => plain(item, name));
  const fields = Object.entries(value).map(
    ([own, field]) => [own.replace(CODED, ''), plain(field, own)] as const,
  );
  return Object.fromEntries(fields.sort(([one], [other]) => (one < other ? -1 : 1)));
}
