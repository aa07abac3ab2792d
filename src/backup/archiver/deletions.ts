/** Which keys a write deletes on purpose. A key that loses its last member, is renamed or expires is not deleted in this sense. */

import { isPast } from '../../kv/changes/event_names.ts';
import type { OfKeys, Write } from '../../kv/requests/request.ts';

/** @param wallMs The time of the entry. */
export function deletedBy(write: Write, wallMs: number): OfKeys | null {
  if (write.type === 'delete') return write;
  return write.type === 'expire' && isPast(write.expiry, wallMs)
    ? { bucket: write.bucket, keys: [write.key] }
    : null;
}
