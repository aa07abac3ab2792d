/** `envelopedb repair DIR`: builds a new store from the readable parts of a damaged one, and reports what was lost. */

import { renumber } from '../backup/restore/renumber.ts';
import { EnvelopeError } from '../base/errors.ts';
import { runCopy } from '../directory/locked_target.ts';
import { withoutSlash } from '../directory/paths.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { lockToRead } from '../io/node/directory_lock.ts';
import { nodeSecrets } from '../io/node/secrets.ts';
import type { KeySpan, Loss } from '../tools/inspect/loss.ts';
import { isNodeDirectory, type Repair, repairStore } from '../tools/inspect/repair.ts';
import { UsageError } from './args.ts';
import { type Input, withInput } from './backup_input.ts';
import { describeKey } from './describe.ts';
import { Progress } from './progress.ts';
import { assertStore, offlineDisk } from './store_directory.ts';

export interface RepairCommand {
  readonly directory: string;
  /** Defaults to `DIRECTORY.repaired` if empty. */
  readonly to: string;
  /** If empty, the result is an embedded store, and a node's directory is refused. */
  readonly as: '' | 'store' | 'server';
  readonly log: 'around' | 'until';
}

export interface RepairOutcome {
  readonly text: string;
  readonly isLossless: boolean;
}

/** @throws EnvelopeError, DiskError */
export async function runRepair(command: RepairCommand): Promise<RepairOutcome> {
  const from = withoutSlash(command.directory);
  if (from === '-' && command.to === '') throw new UsageError('standard input needs --to');
  const to = command.to === '' ? `${from}.repaired` : command.to;
  try {
    return await withInput(from, { target: to, onDamage: 'go-on' }, (input) =>
      repairInput(input, { ...command, to }),
    );
  } catch (error) {
    const { code = '', syscall = '' } = error as NodeJS.ErrnoException;
    if (command.to !== '' || !syscall.startsWith('mkd')) throw error;
    throw new EnvelopeError(code, `${to} cannot be made (${code}): name another directory with --to`);
  }
}

async function repairInput(
  { directory, named, damage }: Input,
  command: RepairCommand,
): Promise<RepairOutcome> {
  const disk = offlineDisk();
  const { to } = command;
  assertStore(disk, directory);
  const isNode = isNodeDirectory(disk, directory);
  if (isNode && command.as === '') throw nodeError(directory);
  const unlock = lockToRead(directory);
  const progress = new Progress(process.stderr);
  try {
    const repair = await runCopy(disk, { source: directory, path: to }, (target) => {
      const seams = { disk, compressions: nodeCompressions, clock: new NodeClock(), secrets: nodeSecrets };
      const as = command.as === '' ? 'store' : command.as;
      return repairStore(disk, directory, target, {
        ...seams,
        as,
        finish: () => renumber(target.partial, as, seams),
        log: command.log,
        onProgress: (bytes, of) => progress.show('reading', bytes, of),
      });
    });
    progress.end();
    const cut: Loss[] =
      damage === null
        ? []
        : [
            {
              path: directory,
              offset: 0,
              what: damage,
              effect: 'the rest of the archive is lost',
              keys: { from: null, to: null },
            },
          ];
    const losses = [...cut, ...repair.losses];
    const isLossless = losses.every(({ keys }) => keys === null);
    return { text: named(describeRepair(directory, to, { ...repair, losses }, isNode)), isLossless };
  } finally {
    progress.end();
    unlock();
  }
}

function nodeError(directory: string): EnvelopeError {
  return new EnvelopeError(
    'USAGE',
    [
      `${directory} is that of a node: it has a term and a vote, and a repaired node would have forgotten what it has acknowledged and for whom it has voted.`,
      'Of a cluster whose other nodes run: replace the node (docs/operations.md, Replace a node whose disk is lost).',
      'Of a standalone server: --as server. To get at the data of a node that is left over alone: --as store makes an embedded store of it, which is no node. A node with shards needs --as server.',
    ].join('\n'),
  );
}

function describeRepair(directory: string, to: string, repair: Repair, isNode: boolean): string {
  const { losses, notes, tablesRead, recordsKept, entriesKept } = repair;
  const lines = losses.map(describeLoss);
  lines.push(...notes);
  if (isNode)
    lines.push('the last writes of a node may never have been committed: they are in it all the same');
  const lost = losses.filter(({ keys }) => keys !== null).length;
  const places = lost === 1 ? 'place' : 'places';
  const verdict = lost === 0 ? 'nothing is lost' : `something is lost, or may be, in ${lost} ${places}`;
  const extent = `${recordsKept} keys of ${tablesRead} tables, and ${entriesKept} entries of the log after them`;
  lines.push(`${to}: ${verdict} (${extent}); ${directory} is as it was`);
  return `${lines.join('\n')}\n`;
}

function describeLoss({ path, offset, what, effect, keys }: Loss): string {
  return `${path}: offset ${offset}: ${what}; ${effect}${describeSpan(keys)}`;
}

function describeSpan(keys: KeySpan | null): string {
  if (keys === null || (keys.from === null && keys.to === null)) return '';
  const from = keys.from === null ? 'the first' : describeKey(keys.from);
  const to = keys.to === null ? 'the last' : describeKey(keys.to);
  return `; keys ${from} to ${to}`;
}
