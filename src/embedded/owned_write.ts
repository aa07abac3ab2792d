/** Copies a write that must be queued, because the caller may reuse its buffers once the call returns. */

import { copyBytes } from '../codec/copies.ts';
import { decodeWrite, encodeWrite } from '../kv/operations/write_codec.ts';
import type { Write } from '../kv/requests/request.ts';

export function ownedWrite(write: Write): Write {
  switch (write.type) {
    case 'set':
      return { ...write, key: copyBytes(write.key), value: copyBytes(write.value) };
    case 'delete':
      return { ...write, keys: write.keys.map(copyBytes) };
    case 'batch':
      // A batch already owns its bytes.
      return write;
    default:
      return decodeWrite(encodeWrite(write, 0)).write;
  }
}
