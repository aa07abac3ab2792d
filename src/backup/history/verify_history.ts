/** Reads every object of a store. It checks each one, the tables in the bases, and that no chain or base lacks an object. */

import { CorruptionError } from '../../base/errors.ts';
import { concatBytes } from '../../codec/bytes.ts';
import type { Compression } from '../../io/compression.ts';
import type { Steps } from '../../io/steps.ts';
import { unpackEntries } from '../../wire/backup/history_transfer.ts';
import type { BaseFile, BaseObject, LogObject } from './contents.ts';
import { describeUnbased, holesOf, nameBefore, unbasedOf } from './damage.ts';
import { type HistoryStore, hasCode } from './history_store.ts';
import {
  baseName,
  FOLDERS,
  parseBurstsName,
  parseDropsName,
  parseLogName,
  stampText,
  timeInName,
} from './names.ts';
import type { Outline } from './outline.ts';
import { CHECKED_TABLE_BYTES_MAX, checkTable } from './table_check.ts';

const PIECES_AHEAD = 4;
const LOGS_AHEAD = 16;
/** A base reuses the files of the newest one, which may be another writer's. Older files are forgotten. */
const REMEMBERED_BASES = 4;

export interface HistoryVerification {
  /** One sentence for each damaged or missing object. */
  readonly damage: string[];
  objects: number;
  bytes: number;
  entries: number;
}

export interface VerifyOptions {
  readonly compressions: readonly Compression[];
  readonly formatTime: (timeMs: number) => string;
  /** The total grows as the objects of pieces and drops are found. */
  readonly onProgress: (objects: number, of: number) => void;
}

export function* verifyHistory(
  store: HistoryStore,
  outline: Outline,
  { compressions, formatTime, onProgress }: VerifyOptions,
): Steps<HistoryVerification> {
  const found: HistoryVerification = { damage: [], objects: 0, bytes: 0, entries: 0 };
  let total = outline.bases.length + outline.logObjects;
  /** Returns null for a damaged object. */
  function* counted(getting: Steps<Uint8Array>): Steps<Uint8Array | null> {
    onProgress(++found.objects, total);
    try {
      const bytes = yield* getting;
      found.bytes += bytes.length;
      return bytes;
    } catch (error) {
      if (!hasCode(error, 'DAMAGED_OBJECT')) throw error;
      if (!found.damage.includes(error.message)) found.damage.push(error.message);
      return null;
    }
  }
  function* verifyFile({ path, bytes, pieces }: BaseFile): Steps<void> {
    const number = bytes <= CHECKED_TABLE_BYTES_MAX ? /table-(\d+)$/.exec(path)?.[1] : undefined;
    const parts: Uint8Array[] = [];
    for (const [, getting] of store.readAhead(pieces, PIECES_AHEAD)) {
      const part = yield* counted(getting);
      if (part !== null && number !== undefined) parts.push(part);
    }
    if (number === undefined || parts.length < pieces.length) return;
    try {
      yield* checkTable(concatBytes(parts), path, Number(number), compressions);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      found.damage.push(`${store.addressOf(pieces[0])} begins a damaged table: ${error.message}`);
    }
  }

  const checked: Set<string>[] = [];
  for (const base of outline.bases) {
    const bytes = yield* counted(store.get(baseName(base)));
    const files = bytes === null ? [] : store.decode<BaseObject>(baseName(base), bytes).files;
    const fresh = files.filter(({ pieces }) => !checked.some((earlier) => earlier.has(pieces.join())));
    total += fresh.reduce((sum, { pieces }) => sum + pieces.length, 0);
    for (const file of fresh) yield* verifyFile(file);
    if (checked.push(new Set(files.map(({ pieces }) => pieces.join()))) > REMEMBERED_BASES) checked.shift();
    if (outline.stretchOf(base) === null && base.timeMs >= outline.deletingBeforeMs)
      found.damage.push(store.missing(`${FOLDERS.log}${stampText(base)}-*`).message);
  }
  for (const folder of [FOLDERS.drops, FOLDERS.bursts])
    yield* store.scan(folder, {}, function* (page) {
      const names = page.filter((name) => (parseDropsName(name) ?? parseBurstsName(name)) !== null);
      total += names.length;
      for (const [, getting] of store.readAhead(names, LOGS_AHEAD)) yield* counted(getting);
    });
  // The backup may go on, and its newer objects are left out.
  const before = FOLDERS.log + timeInName(outline.newestMs + 1);
  yield* store.scan(FOLDERS.log, { before }, function* (page) {
    const names = page.filter((name) => parseLogName(name) !== null);
    for (const [name, getting] of store.readAhead(names, LOGS_AHEAD)) {
      const bytes = yield* counted(getting);
      for (const run of bytes === null ? [] : store.decode<LogObject>(name, bytes).runs)
        found.entries += unpackEntries(run.entries, run.firstIndex).length;
    }
  });
  for (const hole of holesOf(outline))
    found.damage.push(store.missing(yield* nameBefore(store, hole)).message);
  for (const span of yield* unbasedOf(store, outline))
    found.damage.push(describeUnbased(store.objects.address, span, formatTime));
  return found;
}
