/** What a retired node refuses before it starts. Its data and its channels have moved, and each kind of client learns that in its own way. */

import { type Retirement, retiredMessage } from '../../../base/retirement.ts';
import { slotOf } from '../../../codec/slots.ts';
import { footprintOf } from '../../../kv/operations/footprint.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import type { Reply } from '../../../protocol/reply.ts';
import { isSentinelChannel } from '../../../protocol/sentinel_command.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { StandbyFront } from '../../cluster/standby/front.ts';
import { refusalOnStandby } from './standby_refusals.ts';

/** @param standby Set once the node keeps a copy of the successor. */
export function refusalWhenRetired(
  retirement: Retirement,
  command: ClientCommand,
  client: ClientState,
  standby: StandbyFront | null,
): Reply | null {
  if (isForSentinels(command)) return null;
  if (isServed(command)) return standby && refusalOnStandby(standby, command, client);
  if (retirement.isServing && 'request' in command && (client.followsMoved || client.share !== null)) {
    const footprint = footprintOf(command.request);
    if (footprint !== 'all' && footprint.length > 0)
      return { type: 'error', text: `MOVED ${slotOf(footprint[0].key)} ${retirement.successor[0]}` };
  }
  return { type: 'error', text: retiredMessage(retirement) };
}

function isForSentinels(command: ClientCommand): boolean {
  if (command.verb !== 'task' && command.verb !== 'node') return false;
  return command.name === 'subscribe'
    ? command.args.every(isSentinelChannel)
    : /^sentinel\b/.test(command.name);
}

/** A numbered write may be a repeat, and then gets its stored answer. */
function isServed(command: ClientCommand): boolean {
  if ('request' in command) return /^(session|member)-/.test(command.request.type);
  if (command.verb === 'exec') return command.once !== null;
  if (command.verb !== 'task' && command.verb !== 'node') return command.verb !== 'publish';
  return !/^([ps]?subscribe|client\|tracking|cluster(\|.*)?)$/.test(command.name);
}
