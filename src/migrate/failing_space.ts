import { AnswerSpace } from '../kinds/collection/answer_list.ts';
import { Refused } from '../kv/records/live_keys.ts';
import { answerTooLong } from '../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX } from '../kv/requests/request.ts';

/** Before peer revision 12, a command whose items did not all fit into its answer failed, instead of returning fewer. */
export class FailingSpace extends AnswerSpace {
  #bytes = 0;

  /** @throws Refused */
  override take(bytes: number): boolean {
    this.#bytes += bytes;
    if (this.#bytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    return true;
  }
}
