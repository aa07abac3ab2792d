/** Applies a fault to a world. A fault that does not fit, such as a crash of a stopped process, does nothing. */
import { readUint32 } from '../../../../src/lsm/bytes.ts';
import { FOOTER_BYTES } from '../../../../src/lsm/table_format.ts';
import { type Aim, type FileKind, fileKindOf, type InjuryKind, type SimDisk } from '../../../env/disk.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';
import { type DiskFaultAction, isDiskFault } from './disk_faults.ts';
import { type FaultAction, hostOf } from './faults.ts';
import { slowGroup } from './slow_group.ts';

type Damage = DiskFaultAction & { kind: 'damage' };

/** Shorter than any record with its checksum. */
const ROT_STRIDE_BYTES = 5;

export function applyFault(world: WorldState, fault: FaultAction): void {
  switch (fault.kind) {
    case 'cut':
      for (const [from, to] of fault.routes) world.network.block(hostOf(from), hostOf(to));
      return;
    case 'join':
      for (const [from, to] of fault.routes) world.network.unblock(hostOf(from), hostOf(to));
      return;
    case 'reset':
      world.network.resetConnections(hostOf(fault.node), hostOf(fault.peer));
      return;
    case 'slow-network':
      world.network.setFaults({ longTailPermille: fault.longTailPermille });
      return;
    case 'slow-link':
      for (const [from, to] of fault.routes) world.network.delay(hostOf(from), hostOf(to), 1000 * fault.ms);
      return;
    case 'slow-group':
      slowGroup(world, fault.group, fault.ms);
      return;
    default:
      if (isDiskFault(fault)) applyDiskFault(world, world.machine(fault.node), fault);
      else applyToMachine(world, world.machine(fault.node), fault);
  }
}

function applyToMachine(
  world: WorldState,
  machine: Machine,
  fault: Exclude<
    FaultAction,
    DiskFaultAction | { kind: 'cut' | 'join' | 'reset' | 'slow-network' | 'slow-link' | 'slow-group' }
  >,
): void {
  const { process, clock, disk } = machine;
  switch (fault.kind) {
    case 'crash':
      if (process.alive) world.lifecycle.crash(machine);
      return;
    case 'kill':
      if (process.alive) world.lifecycle.kill(machine);
      return;
    case 'crash-inside':
      disk.crashInsideAfter(fault.operation);
      return;
    case 'boot':
      if (!process.alive) world.lifecycle.boot(machine);
      return;
    case 'stop':
      world.lifecycle.stopInOrder(machine);
      return;
    case 'pause':
      process.pause();
      return;
    case 'resume':
      process.resume();
      return;
    case 'slow-cpu':
      process.setTaskUs(fault.taskUs);
      return;
    case 'drift':
      clock.setDriftPpm(fault.ppm);
      return;
    case 'wall-jump':
      clock.jumpWallMs(fault.ms);
      return;
    case 'freeze':
      clock.freeze();
      return;
    case 'thaw':
      clock.thaw();
      return;
    case 'slow-disk':
      disk.setSlowness(fault.factor);
      return;
    case 'disk-hangs':
      disk.setSickness({ of: fault.of, delayUs: Number.POSITIVE_INFINITY });
      return;
    case 'disk-crawls':
      disk.setSickness({ of: fault.of, delayUs: 1000 * fault.syncMs });
      return;
    case 'disk-recovers':
      disk.setSickness(null);
      return;
    case 'command':
      if (fault.text === 'MEMBER LIST') world.members.list(fault.node);
      else world.operate(fault.node, fault.text);
      return;
    case 'member':
      world.members.ask(fault);
  }
}

function applyDiskFault(world: WorldState, machine: Machine, fault: DiskFaultAction): void {
  const { disk, id } = machine;
  if (fault.kind === 'damage' && fault.how === 'spreading-rot') world.atlas.expose(id);
  if (!world.atlas.aimAt(id, injuryOf(fault))) return;
  switch (fault.kind) {
    case 'disk-error': {
      const aim = aimOf(fault);
      if (fault.operation === 'read') disk.failRead(aim);
      else if (fault.operation === 'write') disk.failWrite(aim);
      else disk.failSync({ ...aim, seen: fault.seen });
      return;
    }
    case 'stray-write': {
      const { goes, seen } = fault;
      if (goes === 'nowhere') disk.loseWrite({ ...aimOf(fault), seen });
      else disk.misdirectWrite({ ...aimOf(fault), onto: goes });
      return;
    }
    case 'disk-full':
      disk.fill(fault.leftBytes);
      // A node that reads the free space refuses writes before any operation fails.
      world.atlas.book(id, { kind: 'full', path: '', start: 0, end: 0 });
      return;
    case 'disk-short':
      disk.lack(fault.of);
      return;
    case 'disk-free':
      disk.restoreSpace();
      return;
    case 'damage':
      damage(disk, fault);
      return;
    case 'disk-lost':
      if (machine.process.alive) world.lifecycle.crash(machine);
      disk.wipe();
      world.atlas.onEnded(id);
  }
}

function aimOf({ after, file }: { readonly after: number; readonly file: FileKind | 'any' }): Aim {
  return file === 'any' ? { after } : { after, kind: file };
}

function damage(disk: SimDisk, { how, file, which, where }: Damage): void {
  const paths = disk.files().filter((path) => fileKindOf(path) === file);
  const picked = paths.slice(Math.floor((which * paths.length) / 1000));
  if (how !== 'spreading-rot') {
    if (picked.length > 0) damageFile(disk, picked[0], how, where);
  } else if (file === 'table') {
    for (const path of picked) rotRecords(disk, path, where);
    disk.damageOnceSynced({ kind: file }, (path) => rotRecords(disk, path, where));
  }
}

/** Spares the table's index and footer, so that only a reader of its records meets the damage. */
function rotRecords(disk: SimDisk, path: string, where: number): void {
  if (!disk.files().includes(path) || disk.sizeOf(path) < FOOTER_BYTES) return;
  const bytes = disk.readRaw(path);
  // The footer begins with the offset at which the records end. An unfinished table has none.
  const end = Math.min(bytes.length, readUint32(bytes, bytes.length - FOOTER_BYTES));
  if (end > 0) disk.flipBytes(path, Math.floor((where * end) / 1000), end, ROT_STRIDE_BYTES);
}

/** @param where The offset, in thousandths of the file. */
export function damageFile(
  disk: SimDisk,
  path: string,
  how: Exclude<Damage['how'], 'spreading-rot'>,
  where: number,
): void {
  if (how === 'lost-name') {
    disk.loseName(path);
    return;
  }
  const size = disk.sizeOf(path);
  if (size === 0) return;
  const offset = Math.floor((where * size) / 1000);
  if (how === 'rot') disk.flipByte(path, offset);
  else if (how === 'lost-write') disk.loseSector(path, offset);
  else if (how === 'bad-sector') disk.breakSector(path, offset);
  else disk.misdirectSector(path, Math.floor(((999 - where) * size) / 1000), offset);
}

function injuryOf(fault: DiskFaultAction): InjuryKind {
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
