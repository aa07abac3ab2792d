/** Conditions on a key, as callers of the embedded API and of the driver write them. */
import { describeValue } from './arguments.ts';
import { EnvelopeError } from './errors.ts';

/** The condition of a conditional write. */
export type If<V> =
  | { readonly type: 'absent' }
  | { readonly type: 'present' }
  /** The key holds this value. */
  | { readonly type: 'value'; readonly value: V }
  /** The key has this revision, as returned by `entry`. Revision 0 means that the key does not exist. */
  | { readonly type: 'revision'; readonly revision: number };

/** @throws EnvelopeError `INVALID` for a malformed condition, which would never hold. */
export function checkCondition(condition: { readonly type: string; readonly revision?: unknown }): void {
  const type: unknown = condition?.type;
  if (type === 'absent' || type === 'present' || type === 'value') return;
  if (type !== 'revision') {
    throw new EnvelopeError(
      'INVALID',
      `the type of a condition is absent, present, value or revision, not ${describeValue(type)}`,
    );
  }
  const { revision } = condition;
  if (Number.isSafeInteger(revision) && Number(revision) >= 0) return;
  throw new EnvelopeError('INVALID', `revision is a whole number from 0 on, not ${describeValue(revision)}`);
}
