/** What a reply says about its request, by the error codes of `docs/consistency.md`. */
import { ErrorReply, type Reply } from '../../model/reply.ts';
import type { Call } from '../oracle/call.ts';
import type { Oracle } from '../oracle/oracle.ts';
import type { WorldState } from '../state.ts';

/** `answered` includes the errors that the model must explain. `no-session` is a refusal too. */
export type Outcome = 'answered' | 'refused' | 'unknown' | 'no-session';

/** Without `ERRORS CODES`, a reply has Redis' codes. */
const NOT_EXECUTED =
  /^(UNAVAILABLE|OVERLOADED|NOSCRIPT|TRYAGAIN|CLUSTERDOWN) |max number of clients|^ERR (no answer within|the leader was lost twice)|serves nobody|has retired in favour of/;
const NEEDS_UPGRADE = /upgrade all nodes first|finish the upgrade first|a vector set cannot be copied/;
const DEFECT = /^(CORRUPTION|INTERNAL) /;

export function outcomeOf(
  { world, oracle }: { readonly world: WorldState; readonly oracle: Oracle },
  call: Call | undefined,
  reply: Reply,
): Outcome {
  if (!(reply instanceof ErrorReply)) return 'answered';
  if (reply.text.includes('CROSSSLOT') && call && oracle.mayCrossSlots(call, reply.text)) return 'refused';
  return outcomeOfError(world, reply);
}

export function outcomeOfError(world: WorldState, { text }: ErrorReply): Outcome {
  if (/^UNKNOWN |deleted, but how many/.test(text)) return 'unknown';
  if (/session \d+ is not open/.test(text)) return 'no-session';
  if (NEEDS_UPGRADE.test(text) && world.options.audit?.upgrade !== undefined) return 'refused';
  if (DEFECT.test(text)) {
    if (!world.atlas.isAnyInjured) world.fail('wrong answer', `no fault explains '${text}'`);
    return 'refused';
  }
  return NOT_EXECUTED.test(text) ? 'refused' : 'answered';
}
