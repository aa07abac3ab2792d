/** A history in S3 or in a folder, as the source of a restore. */

import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { chooseMoment, type Formats, momentNamed } from '../backup/history/choose_moment.ts';
import { readConfirmedOutline } from '../backup/history/damage.ts';
import { HistoryStore, hasCode } from '../backup/history/history_store.ts';
import { recentDrops } from '../backup/history/listing.ts';
import { FOLDERS, parseLogName, stampText } from '../backup/history/names.ts';
import { type Moment, type Outline, SPAN_BREAK_MS } from '../backup/history/outline.ts';
import { takenUntilMs } from '../backup/history/switches.ts';
import type { Expired } from '../backup/restore/expired_keys.ts';
import { restoreMoment } from '../backup/restore/restore_moment.ts';
import { Waits } from '../backup/waits.ts';
import { EnvelopeError } from '../base/errors.ts';
import { formatBytes, formatMs } from '../display/figures.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { lockDirectory } from '../io/node/directory_lock.ts';
import { isObjectAddress, openObjectStore } from '../io/node/objects/open_object_store.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import { describeBuckets, describeExpired } from './history_words.ts';
import { localTime, parseTime } from './moment_time.ts';
import { Progress } from './progress.ts';
import { offlineDisk } from './store_directory.ts';

export interface HistorySettings {
  /** Empty without encryption. */
  readonly encryptionKeyFile: string;
}

export interface OpenHistory {
  readonly store: HistoryStore;
  readonly outline: Outline;
  readonly progress: Progress;
}

export const FORMATS: Formats = { formatTime: localTime, formatBytes };

/** Whether the address is in S3, or a folder that a history has been written to. @throws EnvelopeError `USAGE` */
export function isHistory(address: string): boolean {
  if (isObjectAddress(address)) return true;
  if (existsSync(join(address, FOLDERS.bases))) return true;
  // A store has a folder of this name too.
  const log = join(address, FOLDERS.log);
  if (!existsSync(log) || existsSync(join(address, 'tables'))) return false;
  return readdirSync(log).some((name) => parseLogName(FOLDERS.log + name) !== null);
}

export async function withStore<Value>(
  address: string,
  settings: HistorySettings,
  use: (store: HistoryStore, progress: Progress) => Promise<Value>,
): Promise<Value> {
  const objects = await openObjectStore(address, settings);
  const progress = new Progress(process.stderr);
  try {
    return await use(new HistoryStore(objects, new Waits(new NodeClock())), progress);
  } catch (error) {
    if (hasCode(error, 'WRONG_KEY')) error.message += ' (--encryption-key-file)';
    throw error;
  } finally {
    progress.end();
    objects.close();
  }
}

export function withHistory<Value>(
  address: string,
  settings: HistorySettings,
  use: (history: OpenHistory) => Promise<Value>,
): Promise<Value> {
  return withStore(address, settings, async (store, progress) => {
    // One page is quick, and prints nothing.
    const onProgress = (count: number): void =>
      count > 1000 ? progress.note(`listing: ${count} objects`) : undefined;
    const outline = await runToEnd(readConfirmedOutline(store, { onProgress }));
    progress.end();
    return await use({ store, outline, progress });
  });
}

/** What the user has asked for. Empty stands for the newest moment, and for any history. */
export type Query = Readonly<Record<'at' | 'history', string>>;

/** Says in which zone it has read the time, if that is not named. Returns null for an empty text. */
export function readTime(text: string, output: NodeJS.WriteStream): number | null {
  if (text.trim() === '') return null;
  const { ms, assumedZone } = parseTime(text, { nowMs: Date.now(), zone: process.env.TZ });
  if (assumedZone) output.write(`'${text}' names no zone, and is read in ${assumedZone}: ${localTime(ms)}\n`);
  return ms;
}

/** Chooses the moment, and says which it is. @param historyOption The option by which the user names a history. */
export async function announceMoment(
  { store, outline }: OpenHistory,
  query: Query,
  historyOption: string,
  output: NodeJS.WriteStream,
): Promise<Moment> {
  const atMs = readTime(query.at, output);
  const wanted = {
    timeMs: atMs ?? Number.POSITIVE_INFINITY,
    history: query.history.trim().toLowerCase() || null,
  };
  const moment = await runToEnd(chooseMoment(store, outline, { ...wanted, ...FORMATS, historyOption }));
  const [{ timeMs }, { name, end }] = [moment.log, moment.line];
  output.write(`restoring the moment ${localTime(timeMs)} of history ${name}\n`);
  const isNewest = timeMs >= end.lastMoment.timeMs;
  const takenMs = takenUntilMs(moment.switches);
  if (timeMs > takenMs)
    output.write(
      `a promotion has taken over ${localTime(takenMs)}, so the new cluster may lack writes of this moment\n`,
    );
  if (wanted.history === null && Math.min(wanted.timeMs, end.lastMoment.timeMs) > takenMs)
    output.write(
      `a promotion has lost the writes after ${localTime(takenMs)}: to restore those too, give ${historyOption} ${name}\n`,
    );
  else if (atMs !== null && atMs > timeMs + (isNewest ? 0 : SPAN_BREAK_MS)) {
    const why = isNewest ? 'the history ends there' : 'a gap follows it';
    output.write(`that is ${formatMs(atMs - timeMs)} before the time that you gave: ${why}\n`);
  }
  for (const { bucket, beforeMs } of (await runToEnd(recentDrops(store, moment))).slice(-1))
    output.write(
      `this moment is after the emptying of ${describeBuckets(bucket)}: to undo that, restore --at ${localTime(beforeMs)}, which lacks all later writes. envelopedb undo with that time keeps them, in the running cluster\n`,
    );
  return moment;
}

/**
 * Runs `use` on a backup of the moment. The downloads stay in a hidden directory until that succeeds, for the next attempt.
 * @param purpose Tells apart the restores that may run at the same time in one parent. Null keeps no downloads: a node may
 * give up its restore, and then needs the space.
 */
export async function withBackupOf<Value>(
  { store, progress }: OpenHistory,
  moment: Moment,
  { parent, purpose }: { readonly parent: string; readonly purpose: string | null },
  use: (directory: string, expired: Expired | null) => Promise<Value>,
): Promise<Value> {
  const scratch = join(
    parent,
    `.envelopedb-download-${createHash('sha256')
      .update(purpose ?? '')
      .digest('hex')
      .slice(0, 8)}`,
  );
  mkdirSync(parent, { recursive: true });
  mkdirSync(scratch, { recursive: true, mode: 0o700 });
  const lock = lockDirectory(scratch);
  let isKept = true;
  try {
    const { directory, expired } = await runToEnd(
      restoreMoment(moment, {
        store,
        scratch,
        disk: offlineDisk(),
        clock: new NodeClock(),
        compressions: nodeCompressions,
        onProgress: (what, done, of) =>
          progress.show(what, done, of, what === 'replaying' ? 'objects' : 'bytes'),
        onDamagedBase: (base, { message }) => {
          progress.end();
          process.stderr.write(
            `the base of ${localTime(base.timeMs)} is damaged, so an earlier one is used: ${message}\n`,
          );
        },
      }),
    );
    progress.end();
    const value = await use(directory, expired);
    isKept = false;
    return value;
  } catch (error) {
    const files = join(scratch, 'files');
    isKept =
      purpose !== null && existsSync(files) && readdirSync(files).some((name) => !name.endsWith('.new'));
    if (isKept && error instanceof Error)
      error.message += ` (the downloads stay in ${scratch} for another attempt)`;
    throw error;
  } finally {
    for (const name of isKept ? ['backup'] : ['backup', 'files'])
      rmSync(join(scratch, name), { recursive: true, force: true });
    lock.release();
    if (!isKept) rmSync(scratch, { recursive: true, force: true });
  }
}

/** Names one moment exactly, so that several nodes can restore the same. */
export function resolveMoment(address: string, query: Query, settings: HistorySettings): Promise<string> {
  return withHistory(address, settings, async (history) =>
    stampText((await announceMoment(history, query, '--restore-history', process.stderr)).log),
  );
}

/** @param name From `resolveMoment`. */
export function withMoment<Value>(
  address: string,
  name: string,
  scratchParent: string,
  settings: HistorySettings,
  use: (backupDirectory: string) => Promise<Value>,
): Promise<Value> {
  return withHistory(address, settings, async (history) => {
    const moment = await runToEnd(momentNamed(history.store, history.outline, name));
    if (moment === null)
      throw new EnvelopeError('USAGE', `${address} cannot restore the moment ${name} any more`);
    return await withBackupOf(
      history,
      moment,
      { parent: scratchParent, purpose: null },
      (backup, expired) => {
        process.stderr.write(describeExpired(expired));
        return use(backup);
      },
    );
  });
}
