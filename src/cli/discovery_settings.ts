/** Declares and checks the options of `--discover`, and reads the backup that founders start from. */
import { createHash } from 'node:crypto';
import { createReadStream, existsSync, statSync } from 'node:fs';
import { type Address, parseAddresses } from '../base/address.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import { LIST, storeFiles } from '../directory/paths.ts';
import type { FoundingBackup } from '../server/discovery/discovery.ts';
import { UsageError, type Values } from './args.ts';
import { withInput } from './backup_input.ts';
import { given, givenPath } from './given.ts';
import { parseTime } from './moment_time.ts';
import { type OptionSpec, textOption } from './options.ts';
import { offlineDisk } from './store_directory.ts';

export const DISCOVERY_FLAGS = {
  discover: {
    type: 'flag',
    description:
      'An empty node joins the cluster of --peers by itself, or replaces a member that had its address',
  },
  'other-nodes': textOption(
    'LIST',
    'With --discover: host:port of further nodes that may be members; founding needs them to be empty too',
  ),
  'retired-clusters': textOption(
    'LIST',
    'The numbers of earlier clusters at these addresses whose data is given up, so that their members do not stop this node',
  ),
  'restore-from': textOption('BACKUP', 'With --discover: a new cluster starts from this backup'),
  'restore-at': textOption('TIME', 'The moment of a continuous backup to start from; by default the newest'),
  'restore-history': textOption('NAME', 'Which history of it, if several clusters were backed up there'),
} satisfies Record<string, OptionSpec>;

/** @throws UsageError */
export function checkDiscoveryFlags(flags: Values): void {
  if (!retiredClustersOf(flags).every(Number.isSafeInteger))
    throw new UsageError('--retired-clusters takes the numbers of clusters, separated by commas');
  if (flags['restore-from'] && !flags.discover) throw new UsageError('--restore-from needs --discover');
  if (flags['restore-at'] && !flags['restore-from'])
    throw new UsageError('--restore-at needs --restore-from');
  if (flags['restore-at'])
    parseTime(String(flags['restore-at']), { nowMs: Date.now(), zone: process.env.TZ });
  if (flags['restore-from'] === '-') throw new UsageError('--restore-from cannot read standard input');
}

export function retiredClustersOf(flags: Values): number[] {
  return (String(flags['retired-clusters'] ?? '').match(/[^\s,]+/g) ?? []).map(Number);
}

/** @throws EnvelopeError `USAGE` */
export function otherNodesOf(flags: Values): readonly Address[] {
  return flags['other-nodes'] ? given('--other-nodes', parseAddresses(String(flags['other-nodes']))) : [];
}

/**
 * Returns null without `--restore-from`. It reads nothing yet, since the backup may be gone once the cluster exists.
 * The founders agree on `moment@time`. The time is that of the restore, which decides the new revisions.
 */
export function foundingBackupOf(
  flags: Values,
  directory: string,
  peers: readonly Address[],
): FoundingBackup | null {
  if (!flags['restore-from']) return null;
  const sourceOf = (): Promise<Source> => openSource(flags, directory);
  return {
    resolve: (done) =>
      void sourceOf()
        .then((source) => source.resolve())
        .then(
          (moment) => done({ ok: true, value: `${moment}@${Date.now()}` }),
          (error) => done({ ok: false, error: toError(error) }),
        ),
    restore: (agreed, node, identity, done) =>
      void sourceOf()
        .then((source) => {
          const [, moment, time] = /^(.*)@(\d+)$/.exec(agreed) ?? [];
          if (moment === undefined)
            throw new EnvelopeError(
              'INVALID',
              'the first founder runs an earlier version: give all the same',
            );
          const attempt = { member: { peers, node, identity }, restoredAtMs: Number(time) };
          return source.withMoment(moment, async (backup) =>
            (await import('./live_backup.ts')).restoreFounder(backup, directory, attempt),
          );
        })
        .then(
          () => done(null),
          (error) => done(toError(error)),
        ),
  };
}

interface Source {
  resolve(): Promise<string>;
  withMoment(moment: string, use: (backup: string) => Promise<void>): Promise<void>;
}

/** Each attempt looks anew, since the backup may appear while the node waits. */
async function openSource(flags: Values, directory: string): Promise<Source> {
  const [from, at] = [givenPath(String(flags['restore-from'])), String(flags['restore-at'] ?? '')];
  const { isHistory, resolveMoment, withMoment } = await import('./history_source.ts');
  if (isHistory(from)) {
    const settings = { encryptionKeyFile: String(flags['encryption-key-file'] ?? '') };
    return {
      resolve: () => resolveMoment(from, { at, history: String(flags['restore-history'] ?? '') }, settings),
      withMoment: (moment, use) => withMoment(from, moment, directory, settings, use),
    };
  }
  if (!existsSync(from)) throw new EnvelopeError('USAGE', `${from} does not exist`);
  if (at !== '')
    throw new EnvelopeError('USAGE', `--restore-at needs a continuous backup, and ${from} is not one`);
  // A directory or an archive has one moment, which a hash of its contents names. Each founder may have its own copy.
  return {
    resolve: () => fingerprintOf(from),
    async withMoment(moment, use) {
      const own = await fingerprintOf(from);
      if (own !== moment)
        throw new EnvelopeError('INVALID', `${from} differs from the first founder's backup: ${own}`);
      await withInput(from, { target: directory }, (input) => use(input.directory));
    },
  };
}

async function fingerprintOf(path: string): Promise<string> {
  const names = statSync(path).isDirectory() ? [LIST, ...storeFiles(offlineDisk(), path).files] : null;
  const hash = createHash('sha256');
  for (const file of names?.map((name) => `${path}/${name}`) ?? [path])
    for await (const piece of createReadStream(file)) hash.update(piece);
  return `sha256:${hash.digest('hex').slice(0, 32)}`;
}
