/**
 * Disk faults as plain data. An operation's fault is armed and fires later, or never; damage happens at once.
 */
import type { Seen } from '../env/disk/armed.ts';
import type { FileKind } from '../env/disk/file_kind.ts';

export type DiskFault<Host = number> =
  /** An upcoming `operation` on a file of this kind fails with EIO. `after` says which: 1 is the next one. */
  | {
      readonly kind: 'disk-error';
      readonly node: Host;
      readonly operation: 'read' | 'write' | 'sync';
      readonly file: FileKind | 'any';
      readonly after: number;
      /** Says when the data lost by a failed sync disappears from reads. */
      readonly seen: Seen;
    }
  /** An upcoming append to a file of this kind succeeds, but is misdirected or lost. `after` 1 is the next one. */
  | {
      readonly kind: 'stray-write';
      readonly node: Host;
      readonly file: FileKind | 'any';
      readonly after: number;
      readonly goes: 'nowhere' | 'same-file' | 'other-file';
      readonly seen: Seen;
    }
  /** The disk has only `leftBytes` of free space. */
  | { readonly kind: 'disk-full'; readonly node: Host; readonly leftBytes: number }
  /** The machine runs out of this resource. */
  | { readonly kind: 'disk-short'; readonly node: Host; readonly of: 'space-at-sync' | 'descriptors' }
  | { readonly kind: 'disk-free'; readonly node: Host }
  /**
   * Damages a file of this kind. `which` picks the file and `where` the offset, both in thousandths. `spreading-rot` is for
   * tables: it hits all records from that offset on, in that table, in all newer ones, and in the next one that is written.
   */
  | {
      readonly kind: 'damage';
      readonly node: Host;
      readonly how: 'rot' | 'spreading-rot' | 'lost-write' | 'overwritten' | 'bad-sector' | 'lost-name';
      readonly file: FileKind | 'any';
      readonly which: number;
      readonly where: number;
    }
  /** The disk loses all its contents. */
  | { readonly kind: 'disk-lost'; readonly node: Host };

export function isDiskFault<Fault extends { readonly kind: string }>(
  fault: Fault,
): fault is Extract<Fault, Pick<DiskFault, 'kind'>> {
  return (DISK_FAULTS as readonly string[]).includes(fault.kind);
}

const DISK_FAULTS = [
  'disk-error',
  'stray-write',
  'disk-full',
  'disk-short',
  'disk-free',
  'damage',
  'disk-lost',
] as const satisfies readonly DiskFault['kind'][];

/** @param node What the text calls its host. */
export function describeDiskFault(fault: DiskFault<unknown>, node: string): string {
  switch (fault.kind) {
    case 'disk-error':
      return `on ${node} the ${nth(fault.after)} ${fault.operation} of ${fileOf(fault.file)} from now fails`;
    case 'stray-write': {
      const goes = { nowhere: 'is lost', 'same-file': 'goes astray', 'other-file': 'goes astray' }[
        fault.goes
      ];
      return `on ${node} the ${nth(fault.after)} write to ${fileOf(fault.file)} from now ${goes}`;
    }
    case 'disk-full':
      return `the disk of ${node} has ${fault.leftBytes} bytes left`;
    case 'disk-short':
      return fault.of === 'descriptors' ? `${node} can open no files` : `syncs of ${node} find no space`;
    case 'disk-free':
      return `the disk of ${node} has space again`;
    case 'damage':
      return `${fault.how} in ${fileOf(fault.file)} of ${node}`;
    case 'disk-lost':
      return `${node} loses its disk`;
  }
}

function fileOf(kind: FileKind | 'any'): string {
  return kind === 'any' ? 'any file' : `a file of the kind '${kind}'`;
}

function nth(count: number): string {
  if (count === 1) return 'next';
  const tens = count % 100;
  const ending = tens > 10 && tens < 14 ? 'th' : (['th', 'st', 'nd', 'rd'][count % 10] ?? 'th');
  return `${count}${ending}`;
}
