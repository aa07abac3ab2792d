/** Applies a fault to a world. A disk fault that the atlas forbids does nothing. */
import type { InjuryKind } from '../../../env/disk.ts';
import { type DiskFault, isDiskFault } from '../../../faults/disk_fault.ts';
import { inject, type Stage } from '../../../faults/inject.ts';
import type { WorldState } from '../state.ts';
import { type FaultAction, hostOf } from './faults.ts';
import { slowGroup } from './slow_group.ts';

export function applyFault(world: WorldState, fault: FaultAction): void {
  if (fault.kind === 'slow-group') slowGroup(world, fault.group, fault.ms);
  else if (fault.kind === 'member') world.members.ask(fault);
  else if (fault.kind === 'command' && fault.text === 'MEMBER LIST') world.members.list(fault.node);
  else if (fault.kind === 'command') world.operate(fault.node, fault.text);
  else if (isDiskFault(fault)) applyDiskFault(world, fault);
  else inject(stageOf(world), fault);
}

function applyDiskFault(world: WorldState, fault: DiskFault): void {
  const [{ atlas }, { node }] = [world, fault];
  if (fault.kind === 'damage' && fault.how === 'spreading-rot') atlas.expose(node);
  if (!atlas.aimAt(node, injuryOf(fault))) return;
  inject(stageOf(world), fault);
  // A node that reads the free space refuses writes before any operation fails.
  if (fault.kind === 'disk-full') atlas.book(node, { kind: 'full', path: '', start: 0, end: 0 });
  if (fault.kind === 'disk-lost') atlas.onEnded(node);
}

function stageOf(world: WorldState): Stage<number> {
  const { network, lifecycle } = world;
  return {
    network,
    nameOf: hostOf,
    partsOf: (node) => world.machine(node),
    crash: (node, shapes) => lifecycle.crash(world.machine(node), shapes),
    kill: (node) => lifecycle.kill(world.machine(node)),
    boot: (node) => lifecycle.boot(world.machine(node)),
    stop: (node) => lifecycle.stopInOrder(world.machine(node)),
  };
}

function injuryOf(fault: DiskFault): InjuryKind {
  switch (fault.kind) {
    case 'disk-error':
      return fault.operation === 'sync' ? 'failed-sync' : `failed-${fault.operation}`;
    case 'stray-write':
      return 'lost-write';
    case 'disk-full':
    case 'disk-short':
    case 'disk-free':
      return 'full';
    case 'damage':
      return fault.how === 'spreading-rot' ? 'rot' : fault.how;
    case 'disk-lost':
      return 'wiped';
  }
}
