/** Turns keys and values into text that is safe to show, and short. */
import { escapeBytes, toLatin1 } from '../../../display/escape.ts';
import type { KeyName } from './views.ts';

const SHOWN_BYTES = 500;

export function shown(bytes: Uint8Array): string {
  return escapeBytes(bytes.subarray(0, SHOWN_BYTES)) + (bytes.length > SHOWN_BYTES ? '…' : '');
}

/** @param skipped The name leaves out this many bytes at the start. */
export function keyName(key: Uint8Array, skipped = 0): KeyName {
  return { id: toLatin1(key), name: shown(key.subarray(skipped)) };
}
