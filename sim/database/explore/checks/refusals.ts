/** Checks what the manual promises about a node's errors, beyond what the oracle says of their effect. */

import type { Node } from '../../../../src/server/node/node.ts';
import { ErrorReply, type Reply } from '../../model/reply.ts';
import { commandsIn, hasTrait, isWords } from '../../model/request.ts';
import type { Words } from '../../model/syntax.ts';
import { parse } from '../../model/table.ts';
import type { Outcome } from '../../world/audit/outcome.ts';
import type { Call } from '../../world/oracle/call.ts';
import type { Line } from '../run/line.ts';
import { hasSetting } from '../run/settings.ts';
import type { RunState } from '../run/state.ts';

const NO_LEADER = /^(UNAVAILABLE no leader|UNKNOWN )/;

/** `SORT` without `STORE`, `BITFIELD` without a change and a bare `GETEX` have the verb of a write, and only read. */
function canWrite(words: Words): boolean {
  const isBareGetEx = words[0] === 'GETEX' && words.length === 2;
  return parse(words).row.access === 'write' && !hasTrait(words, 'not-in-session') && !isBareGetEx;
}

export class Refusals {
  readonly #state: RunState;
  /** When each leader of the first group was last seen running, and its term then. */
  readonly #led = new WeakMap<Node, { readonly atUs: number; readonly term: number }>();
  /** The last write of each connection that the cluster has failed, until it answers a call again. */
  readonly #failedWrites = new WeakMap<Line, Call>();

  constructor(state: RunState) {
    this.#state = state;
  }

  /** Call it every few milliseconds. */
  look(): void {
    const { world, nowUs } = this.#state;
    for (const { node } of world.machines)
      if (node?.isStopped === false && node.replica.isLeader)
        this.#led.set(node, { atUs: nowUs, term: node.replica.raft.term });
  }

  onReply(line: Line, call: Call, reply: Reply, outcome: Outcome): void {
    if (line.entrance.way !== 'node') return;
    if (reply instanceof ErrorReply && reply.text.includes('the node is stopping'))
      this.#checkHandover(line.entrance.node, call);
    const { action } = call.request;
    const [words] = commandsIn(action);
    if (!isWords(action) || words[0] !== 'PUBLISH') {
      const isWrite = isWords(action) && canWrite(words) && !call.isOnce;
      if (outcome === 'answered') this.#failedWrites.delete(line);
      else if (isWrite && reply instanceof ErrorReply && NO_LEADER.test(reply.text))
        this.#failedWrites.set(line, call);
    } else if (!(reply instanceof ErrorReply)) this.#checkMessage(line, call);
  }

  /** A leader that stops lets requests wait for its successor, for one election timeout. */
  #checkHandover(id: number, call: Call): void {
    const { world, nowUs, hasSteadyClocks } = this.#state;
    const { node } = world.machine(id);
    const led = node && this.#led.get(node);
    if (!led || !hasSteadyClocks || nowUs > led.atUs + 1000 * world.options.timing.electionTimeoutMs) return;
    const { isTransferring, term } = node.replica.raft;
    if (isTransferring && term === led.term && this.#state.pastFaults.has('stop'))
      world.fail('handover', `node ${id} still hands over, but has refused ${call}`);
  }

  /** A message must not announce a write of its pipeline that has failed. */
  #checkMessage(line: Line, call: Call): void {
    const { world, setup } = this.#state;
    const write = this.#failedWrites.get(line);
    // A node takes a pipeline that arrives in pieces for several.
    const isOnePiece = !hasSetting(setup, 'fragments') && !hasSetting(setup, 'narrow-window');
    if (write !== undefined && call.after.includes(write) && isOnePiece)
      world.fail('messages', `${call} was published after the failure of ${write}`);
  }
}
