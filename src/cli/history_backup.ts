/** `envelopedb backup` into a history: once, or with `--follow` until it is stopped. */

import { existsSync, readdirSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { Archiver, type ArchiverEvent } from '../backup/archiver/archiver.ts';
import { WORK } from '../backup/archiver/vitals.ts';
import { FOLDERS } from '../backup/history/names.ts';
import { type Uploaded, uploadBackup } from '../backup/history/upload_backup.ts';
import { isLoopback, parseAddresses, parseHost } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import { renewedSeams } from '../client/seams.ts';
import { isSystemEntry } from '../directory/paths.ts';
import { formatBytes } from '../display/figures.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { isObjectAddress } from '../io/node/objects/open_object_store.ts';
import { NodeRandom } from '../io/node/random.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import { nodeSecrets } from '../io/node/secrets.ts';
import { UsageError, type Values } from './args.ts';
import { runBackup } from './backup.ts';
import { ARCHIVE } from './backup_input.ts';
import { given } from './given.ts';
import { type HistorySettings, withStore } from './history_source.ts';
import { localTime } from './moment_time.ts';
import type { Progress } from './progress.ts';
import { withScratch } from './scratch.ts';
import { accessOf } from './security_flags.ts';
import { offlineDisk } from './store_directory.ts';

const DAY_MS = 86_400_000;
const INTERVAL_MS = 1000;
/** Trouble is reported once it has lasted this long, which an election does not. */
const TROUBLE_AFTER_MS = 2000;
const REMINDER_MS = 60_000;
const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

export function settingsOf(values: Values): HistorySettings {
  return { encryptionKeyFile: String(values['encryption-key-file']) };
}

/** Returns the text to print. */
export async function backUpToHistory(address: string, values: Values): Promise<string> {
  assertMayHoldHistory(address);
  if (values.base !== '') throw new UsageError('a history reuses its own tables: leave out --base');
  const [from, ...others] = given('--node', parseAddresses(String(values.node)));
  const following = values.follow === true && {
    intervalMs: INTERVAL_MS,
    baseEveryMs: Number(values['base-every-ms']),
    keepMs: Number(values['keep-days']) * DAY_MS,
  };
  const seams = renewedSeams(() => accessOf(values));
  const adminAddress = {
    host: given('--admin-host', parseHost(String(values['admin-host']))),
    port: Number(values['admin-port']),
  };
  const admin = adminAddress.port === 0 ? null : await import('./backup_admin.ts');
  return await withStore(address, settingsOf(values), ({ objects }, progress) => {
    const report = reporter(address, progress);
    let text = '';
    return new Promise((fulfil, reject) => {
      const end = (error: Error | null): void => {
        for (const signal of SIGNALS) process.off(signal, onSignal);
        archiver.stop();
        if (error === null) fulfil(text);
        else reject(error);
      };
      const onSignal = (): void => end(null);
      const archiver = new Archiver({
        ...seams,
        from,
        others,
        machine: isLoopback(from.host) ? hostname() : '',
        objects,
        clock: new NodeClock(),
        random: new NodeRandom(),
        secrets: nodeSecrets,
        compressions: nodeCompressions,
        bytesPerSecond: Number(values['bytes-per-second']),
        following: following || null,
        onEvent: (event) => {
          if (!following && event.type === 'base') text = describeUpload(address, event);
          else if (following || ['uploading', 'trouble', 'clock'].includes(event.type)) report(event);
        },
        onEnd: end,
      });
      if (following) for (const signal of SIGNALS) process.on(signal, onSignal);
      admin?.backupAdminPort(archiver.vitals).listen(adminAddress).catch(end);
    });
  });
}

/** Returns the text to print. */
export async function backUpStoreToHistory(
  directory: string,
  address: string,
  values: Values,
): Promise<string> {
  assertMayHoldHistory(address);
  const disk = offlineDisk();
  return await withStore(address, settingsOf(values), (store, progress) =>
    withScratch(tmpdir(), async (copy) => {
      const timeMs = Date.now();
      await runBackup(directory, copy);
      const onProgress = (bytes: number, of: number): void => progress.show('uploading', bytes, of);
      const options = {
        store,
        disk,
        random: new NodeRandom(),
        secrets: nodeSecrets,
        source: resolve(directory),
        timeMs,
        onProgress,
      };
      return describeUpload(address, await runToEnd(uploadBackup(copy, options)));
    }),
  );
}

/** A mistyped path must not put a history among a store's files, or anybody else's. */
function assertMayHoldHistory(address: string): void {
  if (isObjectAddress(address)) return;
  if (address === '-' || ARCHIVE.test(address))
    throw new UsageError(
      `a history is kept in a folder or at s3://bucket/prefix, not in ${address === '-' ? 'a pipe' : 'an archive'}`,
    );
  const isOwn = (name: string): boolean => isSystemEntry(name) || Object.hasOwn(FOLDERS, name);
  const other = existsSync(address) ? readdirSync(address).find((name) => !isOwn(name)) : undefined;
  if (other !== undefined)
    throw new EnvelopeError(
      'EXISTS',
      `${address} is neither empty nor a history: ${other} is in it; name a new folder`,
    );
}

function describeUpload(address: string, { base, bytes, uploadedBytes }: Uploaded): string {
  return `${address}: complete as of ${localTime(base.timeMs)} (${formatBytes(bytes)}; ${formatBytes(uploadedBytes)} uploaded)\n`;
}

/** Prints what an operator should know, one line each. */
function reporter(address: string, progress: Progress): (event: ArchiverEvent) => void {
  const remindAtMs = new Map<string, number>();
  const say = (text: string, output: NodeJS.WriteStream = process.stdout): void => {
    progress.end();
    output.write(`${localTime(Date.now())} ${text}\n`);
  };
  return (event) => {
    switch (event.type) {
      case 'uploading':
        return progress.show('uploading a base', event.bytes, event.of);
      case 'resumed':
        return say(`continuing history ${event.history} in ${address} from ${localTime(event.momentMs)}`);
      case 'begun':
        return say(`storing history ${event.history} in ${address}, beginning with a base`);
      case 'switched':
        return say(`the cluster at ${event.addresses.join()} has taken over, and is backed up from now on`);
      case 'clock': {
        const difference = `${Math.round(Math.abs(event.aheadMs) / 1000)} s ${event.aheadMs > 0 ? 'ahead of' : 'behind'}`;
        return say(
          `this machine's clock is ${difference} the nodes', so theirs names the moments`,
          process.stderr,
        );
      }
      case 'base': {
        const extent = `${formatBytes(event.bytes)}; ${formatBytes(event.uploadedBytes)} uploaded`;
        return say(`a base is complete as of ${localTime(event.base.timeMs)} (${extent})`);
      }
      case 'gap':
        return say(`there is a gap after ${localTime(event.momentMs)}: ${event.why}`, process.stderr);
      case 'pruned':
        return event.objects > 0 ? say(`deleted ${event.objects} old objects`) : undefined;
      case 'space-kept':
        return say(event.why, process.stderr);
      case 'prune-failed':
        return say(`old objects were not deleted: ${event.error.message}`, process.stderr);
      case 'trouble': {
        const { task, error, forMs } = event;
        if (error === null) return remindAtMs.delete(task) ? say(`${WORK[task]} works again`) : undefined;
        if (forMs < (remindAtMs.get(task) ?? TROUBLE_AFTER_MS)) return;
        remindAtMs.set(task, forMs + REMINDER_MS);
        return say(`${WORK[task]} fails, and is tried again: ${error.message}`, process.stderr);
      }
      case 'stored':
        return;
    }
  };
}
