/**
 * A node that has lost an answer must find out what happened. So `unknown outcome` needs a cause that the world can see: the
 * node had no leader for long, its time was up, it stopped, or no replica could remember the write.
 */
import type { Node } from '../../../../src/server/node/node.ts';
import type { ErrorReply } from '../../model/reply.ts';
import type { Machine } from '../machine.ts';
import type { Call } from '../oracle/call.ts';
import type { WorldState } from '../state.ts';

/** The share of a timeout that counts as all of it. Clocks drift, and a node is looked at only now and then. */
const MARGIN = 0.5;

interface Watched {
  node: Node | null;
  leaderlessSinceUs: number | null;
  /** The sum of its replicas' terms. */
  terms: number;
  /** The last time at which the node could not have found out. */
  excusedAtUs: number;
}

export class UnknownOutcomes {
  readonly #world: WorldState;
  readonly #watched = new Map<Machine, Watched>();
  /** When a replica last started, or was busy with a raft snapshot. */
  #forgetfulAtUs = 0;
  /** When a replica last started, stopped or entered a new term. */
  #changedAtUs = 0;

  constructor(world: WorldState) {
    this.#world = world;
  }

  /** Call it every few milliseconds. */
  look(): void {
    const { machines, scheduler, options } = this.#world;
    const { nowUs } = scheduler;
    for (const machine of machines) {
      const { node } = machine;
      const watched = this.#watched.get(machine) ?? {
        node,
        leaderlessSinceUs: null,
        terms: 0,
        excusedAtUs: 0,
      };
      this.#watched.set(machine, watched);
      if (node !== watched.node) this.#forgetfulAtUs = nowUs;
      let terms = 0;
      for (const { replica } of node?.groups.values() ?? []) terms += replica.raft.term;
      if (terms !== watched.terms) this.#changedAtUs = nowUs;
      watched.terms = terms;
      if (node === null || node !== watched.node || node.isStopped || node.replica.isAlone)
        watched.excusedAtUs = nowUs;
      watched.node = node;
      if (node === null) continue;
      const shards = node.internals.shards.map.all;
      if (shards.length > 0 || node.replica.maintenance.snapshots.isBusy) this.#forgetfulAtUs = nowUs;
      const hasLeaders = node.replica.leader !== null && shards.every(({ leader }) => leader !== null);
      watched.leaderlessSinceUs = hasLeaders ? null : (watched.leaderlessSinceUs ?? nowUs);
      if (nowUs - (watched.leaderlessSinceUs ?? nowUs) > (1000 * MARGIN * options.tuning.noLeaderMs) / 2)
        watched.excusedAtUs = nowUs;
    }
  }

  /**
   * Only the replica that has proposed a write has its long answer, and only for the first attempt. Returns whether the error reports
   * the loss of one. The write must then have taken effect, and the loss needs a cause.
   */
  checkLostPieces(call: Call, { text }: ErrorReply): boolean {
    if (!text.includes('its long answer was lost')) return false;
    const { options, scheduler } = this.#world;
    this.look();
    const isLate = scheduler.nowUs - call.startUs > MARGIN * 1000 * options.tuning.answerMs;
    if (call.executed === null) this.#world.fail('wrong answer', `${call} had no effect, but got '${text}'`);
    if (call.relays <= 1 && this.#changedAtUs < call.startUs && !isLate)
      this.#world.fail('unknown outcome', `no failover or repeat explains '${text}' to ${call}`);
    return true;
  }

  check(call: Call, { text }: ErrorReply, machine: Machine): void {
    const { options, scheduler } = this.#world;
    if (!text.startsWith('UNKNOWN ')) return;
    // A message needs links to most voters. A leader is not enough.
    if (text.includes('not confirmed the message')) return;
    this.look();
    const answerUs = 1000 * options.tuning.answerMs;
    if (scheduler.nowUs - call.startUs > MARGIN * answerUs) return;
    if ((this.#watched.get(machine)?.excusedAtUs ?? 0) >= call.startUs) return;
    const mayForget =
      this.#forgetfulAtUs > call.startUs - 2 * answerUs ||
      options.tinySizes?.includes('recent-results-bytes');
    if (mayForget && text.includes('no replica remembers')) return;
    this.#world.fail(
      'unknown outcome',
      `node ${machine.id} could reach a majority, but answered '${text}' to ${call}`,
    );
  }
}
