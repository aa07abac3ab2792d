/** Which keys a write deletes on purpose. A key that loses its last member, is renamed or expires is not deleted in this sense. */

import type { CommandParts } from '../../client/command_connection.ts';
import { equalBytes, utf8 } from '../../codec/bytes.ts';
import type { OfKeys, Write } from '../../kv/requests/request.ts';
import { tagOfSlot } from '../../tools/exchange/slot_tags.ts';

/**
 * An undo leaves **signatures** in the log: it deletes keys that never exist, which changes nothing. So a later undo
 * sees when this one began, and which entries hold its writes.
 */
const SIGNATURES = ['begins', 'writes'] as const;
export type Signature = (typeof SIGNATURES)[number];

const nameOf = (signature: Signature): string => `envelopedb-undo-${signature}`;
const ENDS = SIGNATURES.map((signature) => utf8(`}${nameOf(signature)}`));
const OPEN_BRACE = 0x7b;

/** @param wallMs The time of the entry. */
export function deletedBy(write: Write, wallMs: number): OfKeys | null {
  if (write.type === 'delete') return write;
  if (write.type !== 'expire') return null;
  const isPast = write.expiry.ms <= (write.expiry.type === 'after' ? 0 : wallMs);
  return isPast ? { bucket: write.bucket, keys: [write.key] } : null;
}

/** @param slots One of each shard that shall have it. */
export function signingCommand(signature: Signature, slots: readonly number[]): CommandParts {
  return ['DEL', ...slots.map((slot) => tagOfSlot(slot) + nameOf(signature))];
}

export function signatureOf(key: Uint8Array): Signature | null {
  if (key[0] !== OPEN_BRACE) return null;
  return SIGNATURES[ENDS.findIndex((end) => equalBytes(key.subarray(-end.length), end))] ?? null;
}
