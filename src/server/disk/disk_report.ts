/**
 * The report that a node sends to its peers while its disk has noticeable waits or little space:
 * `[32, peakMs, isSick, space]`. It travels in a snapshot frame, where all versions ignore unknown types and fields.
 * See docs/formats.md, "Peer frames".
 */
import { EnvelopeError } from '../../base/errors.ts';

/** See `disk_reserve.ts`. A report holds the position in this list. */
const SPACE_LEVELS = ['ample', 'tight', 'short'] as const;
export type SpaceLevel = (typeof SPACE_LEVELS)[number];

export interface DiskReport {
  /** See `SyncMeter.peakMs`. */
  readonly peakMs: number;
  /** The sender finds its disk slow or hung. */
  readonly isSick: boolean;
  /** Revisions before 12 leave it out. */
  readonly space: SpaceLevel;
}

/** The message type of a disk report. It is far above the types in `replica/transfer/codec.ts`, to avoid a clash. */
export const DISK_REPORT_TYPE = 32;

export function encodeDiskReport({ peakMs, isSick, space }: DiskReport): unknown[] {
  return [DISK_REPORT_TYPE, Math.ceil(peakMs), isSick, SPACE_LEVELS.indexOf(space)];
}

/**
 * @returns null for any other message.
 * @throws EnvelopeError `FORMAT`
 */
export function decodeDiskReport([type, peakMs, isSick, space]: readonly unknown[]): DiskReport | null {
  if (type !== DISK_REPORT_TYPE) return null;
  if (
    typeof peakMs !== 'number' ||
    !Number.isSafeInteger(peakMs) ||
    peakMs < 0 ||
    typeof isSick !== 'boolean'
  )
    throw new EnvelopeError('FORMAT', 'a disk report is malformed');
  return { peakMs, isSick, space: SPACE_LEVELS[Number(space)] ?? 'ample' };
}
