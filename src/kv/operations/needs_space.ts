/** Tells the writes that a full disk refuses from those that may use its reserve. */

import {
  bytesOfFields,
  type Point,
  type PointWrite,
  SYSTEM_BUCKET,
  type Write,
} from '../requests/request.ts';
import { BatchReader, EditKind } from '../requests/write_batch.ts';
import { isPointWrite, operationOf } from './operation.ts';

/** These remove data, or lead to its removal: a key is given an expiry, and a consumer reads what it then acknowledges. */
const FREEING: ReadonlySet<string> = new Set<PointWrite['type']>([
  'delete',
  'flush-keys',
  'get-delete',
  'delete-compared',
  'expire',
  'get-expire',
  'persist',
  'json-delete',
  'json-remove',
  'vector-remove',
  'hash-delete',
  'hash-expire',
  'hash-get-expire',
  'list-pop',
  'list-pop-first',
  'list-remove',
  'list-trim',
  'set-remove',
  'set-pop',
  'zset-remove',
  'zset-remove-range',
  'zset-pop',
  'zset-pop-first',
  'stream-trim',
  'stream-trim-by-policy',
  'stream-delete',
  'stream-delete-each',
  'stream-deliver',
  'stream-claim',
  'stream-auto-claim',
  'stream-acknowledge',
  'stream-destroy-group',
  'stream-delete-consumer',
]);

/** A library's clean-up also records that it has run. It may add this little: once in so many writes, and so many bytes in all. */
const FREEING_PER_GROWING_MIN = 16;
const GROWING_BYTES_MAX = 4096;

/** Judges the writes of a transaction or a script together. */
export class SpaceTally {
  #freeing = 0;
  #growing = 0;
  growingBytes = 0;

  add(point: Point): void {
    if (!isPointWrite(point)) return;
    if (!grows(point)) this.#freeing++;
    else this.#addGrowing(bytesOfFields(point));
  }

  addEdits(edits: Uint8Array): void {
    for (const edit = new BatchReader(edits); edit.next();) {
      if (edit.kind === EditKind.Delete) this.#freeing++;
      else this.#addGrowing(edit.key.length + edit.value.length);
    }
  }

  #addGrowing(bytes: number): void {
    this.#growing++;
    this.growingBytes += bytes;
  }

  get needsSpace(): boolean {
    return FREEING_PER_GROWING_MIN * this.#growing > this.#freeing || this.growingBytes > GROWING_BYTES_MAX;
  }
}

/** By the chunks of packed writes. The leader tallies them as it packs, since unpacking would take too long. */
export const PACKED_TALLIES = new WeakMap<readonly Uint8Array[], SpaceTally>();

/** A write that carries others is judged by those. */
export function needsSpace(write: Write): boolean {
  if (isPointWrite(write)) return grows(write);
  if (write.type === 'transaction') return needSpace(write.success) || needSpace(write.failure);
  if (write.type === 'packed-writes') return PACKED_TALLIES.get(write.chunks)?.needsSpace ?? true;
  if (write.type === 'batch') return needSpace([], write.edits);
  if (write.type === 'vector-batch') return needSpace(write.writes, write.edits);
  if (write.type === 'txn-write' || write.type === 'write-sequence') return write.writes.some(needsSpace);
  if (write.type === 'txn-continue' && write.piece !== undefined) return true;
  if ('points' in write && needSpace(write.points)) return true;
  // The other writes of many keys drop data, or keep sessions, shards and transactions going.
  return 'write' in write && write.write !== undefined
    ? needsSpace(write.write)
    : write.type === 'vindex-create' ||
        write.type === 'index-create' ||
        (write.type === 'search-define' && /^(create|alter|add-synonyms)/.test(write.action));
}

function needSpace(points: readonly Point[], edits?: Uint8Array): boolean {
  const tally = new SpaceTally();
  if (edits !== undefined) tally.addEdits(edits);
  for (const point of points) tally.add(point);
  return tally.needsSpace;
}

/** Users and the settings of shards can always be changed. */
function grows(write: PointWrite): boolean {
  return !FREEING.has(write.type) && !operationOf(write).freesSpace && write.bucket !== SYSTEM_BUCKET;
}
