/**
 * The **candidates** for the accident, if the user has not said when it ended: each drop, each burst, and each other command that
 * has deleted something. Most are on purpose, so an undo takes back only those that are plainly meant.
 */

import { droppedBy } from '../../backup/archiver/drops.ts';
import { CLOCK_DIFFERENCE_MS_MAX } from '../../backup/cluster/cut_taker.ts';
import { commonPrefixLength, utf8 } from '../../codec/bytes.ts';
import { crc32 } from '../../codec/crc32.ts';
import type { OfKey, Write } from '../../kv/requests/request.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import type { Bound } from './window.ts';

/** Further single commands are only counted. */
const COMMANDS_MAX = 1000;
/** A tool may send one flush to each node, or repeat it. */
const REPEATED_DROP_MS = 2000;

/** The command, burst or gap that has deleted a key. */
export interface Origin {
  /** `gap`: the log is missing. */
  readonly kind: 'drop' | 'burst' | 'index' | 'command' | 'gap';
  /** The same for all its losses, and in every run. */
  readonly name: string;
  /** For a drop that a client may send to each shard by itself: its group, and what it empties. */
  readonly part?: { readonly group: GroupId; readonly buckets: string };
  /** For a burst: the moment that a listing gives for it. */
  readonly listedMs?: number;
  readonly wallMs: number;
}

export interface CommandPlace {
  readonly group: GroupId;
  readonly index: Index;
  /** That of the whole entry. */
  readonly write: Write;
  readonly wallMs: number;
  /** Tells the command from the others of its entry. */
  readonly ordinal: number;
}

export function originOf({ group, index, write, wallMs, ordinal }: CommandPlace, command: Write): Origin {
  const name = 'txn' in write ? write.txn : `${group} ${index}`;
  const buckets = droppedBy(command);
  if (buckets.length > 0) {
    const part = !('txn' in write) && { part: { group, buckets: JSON.stringify(buckets) } };
    return { kind: 'drop', name, wallMs, ...part };
  }
  // The documents of a large index go in many entries.
  if (command.type === 'search-define' || command.type === 'search-delete-lot')
    return { kind: 'index', name: `${command.bucket} ${command.index}`, wallMs };
  return { kind: 'command', name: `${name} ${ordinal}`, wallMs };
}

export interface Candidate {
  /** For `--only`. */
  readonly id: string;
  readonly kind: Origin['kind'];
  keys: number;
  indexes: number;
  /** Null for several. */
  bucket: string | null;
  /** Of all its keys. */
  prefix: Uint8Array;
  wallMs: number;
}

interface Known extends Candidate {
  /** From 1. A loss has it. */
  readonly number: number;
  readonly origin: Origin;
  readonly groups: Set<GroupId>;
  isNamed: boolean;
}

export class Candidates {
  /** How many single commands are not in `all`. */
  further = 0;
  readonly #only: readonly string[];
  readonly #known: Known[] = [];
  readonly #byName = new Map<string, Known>();
  #lastFurther = '';

  /** @param only The ids that the user has chosen. */
  constructor(only: readonly string[]) {
    this.#only = only;
  }

  /** In the order of their times. */
  get all(): readonly Candidate[] {
    return this.#inOrder();
  }

  /** Those of the user's ids that no candidate has. */
  get unknown(): string[] {
    const ids = new Set(this.#byName.keys().map(idOf));
    return this.#only.filter((id) => !ids.has(id));
  }

  /** Returns the candidate's number, or 0 if it is only counted. @param lost A key, or the bucket of an index. */
  note(origin: Origin, lost: OfKey | Pick<OfKey, 'bucket'>): number {
    const known = this.#byName.get(origin.name) ?? this.#add(origin, lost.bucket);
    if (known === null) return 0;
    known.wallMs = Math.min(known.wallMs, origin.wallMs);
    if (known.bucket !== lost.bucket) known.bucket = null;
    if (!('key' in lost)) known.indexes++;
    else if (known.keys++ === 0) known.prefix = new Uint8Array(lost.key);
    else known.prefix = known.prefix.subarray(0, commonPrefixLength(known.prefix, lost.key));
    return known.number;
  }

  /** Whether a later deletion belongs to the same accident as that candidate. */
  continues(number: number, { kind, name, wallMs }: Origin): boolean {
    const known = this.#known[number - 1];
    if (known === undefined) return false;
    if (this.#byName.get(name) === known || (known.isNamed && this.#only.includes(idOf(name)))) return true;
    return kind === 'drop' && known.kind === 'drop' && wallMs - known.wallMs <= REPEATED_DROP_MS;
  }

  /** One of its keys has turned out not to be lost. */
  forget(number: number): void {
    const known = this.#known[number - 1];
    if (known === undefined || --known.keys + known.indexes > 0 || number < this.#known.length) return;
    this.#known.pop();
    this.#byName.delete(known.origin.name);
  }

  /** The numbers of those that are meant, or null if that is not plain. A listing gives the exact time of a drop or a burst. */
  choose(at: Bound): ReadonlySet<number> | null {
    const all = this.#inOrder();
    const numbersOf = (some: readonly Known[]) => new Set(some.map(({ number }) => number));
    if (this.#only.length > 0)
      return this.unknown.length > 0 ? null : numbersOf(all.filter(({ isNamed }) => isNamed));
    if (all.length + this.further <= 1) return numbersOf(all);
    if (!at.isMoment || all.length === 0) return null;
    const listed =
      all[0].kind === 'drop' ? [all[0]] : all.filter(({ origin }) => origin.listedMs === at.timeMs);
    return listed.length === 1 ? numbersOf(listed) : null;
  }

  #inOrder(): Known[] {
    return this.#known
      .filter(({ keys, indexes }) => keys + indexes > 0)
      .sort((one, other) => one.wallMs - other.wallMs);
  }

  #add(origin: Origin, bucket: string): Known | null {
    const { kind, name, part, wallMs } = origin;
    const id = idOf(name);
    const isNamed = this.#only.includes(id);
    if (kind === 'command' && !isNamed && this.#known.length >= COMMANDS_MAX) {
      if (name !== this.#lastFurther) this.further++;
      this.#lastFurther = name;
      return null;
    }
    const isSameDrop = (one: Known): boolean =>
      part !== undefined &&
      one.origin.part?.buckets === part.buckets &&
      !one.groups.has(part.group) &&
      Math.abs(one.wallMs - wallMs) <= CLOCK_DIFFERENCE_MS_MAX;
    let known = this.#known.findLast(isSameDrop);
    if (known === undefined) {
      const counts = { keys: 0, indexes: 0, bucket, prefix: new Uint8Array(0), wallMs };
      known = { id, kind, ...counts, number: this.#known.length + 1, origin, groups: new Set(), isNamed };
      this.#known.push(known);
    }
    known.isNamed ||= isNamed;
    if (part !== undefined) known.groups.add(part.group);
    this.#byName.set(name, known);
    return known;
  }
}

function idOf(name: string): string {
  return (crc32(utf8(name)) >>> 0).toString(16).padStart(8, '0');
}
