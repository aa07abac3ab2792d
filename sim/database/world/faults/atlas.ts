/**
 * The atlas records disk damage, limits where more may happen, and decides which node failures it excuses.
 *
 * A recoverable run picks a minority of machines in advance and damages only those. An unrecoverable run damages any
 * machine. Its cluster may wait forever (`isWaitingRight`), but must never answer wrongly.
 *
 * Each injury has a cost (`costOf`):
 * - `passing`: an operation fails, but durable data is intact. Any node may stop over it, and must recover fully.
 * - `damage`: durable data is lost, and a read detects it. The node must repair tables and log entries from its peers while
 *   running (`isRepairable`). Other damage may stop it permanently.
 * - `amnesia`: durable data may vanish undetectably, like a lost write at the log's end. The running process is still
 *   correct. After a restart the node could break its promises, so it is never restarted.
 *
 * Under membership changes, the minority is counted among the members. A member whose removal was requested does not count
 * as a voter, because the removal may take effect at any time. `allowsRemoval` requires the protected, certain voters to
 * outnumber the members that may be damaged. They are then a majority in every possible configuration. A new voter may join
 * the minority if that still holds (`admit`).
 */
import { CorruptionError, DiskError } from '../../../../src/base/errors.ts';
import { fileKindOf } from '../../../env/disk/file_kind.ts';
import type { Injury, InjuryKind } from '../../../env/disk/injury.ts';
import type { SimRandom } from '../../../env/random.ts';

export type AtlasMode = 'recoverable' | 'unrecoverable';

export type Cost = 'passing' | 'damage' | 'amnesia';

/** Says whether injected faults excuse a node's stop or failed start. */
export type Verdict =
  | { readonly right: true; readonly next: 'start again' | 'down for good'; readonly why: string }
  | { readonly right: false; readonly why: string };

export interface BookedInjury extends Injury {
  readonly cost: Cost;
}

export interface AtlasOptions {
  readonly machines: number;
  readonly mode: AtlasMode;
  readonly random: SimRandom;
  /** Paths of all files of a machine. */
  readonly filesOf: (machine: number) => readonly string[];
  /** The number of machines that may be added later. Default: 0. */
  readonly spares?: number;
}

const ADMITTED_PERMILLE = 500;

/** A group of related files. Damage to one of them can surface in another. */
type Part = 'log' | 'tables' | 'vote' | 'any';

export class Atlas {
  /** The founders that may be damaged, in ascending order. They are fewer than half. */
  minority: readonly number[];
  readonly mode: AtlasMode;
  readonly #machines: number;
  readonly #spares: number;
  readonly #random: SimRandom;
  /** The machines that may be damaged: the initial minority, plus the new voters added by `admit`. */
  readonly #mayBeHarmed: Set<number>;
  /** Those of them that a fault was aimed at. It may strike later. */
  readonly #aimedAt = new Set<number>();
  readonly #filesOf: (machine: number) => readonly string[];
  readonly #injuries = new Map<number, BookedInjury[]>();
  readonly #downForGood = new Set<number>();

  /** Machines are numbered from 1. */
  constructor({ machines, mode, random, filesOf, spares = 0 }: AtlasOptions) {
    this.#machines = machines;
    this.#spares = spares;
    this.#random = random.fork('admitted');
    this.mode = mode;
    this.#filesOf = filesOf;
    const candidates = Array.from({ length: machines }, (_none, at) => at + 1);
    const minority: number[] = [];
    for (let left = (machines - 1) >> 1; left > 0; left--) {
      minority.push(...candidates.splice(random.below(candidates.length), 1));
    }
    this.minority = minority.sort((a, b) => a - b);
    this.#mayBeHarmed = new Set(minority);
  }

  /** True if this kind of injury may be injected on the machine. Its cost is known only afterwards. */
  allows(machine: number, kind: InjuryKind): boolean {
    return isTransientInjury(kind) || this.mode === 'unrecoverable' || this.#mayBeHarmed.has(machine);
  }

  /** As `allows`, for a fault that is injected now. */
  aimAt(machine: number, kind: InjuryKind): boolean {
    if (!this.allows(machine, kind)) return false;
    if (!isTransientInjury(kind)) this.#aimedAt.add(machine);
    return true;
  }

  /** Puts the machine into the minority in place of an unharmed one, if there is one and the members cannot change. */
  expose(machine: number): void {
    const spared = this.minority.find((id) => !this.#aimedAt.has(id) && !this.isDamaged(id));
    if (spared === undefined || this.#spares > 0 || this.#mayBeHarmed.has(machine)) return;
    this.minority = this.minority.map((id) => (id === spared ? machine : id)).sort((a, b) => a - b);
    this.#mayBeHarmed.delete(spared);
    this.#mayBeHarmed.add(machine);
  }

  /**
   * True if an operator may request the machine's removal.
   *
   * @param voters The voters whose removal was not requested.
   * @param members Every node that may be a member.
   */
  allowsRemoval(machine: number, voters: readonly number[], members: readonly number[]): boolean {
    const harmed = members.filter((id) => this.#mayBeHarmed.has(id)).length;
    return this.#sound(machine, voters) > harmed;
  }

  /** Sometimes allows damage to a new voter, if the protected voters remain a majority. */
  admit(machine: number, voters: readonly number[], members: readonly number[]): void {
    const harmed = members.filter((id) => id === machine || this.#mayBeHarmed.has(id)).length;
    if (this.#random.chance(ADMITTED_PERMILLE) && this.#sound(machine, voters) > harmed)
      this.#mayBeHarmed.add(machine);
  }

  /** Counts the voters that are protected from damage, except `machine`. */
  #sound(machine: number, voters: readonly number[]): number {
    return voters.filter((id) => id !== machine && !this.#mayBeHarmed.has(id)).length;
  }

  /** Records an injury. */
  book(machine: number, injury: Injury): void {
    const booked = { ...injury, cost: costOf(injury, this.#filesOf(machine)) };
    const known = this.#injuries.get(machine);
    if (known === undefined) this.#injuries.set(machine, [booked]);
    else known.push(booked);
  }

  injuries(machine: number): readonly BookedInjury[] {
    return this.#injuries.get(machine) ?? [];
  }

  /** True after any injury, even a passing one. The node may then reply with disk errors. */
  isInjured(machine: number): boolean {
    return this.injuries(machine).length > 0;
  }

  get isAnyInjured(): boolean {
    return this.#injuries.size > 0;
  }

  /** False when the process of the machine must not be started any more. */
  mayStart(machine: number): boolean {
    return !this.#downForGood.has(machine) && !this.#has(machine, 'amnesia');
  }

  /** True if durable data was damaged or lost. */
  isDamaged(machine: number): boolean {
    return this.injuries(machine).some(({ cost }) => cost !== 'passing');
  }

  /**
   * True if the node can repair all its damage from peers, which covers tables and log entries. An unreadable log sector is
   * excluded, because at the log's end it may or may not have held durable entries.
   */
  isRepairable(machine: number): boolean {
    if (this.#isAlone) return false;
    return this.injuries(machine).every(
      ({ cost, kind, path }) =>
        cost === 'passing' || isTableDamage(kind, path) || isLogEntryDamage(kind, path, cost),
    );
  }

  /** True if log entries are damaged. The node finds that when it starts. */
  hasRottenLog(machine: number): boolean {
    return this.injuries(machine).some(({ cost, kind, path }) => isLogEntryDamage(kind, path, cost));
  }

  /** An operator takes the machine out of service. */
  retire(machine: number): void {
    this.#downForGood.add(machine);
  }

  /** True if the node has stopped and will never restart. */
  isDownForGood(machine: number): boolean {
    return this.#downForGood.has(machine);
  }

  /** Records the end of a process, which is permanent for a machine with amnesia. */
  onEnded(machine: number): void {
    if (!this.mayStart(machine)) this.#downForGood.add(machine);
  }

  /** There are no other replicas, and will be none. */
  get #isAlone(): boolean {
    return this.#machines + this.#spares === 1;
  }

  /** True if too many machines are permanently down to form a majority. The cluster may then stop answering. */
  get isWaitingRight(): boolean {
    return this.#downForGood.size * 2 >= this.#machines;
  }

  /** Judges a node's stop or failed start, and records whether it is permanent. */
  onStopped(machine: number, error: Error): Verdict {
    const verdict = this.verdictFor(machine, error);
    if (verdict.right && verdict.next === 'down for good') this.#downForGood.add(machine);
    return verdict;
  }

  /** Decides whether the machine's injuries explain the error. */
  verdictFor(machine: number, error: Error): Verdict {
    if (error instanceof CorruptionError) return this.#verdictForCorruption(machine, error);
    if (error instanceof DiskError) return this.#verdictForDisk(machine, error);
    return { right: false, why: `${error.name} is no error that a disk can cause` };
  }

  /** For reports: one line per injury. */
  describe(): string[] {
    const lines: string[] = [];
    for (const [machine, injuries] of [...this.#injuries].sort(([a], [b]) => a - b)) {
      for (const { kind, path, start, end, cost } of injuries) {
        lines.push(`node ${machine}: ${kind} ${path}${end > start ? ` ${start}-${end}` : ''} (${cost})`);
      }
    }
    return lines;
  }

  #verdictForCorruption(machine: number, error: CorruptionError): Verdict {
    if (fileKindOf(error.path) === 'table' && !this.#isAlone) {
      return { right: false, why: `${error.path} is a table, which other replicas could have repaired` };
    }
    const cause = this.#find(machine, error.path, ({ cost }) => cost !== 'passing');
    if (cause === null) return { right: false, why: `nothing has harmed ${error.path} of node ${machine}` };
    // A start that fails because of lost entries reports no segment path, so it does not match here.
    if (fileKindOf(error.path) === 'log' && this.isRepairable(machine)) {
      return { right: false, why: `entries in ${error.path} could have been had from other replicas` };
    }
    return { right: true, next: 'down for good', why: explain(cause) };
  }

  #verdictForDisk(machine: number, { errno, path, operation }: DiskError): Verdict {
    if (operation === 'view' && errno === 'EIO' && fileKindOf(path) === 'table' && this.#machines > 1) {
      return { right: false, why: `${path} is a table, which other replicas could have repaired` };
    }
    // A lack of space in the sync of a parent directory is reported as EIO, see `io/path_sync.ts`.
    const errnos = operation === 'syncDirectory' && errno === 'EIO' ? [errno, 'EDQUOT'] : [errno];
    const kinds = errnos.flatMap((each) => KINDS_OF_ERRNO.get(each) ?? []);
    const cause = this.#find(machine, path, ({ kind }) => kinds.includes(kind));
    if (cause === null) {
      return { right: false, why: `nothing on node ${machine} explains ${errno} at ${path}` };
    }
    const mayGoOn = cause.cost === 'passing' && this.mayStart(machine);
    return { right: true, next: mayGoOn ? 'start again' : 'down for good', why: explain(cause) };
  }

  /** Finds the most serious injury that satisfies `qualifies` and hit the same group of files as `path`. */
  #find(machine: number, path: string, qualifies: (injury: BookedInjury) => boolean): BookedInjury | null {
    const part = partOf(path);
    let found: BookedInjury | null = null;
    for (const injury of this.injuries(machine)) {
      const its = partOf(injury.path);
      const touches = its === part || its === 'any' || part === 'any';
      if (!touches || !qualifies(injury)) continue;
      if (found === null || found.cost === 'passing') found = injury;
    }
    return found;
  }

  #has(machine: number, cost: Cost): boolean {
    return this.injuries(machine).some((injury) => injury.cost === cost);
  }
}

/** Readers detect table damage, and the node keeps running. */
function isTableDamage(kind: InjuryKind, path: string): boolean {
  return kind !== 'wiped' && fileKindOf(path) === 'table';
}

function isLogEntryDamage(kind: InjuryKind, path: string, cost: Cost): boolean {
  return cost === 'damage' && (kind === 'rot' || kind === 'overwritten') && fileKindOf(path) === 'log';
}

const KINDS_OF_ERRNO: ReadonlyMap<string, readonly InjuryKind[]> = new Map([
  ['EIO', ['failed-read', 'failed-write', 'failed-sync', 'bad-sector']],
  ['ENOSPC', ['full']],
  ['EDQUOT', ['full']],
  ['EMFILE', ['full']],
  ['ENOENT', ['lost-name', 'wiped']],
]);

/** True for transient faults. After a failed sync, a restarted node rewrites the data before relying on it. */
function isTransientInjury(
  kind: InjuryKind,
): kind is 'failed-read' | 'failed-write' | 'failed-sync' | 'full' {
  return kind === 'failed-read' || kind === 'failed-write' || kind === 'failed-sync' || kind === 'full';
}

/**
 * Classifies an injury.
 *
 * @param files All paths on the machine. Only the newest log segment can lose data undetectably, because later records
 * attest to earlier ones.
 */
export function costOf({ kind, path }: Injury, files: readonly string[]): Cost {
  // A vector index is built again without its checkpoint.
  if (isTransientInjury(kind) || /\/vectors-\d+$/.test(path)) return 'passing';
  if (kind === 'wiped') return 'amnesia';
  const file = fileKindOf(path);
  switch (kind) {
    case 'bad-sector':
      return 'damage';
    case 'lost-write':
      // A lost write is detected only if the log grows far enough past it, which is not certain. The spare file counts as
      // log, because the newest segment's header is written to it.
      return file === 'log' || file === 'spare' || file === 'vote' ? 'amnesia' : 'damage';
    case 'rot':
    case 'overwritten':
    case 'lost-name':
      return file === 'log' && path === newestSegment(files, path) ? 'amnesia' : 'damage';
  }
}

/** @param lost The damaged segment. It is a candidate even if it is missing from `files`. */
function newestSegment(files: readonly string[], lost: string): string {
  let newest = lost;
  for (const path of files) {
    if (fileKindOf(path) !== 'log') continue;
    // Compare lengths first, because a segment number with more digits is higher.
    if (path.length > newest.length || (path.length === newest.length && path > newest)) newest = path;
  }
  return newest;
}

function partOf(path: string): Part {
  if (/(^|\/)vote-/.test(path)) return 'vote';
  if (/(^|\/)(tables(\/|$)|table-|manifest-|CURRENT)/.test(path)) return 'tables';
  if (/(^|\/)log(\/|$)|\.log$|(^|\/)spare\.tmp$/.test(path)) return 'log';
  return 'any';
}

function explain({ kind, path, start, end }: BookedInjury): string {
  return `${kind}${path === '' ? '' : ` of ${path}`}${end > start ? ` from ${start} to ${end}` : ''}`;
}
