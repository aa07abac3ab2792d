/**
 * The report that a node sends to its peers while its disk has noticeable waits or little space:
 * `[32, peakMs, isSick, space]`.
 */

import { EnvelopeError } from '../../../base/errors.ts';
import { SPACE_LEVELS, type SpaceLevel } from '../../../lsm/free_space.ts';
import { messageTypes, type NodeMessage } from '../../peers/node_messages.ts';

export const DiskMessage = messageTypes({ DiskReport: 32 });

export interface DiskReport {
  /** See `SyncMeter.peakMs`. */
  readonly peakMs: number;
  /** The sender finds its disk slow or hung. */
  readonly isSick: boolean;
  /** Revisions before 12 leave it out. */
  readonly space: SpaceLevel;
}

export function encodeDiskReport({ peakMs, isSick, space }: DiskReport): unknown[] {
  return [DiskMessage.DiskReport, Math.ceil(peakMs), isSick, SPACE_LEVELS.indexOf(space)];
}

/** @throws EnvelopeError `FORMAT` */
export function decodeDiskReport([, peakMs, isSick, space]: NodeMessage): DiskReport {
  if (
    typeof peakMs !== 'number' ||
    !Number.isSafeInteger(peakMs) ||
    peakMs < 0 ||
    typeof isSick !== 'boolean'
  )
    throw new EnvelopeError('FORMAT', 'a disk report is malformed');
  return { peakMs, isSick, space: SPACE_LEVELS[Number(space)] ?? 'ample' };
}
