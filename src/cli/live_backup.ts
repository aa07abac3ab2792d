/** `envelopedb backup --node`, and `envelopedb restore` with archives, histories, `--peers` and `--as`. */

import { existsSync, mkdirSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { fetchBackup } from '../backup/fetch_backup.ts';
import { type RestoreOptions, restoreNode } from '../backup/restore/restore_node.ts';
import { parseAddresses } from '../base/address.ts';
import { counted } from '../base/counted.ts';
import { EnvelopeError } from '../base/errors.ts';
import { seamsFor } from '../client/seams.ts';
import { readList } from '../directory/file_list.ts';
import { runCopy } from '../directory/locked_target.ts';
import { Target } from '../directory/target.ts';
import { formatBytes } from '../display/figures.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { lockDirectory } from '../io/node/directory_lock.ts';
import type { NodeDisk } from '../io/node/disk.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import { nodeSecrets } from '../io/node/secrets.ts';
import { pack } from './archive.ts';
import { UsageError, type Values } from './args.ts';
import { runRestore } from './backup.ts';
import { ARCHIVE, withInput } from './backup_input.ts';
import { given, givenPath } from './given.ts';
import { isHistory } from './history_source.ts';
import { restoreFromHistory } from './history_tools.ts';
import { drawIdentity } from './identity.ts';
import { Progress } from './progress.ts';
import { withScratch } from './scratch.ts';
import { accessOf } from './security_flags.ts';
import { assertStore, offlineDisk } from './store_directory.ts';

/** Returns the text to print. */
export async function backUpCluster(to: string, values: Values): Promise<string> {
  // A backup holds all data and all users, so only its owner may read it.
  process.umask(0o077);
  if (to === '-') {
    if (process.stdout.isTTY)
      throw new UsageError('standard output is a terminal: send it to a file or a pipe');
    return await withScratch(tmpdir(), (scratch) => backUpPacked(scratch, to, values));
  }
  if (!ARCHIVE.test(to)) return `${to}: ${await fetchTo(to, values)}`;
  if (existsSync(to)) throw new EnvelopeError('EXISTS', `${to} is there already: name a new file`);
  const partial = `${to}.partial`;
  mkdirSync(partial, { recursive: true });
  const lock = lockDirectory(partial);
  try {
    return await backUpPacked(`${partial}/backup`, to, values);
  } finally {
    lock.release();
    if (readdirSync(partial).length === 0) rmdirSync(partial);
  }
}

async function backUpPacked(directory: string, to: string, values: Values): Promise<string> {
  const disk = offlineDisk();
  // An earlier attempt was interrupted while packing. Reuse its tables, but fetch the current state.
  if (readList(disk, directory) !== null) disk.renameDirectory(directory, `${directory}.partial`);
  const summary = await fetchTo(directory, values);
  await pack(directory, to);
  rmSync(directory, { recursive: true });
  return `${to === '-' ? 'standard output' : to}: ${summary}`;
}

async function fetchTo(path: string, values: Values): Promise<string> {
  if (values.base === '') return await fetchBeside(null, path, values);
  const base = givenPath(String(values.base));
  return await withInput(base, { target: path }, ({ directory }) => {
    if (readList(offlineDisk(), directory) === null)
      throw new UsageError(`--base ${base} is not the directory of a backup`);
    return fetchBeside(directory, path, values);
  });
}

async function fetchBeside(base: string | null, path: string, values: Values): Promise<string> {
  const disk = offlineDisk();
  using progress = new Progress(process.stderr);
  const [from, ...others] = given('--node', parseAddresses(String(values.node)));
  const options = {
    ...seamsFor(accessOf(values)),
    from,
    others,
    disk,
    clock: new NodeClock(),
    secrets: nodeSecrets,
    base,
    bytesPerSecond: Number(values['bytes-per-second']),
    compressions: nodeCompressions,
    onProgress: progress.show,
    onRetry: ({ message }: Error) => {
      progress.end();
      process.stderr.write(`trying again: ${message}\n`);
    },
  };
  const { positions, tables, bytes, fetchedBytes } = await runCopy(disk, { source: base, path }, (target) =>
    fetchBackup(target, options),
  );
  const [{ index }, shards] = [positions[0], positions.length - 1];
  const extent = shards === 0 ? `at revision ${index}` : `with ${counted(shards, 'shard')}`;
  return `complete ${extent}, every checksum holds (${tables} tables, ${formatBytes(bytes)}; ${formatBytes(fetchedBytes)} fetched)\n`;
}

type Attempt = Pick<RestoreOptions, 'member' | 'restoredAtMs'>;

const ATTEMPT_AGE_MS_MAX = 7 * 86_400_000;
/** The machines' clocks may differ a little. */
const ATTEMPT_AHEAD_MS_MAX = 300_000;

/** A data directory that a restore creates, and the command that starts a node on it. */
interface Place extends Pick<RestoreOptions, 'member'> {
  readonly path: string;
  readonly start: string;
}

/** Returns the text to print. */
export async function restore(from: string, directory: string, values: Values): Promise<string> {
  const places = restoreTargetsOf(directory, values);
  const restoredAtMs = timeOfAttempt(String(values.attempt ?? ''), Date.now());
  for (const { path } of places ?? [{ path: directory }]) new Target(offlineDisk(), path).assertFree();
  const first = places?.[0].member;
  if (first && first.peers.length > 1 && !values.attempt)
    process.stdout.write(`to restore a node of this cluster with --node, add --attempt ${restoredAtMs}\n`);
  const target = places?.[0].path ?? directory;
  const use = (backup: string) =>
    places === null ? runRestore(backup, directory) : restoreNodes(backup, places, restoredAtMs);
  const kind =
    places === null
      ? 'that is an embedded store: for a server add --as server, and for a cluster --peers\n'
      : '';
  if (isHistory(from)) return (await restoreFromHistory(from, target, values, use)) + kind;
  const option = ['at', 'history', 'encryption-key-file'].find((name) => (values[name] ?? '') !== '');
  if (option !== undefined)
    throw new UsageError(
      `--${option} is for what backup --follow has stored, and ${from} holds no such history`,
    );
  return await withInput(from, { target }, (input) => use(input.directory));
}

/** Returns null if the backup is to be copied unchanged. */
function restoreTargetsOf(directory: string, values: Values): Place[] | null {
  if (values.peers === '') {
    if (values.node !== 0) throw new UsageError('--node needs --peers');
    return values.as === ''
      ? null
      : [{ path: directory, member: null, start: `server --data ${quoted(directory)}` }];
  }
  if (values.as !== '') throw new UsageError('--as and --peers do not go together');
  const peers = given('--peers', parseAddresses(String(values.peers)));
  const places = peers
    .map(({ host, port }, at) => ({
      path: `${directory}/node-${port}`,
      member: { peers, node: at + 1, identity: drawIdentity() },
      start: `node ${port} --host ${quoted(host)} --data ${quoted(directory)}`,
    }))
    .filter(({ member }) => values.node === 0 || values.node === member.node);
  if (places.length === 0 || new Set(places.map(({ path }) => path)).size < places.length)
    throw new UsageError(`say with --node which of --peers this machine is, from 1 to ${peers.length}`);
  // Otherwise a node that is left from an earlier restore of this backup would pass for a member.
  if (!values.attempt && Number(values.node) > 1)
    throw new UsageError(
      'give --attempt with the number that the restore of node 1 has printed, or the same output of date +%s on all machines',
    );
  return places;
}

/**
 * An attempt is named by the time at which it began, since all of its nodes must continue with the same revisions.
 * @throws UsageError
 */
function timeOfAttempt(attempt: string, nowMs: number): number {
  if (attempt === '') return nowMs;
  const ms = /^\d{10}$/.test(attempt)
    ? 1000 * Number(attempt)
    : /^\d{13}$/.test(attempt)
      ? Number(attempt)
      : 0;
  if (ms >= nowMs - ATTEMPT_AGE_MS_MAX && ms <= nowMs + ATTEMPT_AHEAD_MS_MAX) return ms;
  throw new UsageError(
    `--attempt ${attempt} is no Unix time of the last 7 days: give the number that the restore of node 1 has printed, or the same output of date +%s on all machines`,
  );
}

async function restoreNodes(backup: string, places: readonly Place[], restoredAtMs: number): Promise<string> {
  for (const { path, member } of places)
    await withRestoreOptions(backup, { member, restoredAtMs }, (options) =>
      runCopy(options.disk, { source: backup, path }, (target) => restoreNode(backup, target, options)),
    );
  return `restored, every checksum holds. To start:\n${places.map(({ start }) => `  envelopedb ${start}\n`).join('')}`;
}

/** For `--restore-from`. The node's process holds the lock of the directory. */
export async function restoreFounder(backup: string, directory: string, attempt: Attempt): Promise<void> {
  await withRestoreOptions(backup, attempt, (options) =>
    runToEnd(restoreNode(backup, new Target(options.disk, directory), options)),
  );
}

async function withRestoreOptions(
  backup: string,
  attempt: Attempt,
  use: (options: RestoreOptions & { readonly disk: NodeDisk }) => Promise<unknown>,
): Promise<void> {
  const disk = offlineDisk();
  assertStore(disk, backup);
  const progress = new Progress(process.stderr);
  const seams = { disk, secrets: nodeSecrets, clock: new NodeClock(), compressions: nodeCompressions };
  await use({ ...seams, ...attempt, onProgress: progress.show }).finally(() => progress.end());
}

function quoted(word: string): string {
  return /^[\w./:-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
