/** Applies a fault to the hosts of a world or a lab. A fault that does not fit, such as a crash of a stopped process, does nothing. */
import { readUint32 } from '../../src/lsm/bytes.ts';
import { FOOTER_BYTES } from '../../src/lsm/table_format.ts';
import type { SimClock } from '../env/clock.ts';
import { type Aim, type CrashShapes, type FileKind, fileKindOf, type SimDisk } from '../env/disk.ts';
import type { SimNetwork } from '../env/network.ts';
import type { SimProcess } from '../env/process.ts';
import type { DiskFault } from './disk_fault.ts';
import type { Fault } from './fault.ts';

export interface HostParts {
  readonly process: SimProcess;
  readonly clock: SimClock;
  readonly disk: SimDisk | null;
  /** A lab's process has this disk instead. */
  readonly overlay?: Pick<SimDisk, 'fill' | 'restoreSpace' | 'failSync'> | null;
}

/** The hosts that faults strike. Only their owner knows how to start and end their programs. */
export interface Stage<Host> {
  readonly network: SimNetwork;
  /** Its name on the network. */
  nameOf(host: Host): string;
  partsOf(host: Host): HostParts;
  crash(host: Host, shapes: CrashShapes): void;
  kill(host: Host): void;
  boot(host: Host): void;
  stop(host: Host): void;
}

type Damage = DiskFault<unknown> & { kind: 'damage' };

/** Shorter than any record with its checksum. */
const ROT_STRIDE_BYTES = 5;

export function inject<Host>(stage: Stage<Host>, fault: Fault<Host>): void {
  const { network } = stage;
  const routes =
    'routes' in fault ? fault.routes.map(([from, to]) => [stage.nameOf(from), stage.nameOf(to)]) : [];
  switch (fault.kind) {
    case 'cut':
      // Each pair has both of its routes, and is reset once.
      for (const [from, to] of fault.resets ? routes.filter((_route, at) => at % 2 === 0) : [])
        network.resetConnections(from, to);
      for (const [from, to] of routes) network.block(from, to);
      return;
    case 'join':
      for (const [from, to] of routes) network.unblock(from, to);
      return;
    case 'reset':
      network.resetConnections(stage.nameOf(fault.node), stage.nameOf(fault.peer));
      return;
    case 'slow-network':
      network.setFaults({ longTailPermille: fault.longTailPermille });
      return;
    case 'slow-link':
      for (const [from, to] of routes) network.delay(from, to, 1000 * fault.ms);
      return;
    default:
      injectIntoHost(stage, fault);
  }
}

function injectIntoHost<Host>(
  stage: Stage<Host>,
  fault: Extract<Fault<Host>, { readonly node: Host }>,
): void {
  const { node } = fault;
  const { process, clock, disk, overlay } = stage.partsOf(node);
  switch (fault.kind) {
    case 'crash':
      if (process.alive) stage.crash(node, fault.shape ? { content: fault.shape, names: fault.shape } : {});
      return;
    case 'kill':
      if (process.alive) stage.kill(node);
      return;
    case 'crash-inside':
      disk?.crashInsideAfter(fault.operation);
      return;
    case 'boot':
      if (!process.alive) stage.boot(node);
      return;
    case 'stop':
      stage.stop(node);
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
      disk?.setSlowness(fault.factor);
      return;
    case 'disk-hangs':
      disk?.setSickness({ of: fault.of, delayUs: Number.POSITIVE_INFINITY });
      return;
    case 'disk-crawls':
      disk?.setSickness({ of: fault.of, delayUs: 1000 * fault.syncMs });
      return;
    case 'disk-recovers':
      disk?.setSickness(null);
      return;
    case 'disk-error':
      if (fault.operation === 'read') disk?.failRead(aimOf(fault));
      else if (fault.operation === 'write') disk?.failWrite(aimOf(fault));
      else (disk ?? overlay)?.failSync({ ...aimOf(fault), seen: fault.seen });
      return;
    case 'stray-write':
      if (fault.goes === 'nowhere') disk?.loseWrite({ ...aimOf(fault), seen: fault.seen });
      else disk?.misdirectWrite({ ...aimOf(fault), onto: fault.goes });
      return;
    case 'disk-full':
      (disk ?? overlay)?.fill(fault.leftBytes);
      return;
    case 'disk-short':
      disk?.lack(fault.of);
      return;
    case 'disk-free':
      (disk ?? overlay)?.restoreSpace();
      return;
    case 'damage':
      if (disk !== null) damage(disk, fault);
      return;
    case 'disk-lost':
      if (process.alive) stage.crash(node, {});
      disk?.wipe();
  }
}

function aimOf({ after, file }: { readonly after: number; readonly file: FileKind | 'any' }): Aim {
  return file === 'any' ? { after } : { after, kind: file };
}

/** The file that the damage picks, and all later ones of its kind. With `any`, it leaves out empty files. */
export function damagedFiles(disk: SimDisk, { file, which }: Damage): string[] {
  const paths = disk
    .files()
    .filter((path) => (file === 'any' ? disk.sizeOf(path) > 0 : fileKindOf(path) === file));
  return paths.slice(Math.floor((which * paths.length) / 1000));
}

function damage(disk: SimDisk, fault: Damage): void {
  const { how, file, where } = fault;
  const picked = damagedFiles(disk, fault);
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
function damageFile(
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
