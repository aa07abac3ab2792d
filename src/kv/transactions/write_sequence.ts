/** The log entry for the effects of a script or transaction that has changed definitions of indexes between its other writes. */

import { isOnceWrite, type Operation, operation, runWrite } from '../operations/operation.ts';
import { nested } from '../operations/request_codec.ts';
import * as field from '../requests/field_codecs.ts';
import type { OnceWrite, RequestOf } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import type { Work } from '../work.ts';
import type { PackedWrites } from './packed_writes.ts';

export type SequencePart = OnceWrite | PackedWrites;

declare module '../requests/request.ts' {
  interface OtherWrites {
    /** Executes the writes in order. The leader has evaluated them on the same state, so none fails. */
    'write-sequence': { readonly writes: readonly SequencePart[] };
  }
}

export type WriteSequence = RequestOf<'write-sequence'>;

const partField = nested(
  (write): write is SequencePart => isOnceWrite(write) || write.type === 'packed-writes',
  'a sequence',
);

export const WRITE_SEQUENCE: Operation = operation('write-sequence', {
  is: 'other-write',
  fields: { writes: field.list(partField) },
  *apply(applying, { writes }): Work<Result> {
    for (const write of writes) {
      const result = yield* runWrite(applying, write);
      if (result.type === 'error') return result;
      yield 1;
    }
    return { type: 'transaction', branch: 'success', results: [] };
  },
});
