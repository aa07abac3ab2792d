/**
 * Up to 1.2.0, a program could give its nodes **fixed groups** beside the first (`NodeOptions.groups`, `GROUP n`). Each has its
 * vote files and tables in `group-N`, and its entries in the node's log. A node no longer serves them. It refuses to start beside
 * one, and `envelopedb repair` turns that directory into a store of its own.
 */
import { EnvelopeError } from '../base/errors.ts';
import type { Disk } from '../io/disk.ts';
import type { GroupId } from '../log/entry.ts';

const NAME = /^(.*\/|)group-(\d+)\/*$/;

/** @throws EnvelopeError `REFUSED` if the node's directory holds a fixed group; DiskError */
export function assertNoFixedGroups(disk: Disk, directory: string): void {
  const name = disk.exists(directory) ? disk.list(directory).find((one) => NAME.test(one)) : undefined;
  if (name === undefined) return;
  const path = `${directory}/${name}`;
  throw new EnvelopeError(
    'REFUSED',
    `${path} holds a group beside the first, and this version has only shards: ` +
      `make a store of it with 'envelopedb repair ${path} --as store --to NEW', export that, and then move ${path} out of the directory`,
  );
}

/** The number and the log of the fixed group in this directory. Null for any other directory. */
export function fixedGroupIn(disk: Disk, directory: string): { group: GroupId; logDirectory: string } | null {
  const [, parent, group] = NAME.exec(directory) ?? [];
  if (group === undefined || disk.exists(`${directory}/log`)) return null;
  return { group: Number(group), logDirectory: `${parent}log` };
}
