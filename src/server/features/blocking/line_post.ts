/** Carries the messages of `line_messages.ts` between this node's blocked clients, its groups' lines, and other nodes. */

import type { Clock } from '../../../io/clock.ts';
import type { GroupId } from '../../../log/entry.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import { DEFAULT_TIMEOUTS, type NodeOptions } from '../../options/node_options.ts';
import type { Bus } from '../../peers/bus.ts';
import { decodeLineMessage, encodeLineMessage, type LineMessage, LineMessageType } from './line_messages.ts';
import { WaiterGate } from './waiter_gate.ts';
import { WaitingLines } from './waiting_lines.ts';

export interface LinePostOptions {
  readonly id: NodeId;
  readonly clock: Clock;
  readonly bus: Bus;
}

export class LinePost {
  /** Returns false if no client has that ticket. */
  onCall: (ticket: number) => boolean = () => false;
  readonly #options: LinePostOptions;
  readonly #lines = new Map<GroupId, WaitingLines>();

  constructor(options: LinePostOptions) {
    this.#options = options;
    for (const type of Object.values(LineMessageType))
      options.bus.on(type, (from, message) => this.#deliver(from, decodeLineMessage(message)));
  }

  /** Makes the lines of a new replica, and returns the gate for its writes. */
  open(
    hosted: HostedGroup,
    { timeouts = DEFAULT_TIMEOUTS }: NodeOptions,
    onFailure: (error: Error) => void,
  ): WaiterGate {
    const { clock } = this.#options;
    const { group } = hosted;
    const lines = new WaitingLines({ clock, hosted, onFailure, send: (to, call) => this.send(to, call) });
    this.#lines.set(group, lines);
    const onStop = (): void => {
      if (this.#lines.get(group) === lines) this.#lines.delete(group);
    };
    return new WaiterGate({ clock, lines, hosted, holdMsMax: timeouts.answerMs / 2, onStop });
  }

  send(to: NodeId, message: LineMessage): void {
    const { id, bus } = this.#options;
    if (to === id) this.#deliver(id, message);
    else bus.send(to, encodeLineMessage(message));
  }

  #deliver(from: NodeId, message: LineMessage): void {
    if (message.type !== 'call') this.#lines.get(message.group)?.onMessage(from, message);
    else if (!this.onCall(message.ticket)) this.send(from, { ...message, type: 'leave' });
  }
}
