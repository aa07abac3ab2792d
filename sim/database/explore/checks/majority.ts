/**
 * While faults last, the nodes that still run and reach each other must do without the others, if they are a majority of every
 * group. Without a request they elect, learn each shard's leader, catch up, repair, split, change members and resolve transactions.
 * Then each of them serves, and a complete cluster stops reporting problems. A move or an upgrade may wait for a node that is away.
 */

import { isJoint, memberOf } from '../../../../src/raft/configuration.ts';
import { FIRST_GROUP } from '../../../../src/server/options/node_options.ts';
import { describe, matches } from '../../model/reply.ts';
import { hostOf } from '../../world/faults/faults.ts';
import type { Machine } from '../../world/machine.ts';
import { blocks } from '../../world/oracle/call.ts';
import { slotOfKey } from '../../world/oracle/timeline.ts';
import type { World } from '../../world/world.ts';
import type { Harness } from '../run/harness.ts';
import { settingsOf } from '../run/settings.ts';
import type { RunState } from '../run/state.ts';
import { MISHAPS } from '../short_scenario.ts';
import { checkFullDisks } from './healing.ts';
import { hasSoundDisk, isReached, reportsOf } from './reports.ts';

/** Longer than a stalled fetch, an abandoned transaction and several elections. */
const PATIENCE_MS = 20_000;
const RETRY_MS = 200;
const REPLICAS_MIN = 3;
/** The world's state shows which nodes these faults have left. After any other, nothing is checked. */
const PLAIN_FAULTS =
  /^(crash|kill|stop|boot|cut|join|reset|slow|slow-group|damage|member|setup|wall-jump|client link)$/;
/** The world's state shows whether these have ended. */
const VISIBLE_FAULTS = /^(pause|resume|disk-(hangs|crawls|recovers|full|free))$/;
/** A shard of a few slots may have none of these. */
const KEYS = Array.from({ length: 64 }, (_none, at) => `served${at}`);
/** A run has this mark if a node was due to serve, and did. */
export const SERVED_MARK = 'a majority serves while faults last';

export function checkMajorityServes(harness: Harness): void {
  const { state } = harness;
  const { world } = state;
  // A node may yet stop, or leave the group.
  const isPromised = (): boolean => isMajorityLeft(state);
  const staleReport = (): string | null => (isComplete(world) ? harness.once(reportsOf).stale() : null);
  const isAnyFull = world.machines.some(({ disk }) => disk.condition.isLimited);
  if (isAnyFull && hasOnlyFullDisks(state) && checkFullDisks(harness)) world.marks.add(SERVED_MARK);
  state.settle(PATIENCE_MS, () => {
    const isWhole = isPromised() && hubs(world).length === connected(world).length;
    const message = isWhole ? (unfinishedRecovery(world) ?? staleReport()) : null;
    // A pop that waits on several shards begins one transaction after another.
    if (message === null || (message.includes('transaction') && harness.waitingCalls.some(blocks)))
      return null;
    return { check: 'majority', message: `${message}; ${world.members.describe()}` };
  });
  for (const machine of hubs(world)) {
    const endUs = state.nowUs + 1000 * PATIENCE_MS;
    while (!world.failed && isPromised() && hubs(world).includes(machine)) {
      const keys = keyOfEachShard(machine);
      const replies = harness.lineOf(`served@${machine.id}`).ask(
        keys.flatMap((key) => [
          ['SET', key, 'v'],
          ['GET', key],
        ]),
      );
      if (
        matches(
          keys.flatMap(() => ['OK', 'v']),
          replies,
        )
      ) {
        world.marks.add(SERVED_MARK);
        break;
      }
      if (state.nowUs > endUs)
        world.fail(
          'majority',
          `node ${machine.id} reaches a majority, but answers ${describe(replies)}; ${world.members.describe()}`,
        );
      world.advance(RETRY_MS);
    }
  }
}

/** What the connected nodes have yet to do, or null. Looking does not change the run. */
export function unfinishedRecovery(world: World): string | null {
  const machines = connected(world);
  const starting = machines.find(({ node }) => node?.isStopped !== false);
  if (starting !== undefined) return `node ${starting.id} is starting or stopping`;
  const replicas = machines.flatMap(({ id, node }) =>
    [...(node?.groups ?? [])].map(([group, hosted]) => ({ id, group, hosted })),
  );
  for (const { id, group, hosted } of replicas) {
    const name = `group ${group} on node ${id}`;
    const leader = replicas.find((other) => other.group === group && other.hosted.replica.isLeader)?.hosted;
    if (leader === undefined) return `${name} has no leader`;
    const { configuration } = leader.replica.raft;
    if (memberOf(configuration, id) === undefined) continue;
    if (isJoint(configuration)) return `${name} has a joint configuration`;
    if (group === FIRST_GROUP && configuration.learners.includes(id)) return `${name} is not promoted`;
    if (hosted.replica.appliedIndex !== leader.log.lastIndex) return `${name} lags`;
    if (hosted.store.quarantined.length > 0) return `${name} has a damaged table`;
    const { shard } = hosted.stateMachine;
    if (shard?.intents.size || shard?.decisions.size) return `${name} has an open transaction`;
  }
  for (const { id, node } of machines)
    for (const shard of node?.internals.shards.map.all ?? []) {
      const leaders = replicas.filter(
        ({ group, hosted }) => group === shard.group && hosted.replica.isLeader,
      );
      if (leaders.length === 1 && shard.leader !== leaders[0].id)
        return `node ${id} does not know that node ${leaders[0].id} leads shard ${shard.first}`;
    }
  const splitting = machines.find(({ node }) => node?.internals.shards.settings.current.splits.length);
  return splitting === undefined ? null : `node ${splitting.id} has a pending split`;
}

/** All members run and reach each other. */
function isComplete(world: World): boolean {
  const members = world.members.committed.members.map(({ id }) => world.machine(id));
  return members.every((one) => members.every((other) => isReached(world, one, other)));
}

function hasOnlyFullDisks(state: RunState): boolean {
  const { world } = state;
  const isOnlyFull = ({ id, disk: { condition } }: Machine): boolean =>
    condition.sickness === null && condition.shortage === null && !world.atlas.isDamaged(id);
  const isOver = (kind: string): boolean => VISIBLE_FAULTS.test(kind) || MISHAPS.some((one) => one === kind);
  return (
    isPlain(state, isOver) && isComplete(world) && world.members.isSettled && world.machines.every(isOnlyFull)
  );
}

function isPlain(
  { setup, openFaults, hasSteadyClocks }: RunState,
  isOver: (kind: string) => boolean,
): boolean {
  if (!hasSteadyClocks || settingsOf(setup).some(({ disturbs }) => disturbs)) return false;
  return [...openFaults].every((kind) => PLAIN_FAULTS.test(kind) || isOver(kind));
}

function isMajorityLeft(state: RunState): boolean {
  const { world, setup } = state;
  const { atlas, members } = world;
  const machines = connected(world);
  const isOver = (kind: string): boolean =>
    VISIBLE_FAULTS.test(kind) &&
    world.machines.every((one) => !one.process.paused && hasSoundDisk(world, one));
  if (!isPlain(state, isOver)) return false;
  if (machines.some(({ id }) => atlas.isDamaged(id) && !atlas.isRepairable(id))) return false;
  // The only other copy of a damaged entry may lie on a node that is away.
  const sound = machines.flatMap(({ id }) => (atlas.hasRottenLog(id) ? [] : id));
  const away = members.committed.members.length - sound.length;
  // Two nodes without a link count as one that is away. Beside another fault, a group's quorum may need that very link.
  const unlinked = machines.length - hubs(world).length;
  if (unlinked > 0) return unlinked === 2 && away === 0 && members.committed.voters.length >= REPLICAS_MIN;
  // A shard may have only three of the nodes.
  return (setup.splits === undefined || away <= 1) && members.isMajority((id) => sound.includes(id));
}

function keyOfEachShard({ node }: Machine): string[] {
  const map = node?.internals.shards.map;
  return [...new Map(KEYS.map((key) => [map?.isSplit ? map.ofSlot(slotOfKey(key)) : null, key])).values()];
}

/** The running members, except one that is cut off from all others. */
function connected(world: World): Machine[] {
  const running = world.inService().filter(({ process }) => process.alive);
  const isAlone = (one: Machine): boolean =>
    running.length > 1 &&
    running.every((other) => other === one || (isBlocked(world, one, other) && isBlocked(world, other, one)));
  return running.filter((one) => !isAlone(one));
}

/** The connected nodes that reach all others both ways. */
function hubs(world: World): Machine[] {
  const machines = connected(world);
  return machines.filter((one) =>
    machines.every((other) => !isBlocked(world, one, other) && !isBlocked(world, other, one)),
  );
}

function isBlocked({ network }: World, from: Machine, to: Machine): boolean {
  return network.isBlocked(hostOf(from.id), hostOf(to.id)) === 'blocked';
}
