/** Which keys a write deletes on purpose. A key that loses its last member, is renamed or expires is not deleted in this sense. */

import type { CommandParts } from '../../client/command_connection.ts';
import { byteTextOf } from '../../codec/byte_text.ts';
import type { OfKeys, Write } from '../../kv/requests/request.ts';
import { tagOfSlot } from '../../tools/exchange/slot_tags.ts';

/**
 * An undo leaves **signatures** in the log: it deletes keys that never exist, which changes nothing. So a later undo sees when this
 * one `begins`. And an entry may hold several clients' commands, of which those from `writes` or `copies` to `done` are the undo's.
 */
export interface Signature {
  readonly kind: 'begins' | 'writes' | 'copies' | 'done';
  /** Each run draws its own. */
  readonly run: string;
}

const SIGNATURE = /^\{\w+\}envelopedb-undo-(begins|writes|copies|done):(\w+)$/;
const SIGNATURE_BYTES_MAX = 64;
const OPEN_BRACE = 0x7b;

/** @param wallMs The time of the entry. */
export function deletedBy(write: Write, wallMs: number): OfKeys | null {
  if (write.type === 'delete') return write;
  if (write.type !== 'expire') return null;
  const isPast = write.expiry.ms <= (write.expiry.type === 'after' ? 0 : wallMs);
  return isPast ? { bucket: write.bucket, keys: [write.key] } : null;
}

/** @param slots One of each shard that shall have it. */
export function signingCommand({ kind, run }: Signature, slots: readonly number[]): CommandParts {
  return ['DEL', ...slots.map((slot) => `${tagOfSlot(slot)}envelopedb-undo-${kind}:${run}`)];
}

export function signatureOf(key: Uint8Array): Signature | null {
  const parts = key[0] === OPEN_BRACE && key.length <= SIGNATURE_BYTES_MAX && SIGNATURE.exec(byteTextOf(key));
  return parts ? { kind: parts[1] as Signature['kind'], run: parts[2] } : null;
}
