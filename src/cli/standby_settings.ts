/** Declares and checks the options of `--standby-of`, and keeps a standby's directory from being used without it. */

import { existsSync, rmSync } from 'node:fs';
import type { ConnectionOptions } from 'node:tls';
import { EnvelopeError } from '../base/errors.ts';
import type { AccessOptions } from '../client/seams.ts';
import { FORMER_FILE, PROMOTED_FILE, STAGE_FILE, STANDBY_DIRECTORY } from '../directory/paths.ts';
import type { Disk } from '../io/disk.ts';
import type { Network } from '../io/network.ts';
import { syncDirectoryNow } from '../io/node/directory_names.ts';
import { NodeNetwork } from '../io/node/network.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import type { FormerPrimary, StandbySettings } from '../standby/node/standby_files.ts';
import { UsageError, type Values } from './args.ts';
import { bytes, type OptionSpec, textOption } from './options.ts';
import { accessOf } from './security_flags.ts';

export const STANDBY_FLAGS = {
  'standby-of': textOption(
    'SOURCE',
    'Follow a cluster, and serve its reads until envelopedb promote: host:port of one of its nodes, or its history, a folder or s3://bucket/prefix',
  ),
  'standby-user': textOption(
    'NAME',
    'The user to log in as at that node, or at the successor of a retired one',
    'default',
  ),
  'standby-password-file': textOption('FILE', 'Holds the password of that user'),
  'standby-tls-ca': textOption('FILE', "The authorities that sign that cluster's certificates, in PEM"),
  'standby-tls-cert': textOption('FILE', 'The certificate to present to it, in PEM'),
  'standby-tls-key': textOption('FILE', 'Its private key, in PEM'),
  'standby-bytes-per-second': bytes(2 ** 26, 1024, 2 ** 40, 'How fast a base is fetched from that cluster'),
  'standby-history': textOption('NAME', 'Which history to follow, if several clusters were backed up there'),
  'encryption-key-file': textOption(
    'FILE',
    'Holds the key of the continuous backup to follow or to start from',
  ),
  'set-aside': textOption(
    'WORD',
    'With --standby-of: give up the data of a primary that has not retired, and keep it in a subdirectory. Each word acts once',
  ),
} satisfies Record<string, OptionSpec>;

const ACCESS = ['user', 'password-file', 'tls-ca', 'tls-cert', 'tls-key'];

/** @throws UsageError */
export function checkStandbyFlags(flags: Values): void {
  if (flags['standby-of'] && flags['restore-from'])
    throw new UsageError('a standby takes its data from --standby-of: leave out --restore-from');
  if (Boolean(flags['standby-tls-cert']) !== Boolean(flags['standby-tls-key']))
    throw new UsageError('--standby-tls-cert and --standby-tls-key need each other');
}

/** How a standby logs in at its primary. @throws EnvelopeError `USAGE` */
export function standbyAccessOf(flags: Values): AccessOptions {
  try {
    return accessOf(Object.fromEntries(ACCESS.map((name) => [name, flags[`standby-${name}`]])));
  } catch (error) {
    if (error instanceof Error) error.message = error.message.replace(/(^| )--/g, '$1--standby-');
    throw error;
  }
}

/** Dials with the standby's certificates. It reads them for each connection, and so needs none at a promoted node's start. */
export function standbyNetworkOf(flags: Values): Pick<Network, 'connect'> {
  const dialTls = (): ConnectionOptions => {
    try {
      return standbyAccessOf({ ...flags, 'standby-user': 'default', 'standby-password-file': '' })
        .tls as ConnectionOptions;
    } catch {
      // The handshake then fails, and is tried again.
      return {};
    }
  };
  return new NodeNetwork({ dialTls });
}

/** The node would otherwise serve as an empty primary. @throws EnvelopeError `USAGE` */
export function assertNoStandby(disk: Pick<Disk, 'exists'>, directory: string): void {
  if (!disk.exists(`${directory}/${STANDBY_DIRECTORY}/${STAGE_FILE}`)) return;
  throw new EnvelopeError(
    'USAGE',
    `${directory} holds a standby: start it with --standby-of, and make it a primary with envelopedb promote`,
  );
}

/** Whether the directory's node has become a standby by itself. */
export function isFormerPrimary(directory: string): boolean {
  return [STAGE_FILE, FORMER_FILE].every((name) => existsSync(`${directory}/${STANDBY_DIRECTORY}/${name}`));
}

export async function formerPrimaryIn(disk: Disk, directory: string): Promise<FormerPrimary | null> {
  if (!isFormerPrimary(directory)) return null;
  const { StandbyFiles } = await import('../standby/node/standby_files.ts');
  return new StandbyFiles(disk, directory).readFormer();
}

/** Without any `--standby-` login, a retired node dials its successor with its own certificate. */
export function flagsToFollow(flags: Values, successor: readonly string[]): Values {
  const hasLogin = ['password-file', 'tls-ca', 'tls-cert'].some((name) => flags[`standby-${name}`]);
  const own = hasLogin
    ? []
    : ['tls-ca', 'tls-cert', 'tls-key'].map((name) => [`standby-${name}`, flags[name]]);
  return {
    ...flags,
    ...Object.fromEntries(own),
    'standby-of': successor.join(),
    'standby-history': '',
    'encryption-key-file': '',
  };
}

export function standbySettingsOf(flags: Values): StandbySettings {
  return { source: String(flags['standby-of']).trim(), setAside: String(flags['set-aside'] ?? '').trim() };
}

/** For `--join`. The settings must not act at a later start without it, when the node is a member. */
export async function overrideStandby(disk: Disk, directory: string, flags: Values): Promise<void> {
  const { StandbyFiles } = await import('../standby/node/standby_files.ts');
  await runToEnd(new StandbyFiles(disk, directory).writePromoted(standbySettingsOf(flags)));
}

/** For `--clear`. Data that was set aside stays. */
export function clearStandby(disk: Pick<Disk, 'exists'>, directory: string): void {
  const own = `${directory}/${STANDBY_DIRECTORY}`;
  rmSync(`${directory}/${PROMOTED_FILE}`, { force: true });
  if (!disk.exists(`${own}/${STAGE_FILE}`)) return;
  // Without the stage, what a crash leaves of the rest does not count.
  rmSync(`${own}/${STAGE_FILE}`);
  syncDirectoryNow(own);
  rmSync(own, { recursive: true, force: true });
}
