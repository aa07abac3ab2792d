/**
 * The report that a node sends to its peers while its disk has noticeable waits or little space:
 * `[32, peakMs, isSick, space]`. It travels in a snapshot frame, where all versions ignore unknown types and fields.
 * See docs/formats.md, "Peer frames".
 */

import { EnvelopeError } from '../../../base/errors.ts';
import { SPACE_LEVELS, type SpaceLevel } from '../../../lsm/free_space.ts';
import { NodeMessage } from '../../peers/node_messages.ts';

export interface DiskReport {
  /** See `SyncMeter.peakMs`. */
  readonly peakMs: number;
  /** The sender finds its disk slow or hung. */
  readonly isSick: boolean;
  /** Revisions before 12 leave it out. */
  readonly space: SpaceLevel;
}

export function encodeDiskReport({ peakMs, isSick, space }: DiskReport): unknown[] {
  return [NodeMessage.DiskReport, Math.ceil(peakMs), isSick, SPACE_LEVELS.indexOf(space)];
}

/**
 * @returns null for any other message.
 * @throws EnvelopeError `FORMAT`
 */
export function decodeDiskReport([type, peakMs, isSick, space]: readonly unknown[]): DiskReport | null {
  if (type !== NodeMessage.DiskReport) return null;
  if (
    typeof peakMs !== 'number' ||
    !Number.isSafeInteger(peakMs) ||
    peakMs < 0 ||
    typeof isSick !== 'boolean'
  )
    throw new EnvelopeError('FORMAT', 'a disk report is malformed');
  return { peakMs, isSick, space: SPACE_LEVELS[Number(space)] ?? 'ample' };
}
