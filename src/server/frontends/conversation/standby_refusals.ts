/** The commands that a standby refuses before they start, so that they also fail a MULTI and never wait. */

import { askPrimaryMessage } from '../../../base/retirement.ts';
import { nameOf } from '../../../kv/records/key_name.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import { errorReply, type Reply } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { StandbyFront } from '../../cluster/standby/front.ts';
import { changesPrimary, LOCKED_OUT, NO_MESSAGES, READ_ONLY } from '../../cluster/standby/refusals.ts';
import { interestOf } from '../../features/pubsub/event_names.ts';

/** Tasks that change the cluster. Those for users and functions may change nothing, and must fail even then. */
const CHANGING =
  /^(acl\|(setuser|deluser)|function\|(load|delete|flush|restore)|shard\|(split|move|rebalance|set)|member\|(drain|shrink|finishupgrade|inquire)|backup\|forget)$/;
/** These would answer for the node's own, empty group, as if that were the data or a master. */
const OF_PRIMARY = /^((backup|sentinel)(\|.*)?|merge|flush|wait|waitaof|traffic\|(bigkeys|walk))$/;
/** Libraries subscribe to such channels for themselves, as for invalidations, and may fail to connect if they cannot. */
const LIBRARY_PREFIX = '__';
const NO_OWN_EVENTS = errorReply('a standby sends keyspace events only at its first port');
/** With these, an operator finds out why the standby is locked out, or promotes it. */
const WHEN_LOCKED_OUT = /^(auth|hello|info|role|standby|succession|client\|set(name|info))$/;

export function refusalOnStandby(
  standby: StandbyFront,
  command: ClientCommand,
  client: ClientState,
): Reply | null {
  if (standby.isLockedOut && showsAnything(command)) return plainAnswer(LOCKED_OUT);
  if ('request' in command) return changesPrimary(command.request) ? plainAnswer(READ_ONLY) : null;
  if (command.verb === 'publish') return plainAnswer(NO_MESSAGES);
  if (command.verb !== 'task' && command.verb !== 'node') return null;
  const { name, args } = command;
  if (CHANGING.test(name)) return plainAnswer(READ_ONLY);
  if (OF_PRIMARY.test(name))
    return errorReply(askPrimaryMessage(name, standby.following.status().primary ?? []));
  // The events there are those of the terms that the node has led.
  if (client.share !== null && /^p?subscribe$/.test(name)) return NO_OWN_EVENTS;
  return awaitsMessages(name, args) ? plainAnswer(NO_MESSAGES) : null;
}

function showsAnything(command: ClientCommand): boolean {
  if (command.verb === 'task' || command.verb === 'node') return !WHEN_LOCKED_OUT.test(command.name);
  return 'request' in command;
}

/** Whether the command subscribes to something that only PUBLISH would send. */
function awaitsMessages(name: string, args: readonly Uint8Array[]): boolean {
  if (name !== 'subscribe' && name !== 'psubscribe') return name === 'ssubscribe';
  const scope = name === 'subscribe' ? 'channel' : 'pattern';
  return args.some(
    (one) =>
      interestOf(scope, one) === 'none' && nameOf(one.subarray(0, LIBRARY_PREFIX.length)) !== LIBRARY_PREFIX,
  );
}
