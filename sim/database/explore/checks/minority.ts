/**
 * What a node must do once it has been without a majority for a while. In each group it stops leading. It stops trusting its copy
 * of the users. And it asks for votes in the end, even if its disk is slow, since it may be the only one that can win.
 */

import { isVoter } from '../../../../src/raft/configuration.ts';
import { isQuorum } from '../../../../src/raft/quorum.ts';
import type { HostedGroup } from '../../../../src/server/cluster/groups/hosted_group.ts';
import { USERS } from '../../../../src/server/features/users/index.ts';
import { FIRST_GROUP } from '../../../../src/server/options/node_options.ts';
import { hostOf } from '../../world/faults/faults.ts';
import type { Machine } from '../../world/machine.ts';
import type { RunState } from '../run/state.ts';

/** In election timeouts. A leader looks for a majority once in each, and a sleeping one must wake first. */
const STEP_DOWN_TIMEOUTS = 5;
const CAMPAIGN_TIMEOUTS = 15;
/** The five seconds of `docs/security.md`, and the delay of a last confirmation. */
const TRUSTED_MS = 5500;
/** These hold up a node's timers, or make it wait for the disks of others. */
const DELAYING_FAULTS =
  /pause|freeze|drift|slow-cpu|slow-group|slow-link|late|silence|disk-(?!crawls)|damage|stray/;

export class Minorities {
  readonly #state: RunState;
  readonly #sinceUs = new WeakMap<HostedGroup, number>();
  readonly #hasCampaigned = new WeakSet<HostedGroup>();

  constructor(state: RunState) {
    this.#state = state;
  }

  /** Call it every few milliseconds. */
  look(): void {
    const { world, nowUs, pastFaults, isDisturbed } = this.#state;
    if (!isDisturbed || [...pastFaults].some((kind) => DELAYING_FAULTS.test(kind))) return;
    for (const machine of world.inService())
      for (const hosted of machine.node?.isStopped === false ? machine.node.groups.values() : []) {
        const { configuration } = hosted.replica.raft;
        if (
          !isVoter(configuration, machine.id) ||
          isQuorum(configuration, (id) => this.#hears(machine, id))
        ) {
          this.#sinceUs.delete(hosted);
          this.#hasCampaigned.delete(hosted);
          continue;
        }
        const sinceUs = this.#sinceUs.get(hosted) ?? nowUs;
        this.#sinceUs.set(hosted, sinceUs);
        const problem = this.#problemOf(machine, hosted, (nowUs - sinceUs) / 1000);
        if (problem !== null)
          world.fail(
            'minority',
            `node ${machine.id} has heard no majority of group ${hosted.group} for ${(nowUs - sinceUs) / 1000} ms, and ${problem}`,
          );
      }
  }

  #problemOf(machine: Machine, hosted: HostedGroup, aloneMs: number): string | null {
    const { world, pastFaults } = this.#state;
    const { role, leader } = hosted.replica.raft;
    const timeouts = aloneMs / world.options.timing.electionTimeoutMs;
    if (role === 'leader') {
      const waitsForDisks = pastFaults.has('disk-crawls');
      return timeouts > STEP_DOWN_TIMEOUTS && !waitsForDisks ? 'still leads' : null;
    }
    // A follower needs only its leader.
    if (leader !== null && this.#hears(machine, leader)) this.#sinceUs.delete(hosted);
    if (role !== 'follower') this.#hasCampaigned.add(hosted);
    if (hosted.group !== FIRST_GROUP || machine.node === null) return null;
    const { diskMonitor, internals } = machine.node;
    if (diskMonitor.status.state === 'hung') this.#hasCampaigned.add(hosted);
    if (timeouts > CAMPAIGN_TIMEOUTS && !this.#hasCampaigned.has(hosted)) return 'has not asked for votes';
    const isTrusting = aloneMs > TRUSTED_MS && internals.features.stateOf(USERS).users.isTrusted('request');
    return isTrusting ? 'trusts its copy of the users' : null;
  }

  #hears({ id, host }: Machine, peer: number): boolean {
    const { world } = this.#state;
    return (
      peer === id ||
      (world.machine(peer).process.alive && world.network.isBlocked(hostOf(peer), host) === 'free')
    );
  }
}
