/** Names an event's key in a message. */

import { escapeBytes } from '../display/escape.ts';
import type { KeyEvent } from './stream/event.ts';

const KEY_BYTES_SHOWN = 200;

export function describeKey({ bucket, key }: KeyEvent): string {
  return `the key '${escapeBytes(key.subarray(0, KEY_BYTES_SHOWN))}' in the bucket ${bucket}`;
}
