/** `envelopedb restore`, `inspect`, `verify` and `delete-history` on a history. */

import { whyEmpty } from '../backup/history/choose_moment.ts';
import { type Listed, listHistory } from '../backup/history/listing.ts';
import { deleteHistory } from '../backup/history/pruning.ts';
import { verifyHistory } from '../backup/history/verify_history.ts';
import { counted } from '../base/counted.ts';
import { EnvelopeError } from '../base/errors.ts';
import { formatBytes } from '../display/figures.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import type { Values } from './args.ts';
import { scratchParentFor } from './backup_input.ts';
import { settingsOf } from './history_backup.ts';
import { announceMoment, FORMATS, withBackupOf, withHistory } from './history_source.ts';
import { describeBuckets, describeExpired, jsonField } from './history_words.ts';
import { localTime } from './moment_time.ts';
import { Printer } from './printer.ts';
import { shellWord } from './shell_word.ts';

/** A listing reads this many of the newest objects of drops, and of bursts, unless `--limit` says otherwise. */
const DROPS_MAX = 200;
const NOT_KEPT = 'the moment before it is not kept';

/**
 * Says which moment it restores, and returns the text to print at the end.
 * @param use Makes the target from a backup's directory.
 */
export async function restoreFromHistory(
  address: string,
  target: string,
  values: Values,
  use: (backup: string) => Promise<string>,
): Promise<string> {
  const query = { at: String(values.at), history: String(values.history) };
  return await withHistory(address, settingsOf(values), async (history) => {
    const moment = await announceMoment(history, query, '--history', process.stdout);
    const place = { parent: scratchParentFor(target), purpose: target };
    return await withBackupOf(
      history,
      moment,
      place,
      async (backup, expired) => describeExpired(expired) + (await use(backup)),
    );
  });
}

/** Returns false if an object is missing. */
export function inspectHistory(address: string, values: Values): Promise<boolean> {
  return withHistory(address, settingsOf(values), async ({ store, outline }) => {
    if (outline.stretches.every(({ base }) => base === null))
      throw new EnvelopeError('USAGE', whyEmpty(address, outline, null));
    const { items, unreadDrops } = await runToEnd(
      listHistory(store, outline, Number(values.limit) || DROPS_MAX),
    );
    const lines = values.json === true ? items.map(itemAsJson) : linesOf(items);
    if (unreadDrops > 0 && values.json !== true)
      lines.push(`${unreadDrops} earlier times with drops or bursts are not shown: see --limit`);
    const printer = new Printer(process.stdout);
    for (const line of lines) if (!(await printer.line(line))) break;
    await printer.end();
    return items.every(({ type }) => type !== 'missing');
  });
}

/** Returns false if there is damage. */
export function verifyWholeHistory(address: string, values: Values): Promise<boolean> {
  return withHistory(address, settingsOf(values), async ({ store, outline, progress }) => {
    if (outline.bases.length === 0) throw new EnvelopeError('USAGE', whyEmpty(address, outline, null));
    const onProgress = (done: number, of: number): void => progress.show('checking', done, of, 'objects');
    const { damage, objects, bytes, entries } = await runToEnd(
      verifyHistory(store, outline, { compressions: nodeCompressions, formatTime: localTime, onProgress }),
    );
    progress.end();
    const verdict =
      damage.length === 0 ? 'every checksum holds' : `${counted(damage.length, 'object')} damaged or missing`;
    const extent = `${counted(objects, 'object')}, ${formatBytes(bytes)}, ${entries} entries of the log`;
    process.stdout.write(`${[...damage, `${address}: ${verdict} (${extent})`].join('\n')}\n`);
    return damage.length === 0;
  });
}

/** Returns the text to print. */
export function deleteNamedHistory(address: string, name: string, values: Values): Promise<string> {
  return withHistory(address, settingsOf(values), async ({ store, outline }) => {
    const options = { ...FORMATS, nowMs: Date.now() };
    const objects = await runToEnd(deleteHistory(store, outline, name.trim().toLowerCase(), options));
    return `${address}: history ${name} is deleted (${counted(objects, 'object')})\n`;
  });
}

function linesOf(items: readonly Listed[]): string[] {
  const histories = [...new Set(items.map(({ history }) => history))];
  return histories.flatMap((name) => [
    `history ${name}`,
    ...items.filter(({ history }) => history === name).map((item) => `  ${lineOf(item)}`),
  ]);
}

function lineOf(item: Listed): string {
  const time = localTime(item.timeMs);
  switch (item.type) {
    case 'span':
      return `restorable  ${time}${item.toMs > item.timeMs ? ` to ${localTime(item.toMs)}` : ''}`;
    case 'gap':
      return `gap         ${time} to ${localTime(item.toMs)}`;
    case 'no-base':
      return `no base     ${time} to ${localTime(item.toMs)}: it is missing, or its upload has not finished`;
    case 'base':
      return `base        ${time}`;
    case 'switch': {
      const { history, successor, isPlanned, hasLostMoments } = item;
      if (isPlanned) return `switch      ${time}: history ${successor} continues it, with all writes`;
      const lost = `, and may lack the writes of later moments: restore those with --history ${history}`;
      return `failover    ${time}: history ${successor} continues that moment${hasLostMoments ? lost : ''}`;
    }
    case 'missing':
      return `MISSING     ${item.address}`;
    case 'drop': {
      const what = describeBuckets(item.bucket);
      const advice = `undo --at ${time}${flag('bucket', item.bucket)}`;
      // An undo follows the log from there, so it lacks nothing.
      const caveat = item.lacksWrites
        ? ' (a restore of that time lacks the writes since an earlier drop)'
        : '';
      return `emptied     ${what}, by ${localTime(item.toMs)}: ${item.isRestorable ? advice + caveat : NOT_KEPT}`;
    }
    case 'burst': {
      const { deletions, bucket, fromMs, toMs, afterMs, isOpen } = item;
      const prefix = typedPrefix(item.prefix);
      const keys = `${isOpen ? 'at least ' : ''}${deletions} keys${prefix === null ? '' : ` that begin with ${JSON.stringify(prefix)}`}`;
      const when = `from ${localTime(fromMs)} to ${localTime(toMs)}${isOpen ? ' or later' : ''}`;
      const advice = `undo --at ${time}${isOpen ? '' : ` --until ${localTime(afterMs)}`}${flag('bucket', bucket)}${flag('prefix', prefix)}`;
      return `deleted     ${keys} in ${describeBuckets(bucket)}, ${when}: ${item.isRestorable ? advice : NOT_KEPT}`;
    }
    case 'write-burst': {
      const { writes, bucket, fromMs, toMs, afterMs } = item;
      const prefix = typedPrefix(item.prefix);
      const keys = `${writes} times to keys${prefix === null ? '' : ` that begin with ${JSON.stringify(prefix)}`}`;
      const advice = `undo --changed --at ${time} --until ${localTime(afterMs)}${flag('bucket', bucket)}${flag('prefix', prefix)}`;
      return `wrote       ${keys} in ${describeBuckets(bucket)}, from ${localTime(fromMs)} to ${localTime(toMs)}: ${item.isRestorable ? advice : NOT_KEPT}`;
    }
  }
}

function flag(name: string, value: string | null): string {
  return value === null ? '' : ` --${name}${value.startsWith('-') ? '=' : ' '}${shellWord(value)}`;
}

/** As much of the prefix as one can read and type, or null. */
function typedPrefix(prefix: Uint8Array): string | null {
  const [text] = /^[^\p{C}\p{Zl}\p{Zp}\ufffd]*/u.exec(Buffer.from(prefix).toString()) ?? [''];
  return text.trim() === '' ? null : text;
}

function itemAsJson({ timeMs, ...item }: Listed): string {
  if (item.type === 'burst' || item.type === 'write-burst') {
    const { prefix, fromMs, toMs, afterMs, ...rest } = item;
    const [time, until, from, to] = [timeMs, afterMs, fromMs, toMs].map(localTime);
    return JSON.stringify({ ...rest, ...jsonField('prefix', prefix), time, until, from, to });
  }
  const { toMs, ...rest } = { toMs: undefined, ...item };
  return JSON.stringify({
    ...rest,
    time: localTime(timeMs),
    to: toMs === undefined ? undefined : localTime(toMs),
  });
}
