import { AssertionError } from './errors.ts';

/**
 * States an invariant. Assertions stay on in production, so a broken invariant stops the operation before it can give a
 * wrong answer.
 * @param details Values that help to find the cause. They are appended to the message as JSON.
 * @throws AssertionError if `condition` is false.
 */
export function assert(
  condition: boolean,
  invariant: string,
  details?: Readonly<Record<string, unknown>>,
): asserts condition {
  if (!condition) throw new AssertionError(invariant, details);
}

/** For the default branch of a switch over a discriminated union: a compile error when a case is missing. */
export function unreachable(value: never): never {
  throw new AssertionError('every case is handled', { value });
}
