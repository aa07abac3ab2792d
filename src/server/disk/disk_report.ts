/**
 * The report that a node sends to its peers while its disk has noticeable waits: `[32, peakMs, isSick]`. It travels in a
 * snapshot frame, where all versions ignore unknown types. See docs/formats.md, "Peer frames".
 */
import { EnvelopeError } from '../../base/errors.ts';

export interface DiskReport {
  /** See `SyncMeter.peakMs`. */
  readonly peakMs: number;
  /** The sender finds its disk slow or hung. */
  readonly isSick: boolean;
}

/** The message type of a disk report. It is far above the types in `replica/transfer/codec.ts`, to avoid a clash. */
export const DISK_REPORT_TYPE = 32;

export function encodeDiskReport({ peakMs, isSick }: DiskReport): unknown[] {
  return [DISK_REPORT_TYPE, Math.ceil(peakMs), isSick];
}

/**
 * @returns null for any other message.
 * @throws EnvelopeError `FORMAT`
 */
export function decodeDiskReport([type, peakMs, isSick]: readonly unknown[]): DiskReport | null {
  if (type !== DISK_REPORT_TYPE) return null;
  if (
    typeof peakMs !== 'number' ||
    !Number.isSafeInteger(peakMs) ||
    peakMs < 0 ||
    typeof isSick !== 'boolean'
  )
    throw new EnvelopeError('FORMAT', 'a disk report is malformed');
  return { peakMs, isSick };
}
