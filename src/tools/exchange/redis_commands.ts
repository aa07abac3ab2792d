/** Writes the records of an export as Redis commands. A module's value that no commands of Redis can build becomes one RESTORE. */

import { Checksum, ValueType } from '../../kinds/rdb/layout.ts';
import { formatOfMarker } from '../../kinds/rdb/module_format.ts';
import { versionOfPayload } from '../../kinds/rdb/payload.ts';
import { moduleWriter, type ValueWriter } from '../../kinds/rdb/value_writers.ts';
import { printable } from '../../protocol/arguments.ts';
import type { Warn } from './export_run.ts';
import { RESTORE_END } from './long_restore.ts';
import { type Entry, type KindRecord, toBuffer } from './record.ts';
import { formatRedis } from './redis_format.ts';
import { Spool } from './spool.ts';

/** The default of Redis' `proto-max-bulk-len`. */
const REDIS_WORD_BYTES_MAX = 512 * 1024 * 1024;

/** @param note Gets each key that is too large for Redis' defaults. */
export async function* redisCommands(
  pages: AsyncIterable<readonly (Entry | KindRecord)[]>,
  note: Warn,
): AsyncGenerator<Buffer> {
  let open: OpenValue | null = null;
  for await (const page of pages) {
    const commands: Buffer[] = [];
    for (const record of page) {
      const [[marker, part] = []] = 'words' in record ? Object.entries(record.fields) : [];
      if (open !== null && 'words' in record && !record.isFirst && part !== 'expire') {
        open.writer.add(String(part), record.fields);
        continue;
      }
      if (open !== null) {
        yield Buffer.concat(commands.splice(0));
        yield* restoreOf(open, note);
      }
      const format = marker !== undefined && part === 'begin' ? formatOfMarker(marker) : undefined;
      open =
        format === undefined || format.hasRedisCommands
          ? null
          : {
              key: record.key,
              writer: moduleWriter(format, { key: record.key, nowMs: 0, newQueue: () => new Spool() }),
            };
      if (open === null) commands.push(formatRedis(record));
    }
    yield Buffer.concat(commands);
  }
  if (open !== null) yield* restoreOf(open, note);
}

interface OpenValue {
  readonly key: Buffer;
  readonly writer: ValueWriter;
}

/** RESP gives the payload's length first, so the payload waits in a spool. */
function* restoreOf({ key, writer }: OpenValue, note: Warn): Generator<Buffer> {
  const [spool, checksum] = [new Spool(), new Checksum()];
  let bytes = 0;
  const push = (chunk: Buffer): void => {
    spool.push(chunk);
    bytes += chunk.length;
  };
  try {
    const value = writer.finish();
    if (value === null) return;
    for (const chunks of [
      [Buffer.of(ValueType.module)],
      value.chunks,
      [versionOfPayload(ValueType.module)],
    ]) {
      for (const chunk of chunks) {
        checksum.add(chunk);
        push(chunk);
      }
    }
    push(checksum.finish());
    if (bytes > REDIS_WORD_BYTES_MAX)
      note(
        `the key '${printable(key)}' is one RESTORE of ${bytes} bytes, so Redis needs a higher proto-max-bulk-len and client-query-buffer-limit`,
      );
    const head = [`*5\r\n$7\r\nRESTORE\r\n$${key.length}\r\n`, key, `\r\n$1\r\n0\r\n$${bytes}\r\n`];
    yield Buffer.concat(head.map(toBuffer));
    yield* spool.drain();
    yield Buffer.from(RESTORE_END);
  } finally {
    writer.discard();
    spool.clear();
  }
}
