/**
 * The old primary comes back after a switch, and perhaps only one side can dial the other. It must serve no read or write: from the start
 * of a node that knows the standby, and otherwise some seconds after the link is back. That holds also after a power cut without the link.
 */

import { sometimes } from '../../../../../src/base/rare.ts';
import type { Shards } from '../../../../../src/server/cluster/shards.ts';
import { storedStandbys } from '../../../../../src/server/features/backup/follower_status.ts';
import { describe } from '../../../model/reply.ts';
import type { LineClient } from '../../clients/line_client.ts';
import { repeat } from '../../profiles/profile.ts';
import type { WorldState } from '../../state.ts';
import { advanceUntil, send } from '../wire.ts';
import { isDone } from './accounts.ts';
import type { RegionLink } from './region_link.ts';
import { statusOf } from './standby_probe.ts';

/** The manual's 3 s, on a slow clock. */
const FENCE_MS = 3750;
const WATCH_MS = 1000;
const PROBE_MS = 50;
const PATIENCE_MS = 30_000;

/** @param standbys How many nodes have enrolled. 0 if the cluster has retired, and so needs to know none. */
export function checkOldPrimary(world: WorldState, link: RegionLink, standbys: number): void {
  const { hooks } = world.lifecycle;
  const machines = world.inService();
  const isDown = machines.every(({ process }) => !process.alive);
  let graceMs = isDown || standbys === 0 ? 0 : FENCE_MS;
  // The tables of a node that crashed just after an enrolment may lack it.
  hooks.onOpen = (_machine, node) => {
    if (node.internals.shards.standbys.length < standbys) graceMs = FENCE_MS;
  };
  const dialler = world.random.fork('return').pick(['first', 'second', 'either'] as const);
  link.restore(dialler);
  expectNoService(world, 'after its return', () => graceMs);
  hooks.onOpen = () => {};
  if (graceMs === 0 && standbys > 0) sometimes('a lost primary serves nothing from its start on');
  // A cluster that nobody dials may be a copy, and only stores that it is fenced.
  const hasNews = (shards: Shards): boolean =>
    shards.first.stateMachine.state.retirement?.isServing === true ||
    (dialler === 'first' && storedStandbys(shards)?.some(({ id }) => id !== undefined) === true);
  const hasRetired = (): boolean => machines.every(({ node }) => node && hasNews(node.internals.shards));
  if (!advanceUntil(world, PATIENCE_MS, hasRetired)) world.fail('fence', 'the old primary does not retire');
  for (const { host, node } of machines) {
    const status = statusOf(world, host, node);
    const isNamed = node?.internals.shards.retirement?.isServing === true;
    if (!status.startsWith(isNamed ? 'refuses, not ready, slave, connect' : 'refuses, not ready'))
      world.fail('fence', `the retired ${host} ${status}`);
  }
  link.cut();
  for (const machine of world.machines) if (machine.process.alive) world.lifecycle.crash(machine);
  expectNoService(world, 'after a blackout', () => 0);
  link.restore();
}

/** Starts the nodes that are down, and sends each of them reads and writes. */
function expectNoService(world: WorldState, when: string, graceMs: () => number): void {
  const [network, fromUs] = [world.attachOutside('old client'), world.scheduler.nowUs];
  const elapsedMs = (): number => (world.scheduler.nowUs - fromUs) / 1000;
  const lines: LineClient[] = [];
  const stop = repeat(world, PROBE_MS, () => {
    for (const machine of world.inService()) {
      if (!machine.process.alive) world.lifecycle.boot(machine);
      const [atMs, key] = [elapsedMs(), `fenced${lines.length}`];
      const command = lines.length % 4 === 3 ? ['GET', key] : ['SET', key, 'x'];
      if (atMs < graceMs()) continue;
      lines.push(
        send(network, machine.host, [command], ([reply]) => {
          if (isDone(reply) && atMs >= graceMs())
            world.fail(
              'fence',
              `${atMs} ms ${when}, ${machine.host} answers ${command[0]} with ${describe(reply)}`,
            );
        }),
      );
    }
  });
  advanceUntil(world, PATIENCE_MS, () => elapsedMs() >= graceMs() + WATCH_MS);
  stop();
  // A node may hold the requests while it asks its standbys.
  advanceUntil(world, FENCE_MS + WATCH_MS, () => lines.every(({ isClosed }) => isClosed));
  for (const line of lines) line.leave();
}
