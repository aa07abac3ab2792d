/** A caller of a driver that sends the generator's requests as typed calls or generic commands. The oracle checks their answers. */

import type { Outcome } from '../../../../src/base/errors.ts';
import { DriverError } from '../../../../src/client/driver/driver_error.ts';
import type { Answer, Kind } from '../../../../src/client/driver/engine/requests.ts';
import { ErrorCode, type Value } from '../../../../src/wire/envelopedb_pb.ts';
import { formatScore } from '../../model/commands/scores.ts';
import { bytesOf, ErrorReply, type Reply, textOf } from '../../model/reply.ts';
import { asResp2, hasScript, hasTrait, isWords, type Request, wireOf } from '../../model/request.ts';
import { type Ending, isNumbered, type SimDriver } from '../drivers/sim_driver.ts';
import type { Call } from '../oracle/call.ts';
import type { Audited } from './audited.ts';
import type { Audit } from './audited_client.ts';
import { outcomeOf } from './outcome.ts';
import { TYPED_ROWS, type TypedCall, typedCallOf } from './typed_calls.ts';

const TYPED_PERMILLE = 400;
/** The errors that are a command's answer, and how they begin in RESP. */
const PREFIXES: Readonly<Record<string, string>> = {
  INVALID: 'ERR',
  SCRIPT: 'ERR',
  WRONG_TYPE: 'WRONGTYPE',
  ABORTED: 'EXECABORT',
};

export function callThrough(driver: SimDriver, audit: Audit, done: () => void): void {
  const { generator } = audit;
  const request = driver.random.chance(TYPED_PERMILLE)
    ? generator.requestAmong(TYPED_ROWS)
    : generator.request('driver');
  sendThrough(driver, audit, request, typedCallOf(request) ?? genericCallOf(request), done);
}

/** @param done Gets the answer, if there is one. */
export function sendThrough(
  driver: SimDriver,
  audit: Audited,
  request: Request,
  sent: TypedCall,
  done: (reply?: Reply) => void,
): Call {
  const { oracle } = audit;
  const number = isNumbered(sent) ? driver.writes + 1 : 0;
  // A pop that waits has an entry for each of its trials.
  const isOnce =
    !hasScript(request.action) && !(isWords(request.action) && hasTrait(request.action, 'blocks'));
  const call = oracle.begin(`${driver.name}.${number}`, { ...request, isOnce });
  const calls = oracle.commitOrder.senders.get(driver.name) ?? new Map<number, Call>();
  oracle.commitOrder.senders.set(driver.name, calls.set(number, call));
  const endingOf = (outcome: Outcome<Answer<Kind>>): Ending<{ reply: Reply }> => {
    if (outcome.ok) return { reply: sent.replyOf(outcome.value) };
    const { error } = outcome;
    if (!(error instanceof DriverError)) throw error;
    const { code, message, mayHaveApplied } = error;
    if (code === 'UNKNOWN_OUTCOME' && hasScript(request.action))
      audit.world.fail('unknown outcome', `a driver has not repeated ${call}: ${message}`);
    // A driver cannot repeat PUBLISH, and the node may not know what an earlier attempt did.
    if (code === 'UNKNOWN_OUTCOME' || (code in PREFIXES && code !== 'SCRIPT' && mayHaveApplied))
      return 'unknown';
    const reply = replyOfError(error);
    if (reply === null) return driver.endingOf(outcome);
    return outcomeOf(audit, call, reply) === 'answered' ? { reply } : 'refused';
  };
  driver.callWith<Kind, { reply: Reply }>(sent, endingOf, (ending) => {
    if (ending === 'refused') oracle.onRefused(call, "a driver's error");
    else if (ending !== 'unknown') oracle.onAnswer(call, ending.reply);
    done(typeof ending === 'object' ? ending.reply : undefined);
  });
  return call;
}

/** Null if the error is not a command's answer. */
export function replyOfError(error: Error): ErrorReply | null {
  if (!(error instanceof DriverError && error.code in PREFIXES)) return null;
  const { code, message } = error;
  return new ErrorReply(message.startsWith('NOSCRIPT') ? message : `${PREFIXES[code]} ${message}`);
}

export function genericCallOf(request: Request, waitMs = 0): TypedCall {
  return {
    body: {
      case: 'command',
      value: { bucket: `db${request.database}`, words: wireOf(request)[0].map(bytesOf), waitMs },
    },
    replyOf: (value: Value) => asResp2(request.action, replyOfValue(value)),
  };
}

function replyOfValue({ kind }: Value): Reply {
  switch (kind.case) {
    case undefined:
      return null;
    case 'text':
      return kind.value;
    case 'data':
      return textOf(kind.value);
    case 'error':
      return new ErrorReply(
        `${kind.value.code === ErrorCode.WRONG_TYPE ? 'WRONGTYPE' : 'ERR'} ${kind.value.message}`,
      );
    case 'flag':
      return Number(kind.value);
    case 'integer':
      return Number.isSafeInteger(Number(kind.value)) ? Number(kind.value) : kind.value;
    case 'real':
      return formatScore(kind.value);
    case 'list':
    case 'map':
      return kind.value.items.map(replyOfValue);
  }
}
