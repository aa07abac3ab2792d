/** `envelopedb undo`: reads its options, runs it on an ephemeral disk, and reports. */

import { hostname, tmpdir } from 'node:os';
import { CLOCK_DIFFERENCE_MS_MAX } from '../backup/cluster/cut_taker.ts';
import { DiskError, toError } from '../base/errors.ts';
import { plainName } from '../base/follower_report.ts';
import { Scope } from '../changes/undo/scope.ts';
import { AmbiguousUndo, type UndoEvent, type UndoOptions, undo } from '../changes/undo/undo.ts';
import { seamsFor } from '../client/seams.ts';
import { utf8 } from '../codec/bytes.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { EphemeralDisk } from '../io/node/ephemeral_disk.ts';
import { NodeRandom } from '../io/node/random.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import { nodeSecrets } from '../io/node/secrets.ts';
import { parseName } from '../protocol/arguments.ts';
import type { LinkOptions } from '../tools/exchange/bucket_link.ts';
import { listOf, UsageError, type Values } from './args.ts';
import { NOT_ALL_COPIED } from './exit_status.ts';
import { givenPath } from './given.ts';
import { allocateYoung, spaceOutCollections } from './heap.ts';
import { settingsOf } from './history_backup.ts';
import { FORMATS, readTime, withStore } from './history_source.ts';
import { localTime } from './moment_time.ts';
import type { Progress } from './progress.ts';
import { withScratch } from './scratch.ts';
import { offlineDisk } from './store_directory.ts';
import { UndoPrinter } from './undo_printer.ts';

const REPEATABLE = 'No key is half restored. The same command goes on from here.';

export async function runUndo(
  address: string,
  values: Values,
  target: Omit<LinkOptions, 'bucket'>,
): Promise<void> {
  const choices = choicesOf(values);
  spaceOutCollections();
  allocateYoung();
  const printer = new UndoPrinter({ ...choices, format: values.json === true ? 'json' : 'text' });
  const parent = values.scratch === '' ? tmpdir() : givenPath(String(values.scratch));
  let hasWritten = false;
  await withStore(address, settingsOf(values), async ({ objects }, progress) => {
    const options = {
      ...choices,
      ...target,
      ...FORMATS,
      ...seamsFor(target.access),
      objects,
      reportAs: { use: 'undo', name: plainName(`${hostname()}:${process.pid}`), life: 'temporary' } as const,
      clock: new NodeClock(),
      random: new NodeRandom(),
      secrets: nodeSecrets,
      compressions: nodeCompressions,
      disk: new EphemeralDisk(offlineDisk()),
      onEvent: (event: UndoEvent) => {
        hasWritten ||= event.type === 'finding' && !choices.isDryRun;
        if (event.type === 'finding') printer.add(event);
        else show(event, progress);
      },
    };
    try {
      const report = await withScratch(parent, (directory) => runToEnd(undo({ ...options, directory })));
      progress.end();
      printer.end(report);
      if (printer.hasRefusals) process.exitCode = NOT_ALL_COPIED;
    } catch (thrown) {
      const error = toError(thrown);
      progress.end();
      if (error instanceof AmbiguousUndo) printer.addCandidates(error);
      printer.flush();
      if (error instanceof DiskError && error.errno === 'ENOSPC')
        error.message += ': name a directory with room for twice the data as --scratch';
      if (hasWritten) error.message += `\n${REPEATABLE}`;
      throw error instanceof AmbiguousUndo ? new UsageError(error.message) : error;
    }
  });
}

type Choices =
  'atMs' | 'untilMs' | 'history' | 'scope' | 'only' | 'conflicts' | 'losses' | 'isDryRun' | 'cluster' | 'gap';

function choicesOf(values: Values): Pick<UndoOptions, Choices> {
  const atMs = readTime(String(values.at), process.stderr);
  const untilMs = readTime(String(values.until), process.stderr);
  if (atMs === null) throw new UsageError('--at is missing: envelopedb inspect shows when keys were deleted');
  for (const [name, ms] of Object.entries({ at: atMs, until: untilMs }))
    if (ms !== null && ms > Date.now() + CLOCK_DIFFERENCE_MS_MAX)
      throw new UsageError(`--${name} lies in the future: ${localTime(ms)}`);
  if (untilMs !== null && untilMs <= atMs) throw new UsageError('--until must be after --at');
  const only = listOf(values.only).flatMap((ids) => ids.toLowerCase().match(/[^\s,]+/g) ?? []);
  if (only.length > 0 && untilMs !== null)
    throw new UsageError('--only and --until each name the accident: give one');
  if (values.changed === true && untilMs === null)
    throw new UsageError('--changed needs --until, since it takes back every write up to then');
  if (values['remove-new'] === true && values.changed !== true)
    throw new UsageError('--remove-new needs --changed');
  const prefix = String(values['conflicts-to']);
  if (prefix !== '' && values.overwrite === true)
    throw new UsageError('--overwrite leaves no conflicts for --conflicts-to');
  const buckets = listOf(values.bucket).map((name) => {
    const bucket = parseName('bucket', utf8(name.trim()));
    if (typeof bucket !== 'string') throw new UsageError(`--bucket: ${bucket.message}`);
    return bucket;
  });
  return {
    atMs,
    untilMs,
    history: String(values.history).trim().toLowerCase() || null,
    scope: new Scope(buckets, listOf(values.prefix).map(utf8)),
    only,
    conflicts: prefix !== '' ? { prefix: utf8(prefix) } : values.overwrite === true ? 'overwrite' : 'keep',
    losses: values['remove-new'] === true ? 'all' : values.changed === true ? 'changes' : 'deletions',
    isDryRun: values['dry-run'] === true,
    cluster: values['any-cluster'] === true ? 'any' : 'same',
    gap: values['accept-gap'] === true ? 'accept' : 'refuse',
  };
}

function show(event: Exclude<UndoEvent, { type: 'finding' }>, progress: Progress): void {
  if (event.type === 'progress' && event.what === 'downloading')
    progress.show(event.what, event.done, event.of);
  else if (event.type === 'progress')
    progress.show('replaying', Math.round(event.done / 1000), Math.round(event.of / 1000), 'seconds');
  else if (event.type === 'searching') progress.note(`found ${event.keys} lost keys`);
  else if (event.type === 'restoring') progress.show('restoring', event.keys, event.of, 'keys');
  else {
    progress.end();
    if (event.type === 'warning') process.exitCode = NOT_ALL_COPIED;
    process.stderr.write(
      event.type === 'warning'
        ? `envelopedb: warning: ${event.message}\n`
        : `reading history ${event.history} from its moment ${localTime(event.momentMs)}\n`,
    );
  }
}
