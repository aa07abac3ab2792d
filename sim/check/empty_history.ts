/** A history in which nothing succeeded fits every model. To call it linearizable would hide a broken test. */
import { EnvelopeError } from '../../src/base/errors.ts';

/** The history has no operation, or none that succeeded. */
export class EmptyHistoryError extends EnvelopeError {
  /** @param count The number of operations, all of them refused or of unknown outcome. */
  constructor(count: number) {
    super(
      'EMPTY_HISTORY',
      count === 0
        ? 'the history holds no operation: there is nothing to check'
        : `no operation succeeded (${count} refused or of unknown outcome): there is nothing to check`,
    );
  }
}
