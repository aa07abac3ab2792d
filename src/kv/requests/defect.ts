/** The results of a request that has met a defect: see `base/defects.ts`. */

import { containDefect, type Stage } from '../../base/defects.ts';
import { errorResult, type Result } from './result.ts';

export const DEFECT_MESSAGE =
  'a defect has failed this request: see defect-contained in the logs, and report it';
export const DEFECT = errorResult('internal', DEFECT_MESSAGE);
/** For a request that may have had its effect before the defect. */
export const DEFECT_AFTER_WRITE: Result & { readonly type: 'error' } = {
  type: 'error',
  code: 'unknown',
  message:
    'a defect has failed the answer: the command may have taken effect. See defect-contained in the logs, and report it',
};

/**
 * Reports the defect, and returns the result of its request.
 * @throws the error, if it cannot be contained.
 */
export function defectResult(thrown: unknown, stage: Stage, result: Result = DEFECT): Result {
  if (!containDefect(thrown, stage)) throw thrown;
  return result;
}
