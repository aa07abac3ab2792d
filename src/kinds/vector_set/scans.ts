/** Answers the long reads of vectors. */
import { EnvelopeError } from '../../base/errors.ts';
import { wrongTypeResult } from '../../kv/live_keys.ts';
import { answerTooLong } from '../../kv/point_reads.ts';
import { ANSWER_BYTES_MAX } from '../../kv/request.ts';
import { errorResult, type Result } from '../../kv/result.ts';
import { answerBytes } from '../../kv/run.ts';
import type { Steps } from '../../vector/structure.ts';
import { scanIndex } from './index_scans.ts';
import type { Reading } from './reading.ts';
import type { IndexScan, SetScan } from './requests.ts';
import { scanSet } from './set_scans.ts';

export function* scanVectors(reading: Reading, read: SetScan | IndexScan): Steps<Result> {
  try {
    const result = yield* 'key' in read ? scanSet(reading, read) : scanIndex(reading, read);
    return answerBytes(result) > ANSWER_BYTES_MAX ? answerTooLong() : result;
  } catch (error) {
    // A filter that does not compile.
    if (error instanceof EnvelopeError && error.code === 'INVALID')
      return errorResult('invalid', error.message);
    return wrongTypeResult(error);
  }
}
