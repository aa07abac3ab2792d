/** Which keys a write deletes on purpose. A key that loses its last member, is renamed or expires is not deleted in this sense. */

import type { OfKeys, Write } from '../../kv/requests/request.ts';

/** @param wallMs The time of the entry. */
export function deletedBy(write: Write, wallMs: number): OfKeys | null {
  if (write.type === 'delete') return write;
  if (write.type !== 'expire') return null;
  const isPast = write.expiry.ms <= (write.expiry.type === 'after' ? 0 : wallMs);
  return isPast ? { bucket: write.bucket, keys: [write.key] } : null;
}
