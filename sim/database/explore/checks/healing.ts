/**
 * All that can heal does. Damage that a request has met is reported and repaired, the balancer comes to an end, and deletions give
 * a full disk its space back. `majority.ts` waits for snapshots, repairs and splits, and `reports.ts` for the end of each report.
 */

import { CorruptionError } from '../../../../src/base/errors.ts';
import { RESUME_FACTOR } from '../../../../src/lsm/free_space.ts';
import { spareBytesOf } from '../../../../src/server/cluster/disk/disk_plan.ts';
import { SPARE_FILE } from '../../../../src/server/cluster/disk/spare_file.ts';
import { shardStatus } from '../../../../src/server/cluster/placement/shard_status.ts';
import type { Node } from '../../../../src/server/node/node.ts';
import { describe, ErrorReply, type Reply, textOf } from '../../model/reply.ts';
import type { Words } from '../../model/syntax.ts';
import type { Machine } from '../../world/machine.ts';
import type { World } from '../../world/world.ts';
import type { Harness } from '../run/harness.ts';
import { hasSetting } from '../run/settings.ts';
import { SCRATCH } from '../talks/talk.ts';

const CORRUPTION = /corruption in (\/[\w/-]*table-\d+) /;
/** A node measures its disk every two seconds at least, and the others hear of that within one. */
const MEASURED_MS = 3000;
/** The manual says that a node resumes within seconds. */
const RESUME_MS = 20_000;
const RETRY_MS = 200;
/** Free space may come and go while a write is on its way. */
const ADMITTED_WRITES_MAX = 2;

/**
 * A node that has told anybody of a damaged table must have set it aside, which shows in `damaged_tables` and starts the repair.
 * The first packet that names a table comes from the node that has read it.
 */
export function watchMetDamage(world: World): void {
  const { network, atlas } = world;
  const { onPacket } = network;
  const named = new Set<string>();
  network.onPacket = (link, channel) => {
    const path = atlas.isAnyInjured ? CORRUPTION.exec(textOf(channel.dueBytes))?.[1] : undefined;
    if (path !== undefined && !named.has(path)) {
      named.add(path);
      const sender = world.machines.find(({ host }) => channel.route.startsWith(`${host}>`));
      const isOwn = sender && atlas.injuries(sender.id).some((injury) => injury.path === path);
      // A restarted node has forgotten the damage.
      if (isOwn && link.client.peer?.isClosed === false && !link.client.isClosed && ignores(sender, path))
        world.fail('healing', `node ${sender.id} has met the damage of ${path}, and does not repair it`);
    }
    onPacket?.(link, channel);
  };
}

/** Only a store that still uses the table takes note of it, so this changes no run that passes. */
function ignores({ node, process }: Machine, path: string): boolean {
  let isNews = false;
  if (node?.isStopped !== false || process.paused) return false;
  process.run(() => {
    isNews = [...node.groups.values()].some(
      ({ store }) =>
        !store.quarantined.some((table) => table.path === path) &&
        store.noteDamage(new CorruptionError(path, 0, 'a request has met it')),
    );
  });
  return isNews;
}

/** What the balancer has yet to do, or null. It may wait for a member that is gone. */
export function unsettledPlacement(world: World): string | null {
  const shards = world.machines[(world.leader() ?? 0) - 1]?.node?.internals.shards;
  if (!shards?.map.isSplit || world.inService().length < world.members.committed.members.length) return null;
  const status = shardStatus(shards);
  return status.settled === 'yes' ? null : `the balancer has not finished: ${JSON.stringify(status)}`;
}

/**
 * Checks the promises of `docs/storage.md`, "No space". Call it while all members run and reach each other, and full disks are
 * the only fault. Returns whether the cluster was due to take a write.
 */
export function checkFullDisks(harness: Harness): boolean {
  const { world, setup } = harness.state;
  const members = world.inService();
  const { faults } = harness.state;
  const expect = expectingOk(harness);
  const hasRoom = members.every(hasRoomToDelete);
  harness.state.settle(RESUME_MS, () => {
    const keeper = harness.state.faults === faults ? members.find(keepsSpare) : undefined;
    return keeper
      ? { check: 'healing', message: `node ${keeper.id} keeps its spare file on a full disk` }
      : null;
  });
  const roomy = members.filter(({ disk }) => !disk.condition.isLimited);
  // A shard may have only three of the nodes.
  const isSpared = setup.splits === undefined || members.length - roomy.length <= 1;
  if (isSpared && world.members.isMajority((id) => roomy.includes(world.machine(id)))) {
    for (const machine of roomy) expect(machine, ['SET', 'room', 'v'], 'a majority has space');
    return true;
  }
  if (setup.splits !== undefined) return false;
  checkReserves(harness, members);
  // Only these settings keep the proportions of a real disk.
  if (!hasSetting(setup, 'small-disk') || !hasRoom) return false;
  expect(members[0], ['FLUSHDB'], 'the disks have room for deletions');
  if (members.every(fitsAfterReclaiming))
    expect(members[0], ['SET', 'room', 'v'], 'the deletions have made space');
  return true;
}

/** Disks that fill together keep their reserves. */
function checkReserves(harness: Harness, members: readonly Machine[]): void {
  const { world } = harness.state;
  const isShort = ({ disk, node }: Machine): boolean => disk.space().freeBytes < reserveOf(node);
  const isDue = (): boolean => !world.members.isMajority((id) => !isShort(world.machine(id)));
  for (let waitedMs = 0, admitted = 0; isDue() && !world.failed; waitedMs += RETRY_MS) {
    if (ask(harness, members[0], ['SET', 'room', 'v']) !== 'OK') return;
    if (waitedMs >= MEASURED_MS && ++admitted > ADMITTED_WRITES_MAX)
      world.fail(
        'healing',
        `for ${waitedMs} ms no majority has had more than its reserve, and writes still pass`,
      );
    world.advance(RETRY_MS);
  }
}

function reserveOf(node: Node | null): number {
  return node?.diskMonitor.reserve.reserveBytes ?? 0;
}

function spareOf({ disk }: Machine): number {
  const path = disk.files().find((one) => one.endsWith(SPARE_FILE));
  return path === undefined ? 0 : disk.sizeOf(path);
}

/** The node has its spare file, or as much free space. */
function hasRoomToDelete(machine: Machine): boolean {
  return machine.disk.space().freeBytes + spareOf(machine) >= spareBytesOf(reserveOf(machine.node));
}

function keepsSpare(machine: Machine): boolean {
  return spareOf(machine) > 0 && machine.disk.space().freeBytes < spareBytesOf(reserveOf(machine.node));
}

/** The disk can hold the live records twice, a log as large as the reserve, the spare file, and more than the reserve. */
function fitsAfterReclaiming({ disk, node }: Machine): boolean {
  let neededBytes = (1 + RESUME_FACTOR) * reserveOf(node) + spareBytesOf(reserveOf(node));
  const records = node?.store.iterator();
  while (records?.next()) neededBytes += 2 * (records.key().length + records.value().length);
  records?.close();
  return disk.files().reduce((sum, path) => sum + disk.sizeOf(path), disk.space().freeBytes) >= neededBytes;
}

/** The result repeats a command until it succeeds. A mishap that was armed earlier may yet strike, and ends all promises. */
function expectingOk(harness: Harness): (machine: Machine, words: Words, because: string) => void {
  const { state } = harness;
  const { world, faults } = state;
  return (machine, words, because) => {
    const endUs = state.nowUs + 1000 * RESUME_MS;
    for (; !world.failed && state.faults === faults; world.advance(RETRY_MS)) {
      const isLate = state.nowUs > endUs;
      const reply = ask(harness, machine, words);
      if (reply === 'OK') return;
      if (isLate && state.faults === faults)
        world.fail('healing', `${because}, but node ${machine.id} answers ${describe(reply)} to ${words[0]}`);
    }
  };
}

/** In a database that the model does not use. */
function ask(harness: Harness, { id }: Machine, words: Words): Reply {
  const replies = harness.lineOf(`roomy@${id}`).ask([['SELECT', `${SCRATCH}`], words]);
  return replies?.find((reply) => reply instanceof ErrorReply) ?? replies?.[1] ?? null;
}
