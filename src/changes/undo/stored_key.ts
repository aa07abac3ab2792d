/** Reads a key of the replay as the commands that build it or as the records of an export, with the exporter of its kind. */

import { EnvelopeError } from '../../base/errors.ts';
import { DATA_COMMANDS, KINDS } from '../../kinds/index.ts';
import { exchangeOf, runExporter } from '../../kinds/keyspace/export_key.ts';
import { OwnReads } from '../../kinds/rdb/own_reads.ts';
import { STREAM_CHANGES } from '../../kinds/stream/changes.ts';
import { kindOfValue } from '../../kv/records/kind.ts';
import { type LiveKeys, wrongTypeResult } from '../../kv/records/live_keys.ts';
import { memberTimesOf, TIMED_TAG } from '../../kv/records/member_times.ts';
import { isDocument, NEVER, type StoredValue } from '../../kv/records/stored_value.ts';
import { toWallMs } from '../../kv/records/wall_time.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { printable } from '../../protocol/arguments.ts';
import type { ExportRecord } from '../../protocol/kind_exchange.ts';
import { joinedCommands } from '../../tools/exchange/joined_commands.ts';
import type { Command } from '../../tools/exchange/key_writer.ts';
import { commandsOfEntry, type Entry, toBuffer } from '../../tools/exchange/record.ts';
import { type Digest, ValueDigest } from './value_digest.ts';

const CANNOT_READ = 'no exporter can read it';

export interface KeyReceiver {
  /** The words are valid only during the call. The key among them is the object that `readStoredKey` was given. */
  onCommand(words: Command): void;
  onWarning(message: string): void;
}

export interface StoredKey {
  readonly digest: Digest;
  /** When it expires, or its last member. On the wall clocks, or `NEVER`. */
  readonly endsAtMs: number;
}

export interface RecordReceiver {
  /** Gets a string or a document. Like the records, it is valid only during the call. */
  onEntry(entry: Entry): void;
  /** Gets the next records of any other type. */
  onRecords(records: readonly ExportRecord[]): void;
  onWarning(message: string): void;
}

type NamedKey = OfKey & { readonly key: Buffer };

/** @param found What `keys` has just found under that name. */
export function* readStoredKey(
  keys: LiveKeys,
  name: NamedKey,
  found: StoredValue,
  receiver: KeyReceiver,
): Work<StoredKey> {
  const digest = new ValueDigest();
  const endsAtMs = endOf(keys, found);
  const isStream = kindOfValue(found).name === 'stream';
  const kept = isStream ? found.detached() : found;
  if (isStream) yield* buildStream(keys, name, kept, receiver);
  yield* exportStoredKey(keys, name, kept, {
    onEntry(entry) {
      digest.add(entry.value);
      for (const words of commandsOfEntry(entry)) receiver.onCommand(words);
    },
    onRecords(records) {
      digest.addRecords(records, name.key);
      const lacking = isStream
        ? records.filter(({ words }) => words[0] === 'PEXPIREAT' || words[1] === 'SETCONSUMER')
        : records;
      for (const words of joinedCommands(lacking)) receiver.onCommand(words);
    },
    onWarning: (message) => void (isStream || receiver.onWarning(message)),
  });
  return { digest, endsAtMs };
}

/**
 * An export lacks a stream's idempotency ids, and the pending ids of its deleted entries. Its changes from nothing have them, and
 * lack only its expiry and the times of its consumers.
 */
function* buildStream(keys: LiveKeys, name: NamedKey, found: StoredValue, receiver: KeyReceiver): Work<void> {
  let isNew = true;
  for (const change of STREAM_CHANGES.compare({
    before: null,
    after: { keys, key: name, found },
    touched: null,
  })) {
    keys.touchedBytes = 0;
    if (typeof change !== 'number') {
      const changed = { id: '', key: name.key, members: [change], isNew, deadline: (atMs: number) => atMs };
      for (const words of STREAM_CHANGES.commands(changed)) receiver.onCommand(words.map(toBuffer));
      isNew = false;
    }
    yield typeof change === 'number' ? change : 3;
  }
}

/** Like `readStoredKey`, but gives what an export has of the key. */
export function* exportStoredKey(
  keys: LiveKeys,
  { bucket, key }: NamedKey,
  found: StoredValue,
  receiver: RecordReceiver,
): Work<void> {
  const endsAtMs = endOf(keys, found);
  const exchange = exchangeOf(found, KINDS);
  keys.touchedBytes = 0;
  try {
    if (exchange === null) {
      const value = keys.asString(found)?.value;
      if (value === undefined) throw cannotRead({ bucket, key }, CANNOT_READ);
      const expiresAtMs = endsAtMs === NEVER ? null : endsAtMs;
      receiver.onEntry({ key, value: toBuffer(value), expiresAtMs, isDocument: isDocument(found) });
      yield 2 * recordCost(key.length, value.length);
    } else {
      const reads = new OwnReads(keys, { bucket, commands: DATA_COMMANDS, cannotRead: CANNOT_READ });
      yield* runExporter(exchange.exportKey(key), reads, function* (step) {
        if ('warning' in step) receiver.onWarning(`bucket ${bucket}: ${step.warning}`);
        else receiver.onRecords(step.records);
        keys.touchedBytes = 0;
        yield 1;
        return 'more';
      });
    }
  } catch (error) {
    const result = wrongTypeResult(error);
    throw cannotRead({ bucket, key }, result.type === 'error' ? result.message : CANNOT_READ);
  }
}

function endOf({ state }: LiveKeys, found: StoredValue): number {
  const ends = [found.expiresAtMs, found.tag === TIMED_TAG ? memberTimesOf(found).endsAtMs : NEVER];
  return toWallMs(state, ends.includes(NEVER) ? Math.max(...ends) : Math.min(...ends));
}

function cannotRead({ bucket, key }: OfKey, why: string): EnvelopeError {
  return new EnvelopeError('EXPORT', `cannot read the key '${printable(key)}' of bucket ${bucket}: ${why}`);
}
