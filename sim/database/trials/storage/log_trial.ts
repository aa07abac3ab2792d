/**
 * Tests the log alone over many short lives: appends, suffix replacements and compactions, with crashes around syncs, failed
 * syncs (also during a start) and a full disk. A cluster seldom reaches the hard cases of recovery, because a node at once
 * appends again what it lost. Here they are the rule. All records of a log have one size, so the debris of a crash sits
 * exactly where the next record would.
 *
 * A recovered log must hold every durable entry, must be a log that the last life had, and must not bring back an entry that
 * an earlier recovery dropped. Finally a bit may flip. The log must then refuse to open, or lose at most its last batch,
 * which no later record attests.
 */
import { CorruptionError, DiskError } from '../../../../src/base/errors.ts';
import { isShortage } from '../../../../src/base/shortage.ts';
import { type Entry, EntryKind } from '../../../../src/log/entry.ts';
import type { GroupLog } from '../../../../src/log/group_log.ts';
import { Log } from '../../../../src/log/log.ts';
import { fileKindOf } from '../../../env/disk.ts';
import type { SimRandom } from '../../../env/random.ts';
import { uselessSegments } from '../../world/checks/leftovers.ts';
import { type Mark, runWithTinySizes } from '../trial.ts';
import { expectEqual } from './ordered_model.ts';
import { StoreMachine } from './store_machine.ts';

const LOGS = 6;
const LIVES = 16;
const STEPS_MAX = 3;
/** The most entries between two flushes. */
const BATCH_MAX = 10;
/** After a full disk has space again, the log catches up within this time. */
const RETRY_US = 1_100_000;
const SYNC_US = { min: 100, max: 3000 };
const GROUP = 1;
const DIRECTORY = '/log';

/** An entry that the log has held since its last start. `prevTerm` is its predecessor's, and `word` names its payload. */
interface KnownEntry {
  readonly prevTerm: number;
  readonly word: number;
}

export function tryLog(random: SimRandom, mark?: Mark): string | null {
  return runWithTinySizes(random, mark, () => {
    for (let log = 0; log < LOGS; log++) {
      const failure = new LogTrial(random.fork(`log ${log}`)).run();
      if (failure !== null) return failure;
    }
    return null;
  });
}

class LogTrial {
  readonly #random: SimRandom;
  readonly #machine: StoreMachine;
  readonly #payloadBytes: number;
  readonly #segmentBytes: number;
  readonly #compactPermille: number;
  /** A later durable batch proves that the entries up to this index were durable, so losing them must be detected. */
  #attested = 0;
  /** For each of the last two durable batches, newest first: the index up to which no entry has been replaced since. */
  #untouched: [number, number] = [0, 0];
  /** Entries up to this index were compacted, so they are committed and never replaced. */
  #compacted = 0;
  /** By index and term. */
  #known = new Map<string, KnownEntry>();
  /** In some trials, compaction waits until the whole log has been replaced once, which leaves stale segments. */
  #mayCompact: boolean;
  #term = 1;
  #words = 0;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#machine = new StoreMachine(random, { syncUs: SYNC_US });
    this.#payloadBytes = random.pick([8, 8, 100, 300, 1100]);
    this.#segmentBytes = 1 << random.pick([10, 10, 11, 12, 13, 14, 16]);
    this.#compactPermille = random.pick([0, 100, 400]);
    this.#mayCompact = random.chance(500);
  }

  run(): string | null {
    const random = this.#random;
    const machine = this.#machine;
    let durable = 0;
    for (let life = 1; life <= LIVES; life++) {
      if (random.chance(150)) this.#failStart();
      const log = this.#open();
      if (log instanceof Error) machine.fail(`the log does not open: ${log.stack}`);
      if (log === null || log instanceof Error) break;
      const group = log.group(GROUP);
      machine.guarded(() => this.#checkRecovered(group, durable));
      this.#live(log, group);
      durable = group.durableIndex;
      this.#endLife();
    }
    if (machine.failure === null && random.chance(500)) this.#checkCorrupted(durable);
    return machine.failure;
  }

  #open(): Log | Error | null {
    const options = { directory: DIRECTORY, segmentBytes: this.#segmentBytes, cacheBytes: 1 << 12 };
    return this.#machine.open<Log>((seams, done) => Log.open({ ...seams, ...options }, done));
  }

  /** Kills the process or cuts the power. After a kill, the bytes of a failed sync are still in the page cache. */
  #endLife(): void {
    const content = this.#random.pick(['keep-any', 'keep-any', 'keep-prefix', 'lose-all'] as const);
    this.#machine.restart(this.#random.chance(400) ? 'kill' : 'power loss', { content });
  }

  /** Makes one sync fail while the log opens. The next attempt to open it must be unaffected. */
  #failStart(): void {
    const random = this.#random;
    this.#machine.disk.failSync({ after: random.between(1, 4), seen: random.pick(['at-crash', 'at-once']) });
    const log = this.#open();
    if (log instanceof Error && !(log instanceof DiskError && log.errno === 'EIO')) throw log;
    this.#endLife();
  }

  #checkCorrupted(durable: number): void {
    const machine = this.#machine;
    const path = this.#random.pick(machine.files(DIRECTORY).filter((file) => fileKindOf(file) === 'log'));
    machine.corrupt(path, this.#random);
    const log = this.#open();
    if (log === null || log instanceof CorruptionError) return;
    if (log instanceof Error) throw log;
    const { lastIndex } = log.group(GROUP);
    // A log that ends before its compacted entries is refused later, when it is compared with the tables.
    if (lastIndex < Math.min(durable, this.#attested) && lastIndex >= this.#compacted)
      machine.fail(
        `a flipped bit in ${path} silently cut the log to ${lastIndex} of ${this.#attested} attested entries`,
      );
  }

  /** Checks the log after a recovery, and removes the entries that it dropped from `#known`. */
  #checkRecovered(group: GroupLog, durable: number): void {
    const { firstIndex, lastIndex } = group;
    if (lastIndex < durable)
      throw new Error(`entry ${durable} was durable, but the log ends at ${lastIndex}`);
    if (firstIndex > this.#compacted + 1)
      throw new Error(`entry ${this.#compacted + 1} is needed, but the log starts at ${firstIndex}`);
    const found = new Map<string, KnownEntry>();
    for (let index = firstIndex; index <= lastIndex; index++) {
      const entry = group.entry(index);
      found.set(nameOf(entry), this.#checkEntry(group, entry));
    }
    this.#known = found;
  }

  #checkEntry(group: GroupLog, entry: Entry): KnownEntry {
    const { index, payload } = entry;
    const known = this.#known.get(nameOf(entry));
    const word = new DataView(payload.buffer, payload.byteOffset).getUint32(0);
    if (known?.word === word && known.prevTerm === group.termAt(index - 1)) return known;
    throw new Error(
      `entry ${nameOf(entry)} after term ${group.termAt(index - 1)} was never appended, or was lost earlier`,
    );
  }

  /** Reads a page, which may span old segments, the cache and entries that are not yet written. */
  #checkPage(group: GroupLog): void {
    const random = this.#random;
    const from = random.between(Math.max(group.firstIndex, group.lastIndex - 30), group.lastIndex);
    const fitting = random.between(1, 40);
    const entries = group.entries(from, group.lastIndex + 1, fitting * this.#payloadBytes);
    expectEqual(
      `the length of a page from ${from}`,
      entries.length,
      Math.min(fitting, group.lastIndex + 1 - from),
    );
    for (const [at, entry] of entries.entries()) {
      expectEqual('the index of an entry in a page', entry.index, from + at);
      this.#checkEntry(group, entry);
    }
  }

  #live(log: Log, group: GroupLog): void {
    const random = this.#random;
    const machine = this.#machine;
    let durable = group.durableIndex;
    this.#untouched = [durable, durable];
    group.onDurable = (index) => {
      this.#attested = Math.min(durable, ...this.#untouched);
      durable = index;
      this.#untouched = [group.lastIndex, this.#untouched[0]];
    };
    log.onFailure = (error) => {
      machine.isHalted = true;
      if (isShortage(error)) machine.fail(`the log fails instead of waiting for space: ${error.message}`);
    };
    if (random.chance(200)) {
      // The kind `other` hits the directory, which holds the names of the segments.
      const kind = random.pick(['log', 'log', 'other'] as const);
      machine.disk.failSync({ after: random.between(1, STEPS_MAX), kind, seen: 'at-crash' });
    }
    const shortage = random.chance(150)
      ? random.pick(['space', 'space-at-sync', 'descriptors'] as const)
      : null;
    if (shortage === 'space') machine.disk.fill(random.pick([0, 100, 2000]));
    else if (shortage !== null) machine.disk.lack(shortage);
    // Usually a new leader takes over.
    if (random.chance(700)) this.#term = Math.max(this.#term, group.lastTerm) + 1;
    for (let steps = random.between(1, STEPS_MAX); steps > 0; steps--) {
      machine.guarded(() => {
        if (random.chance(150)) this.#replaceSuffix(group);
        for (let count = random.pick([1, 1, 2, BATCH_MAX]); count > 0; count--)
          this.#append(group, group.lastIndex + 1);
        // Reading an old segment needs a file descriptor.
        if (shortage !== 'descriptors' && random.chance(300)) this.#checkPage(group);
        log.flush();
        if (random.chance(this.#compactPermille)) this.#compact(group);
      });
      machine.pass(random.below(1.5 * SYNC_US.max));
    }
    if (!random.chance(shortage === null ? 100 : 500)) return;
    machine.disk.restoreSpace();
    machine.pass(RETRY_US);
    machine.guarded(() => {
      expectEqual('the durable index of an idle log', group.durableIndex, group.lastIndex);
      if (shortage !== null || this.#compacted === 0) return;
      const useless = uselessSegments(machine.disk, DIRECTORY, {
        needed: group.firstIndex - 1,
        isOpen: true,
      });
      expectEqual('unneeded segments of an idle log', useless, []);
    });
  }

  #replaceSuffix(group: GroupLog): void {
    const random = this.#random;
    const least = this.#compacted + 1;
    if (group.lastIndex < least) return;
    this.#term++;
    const isWhole = random.chance(this.#mayCompact ? 300 : 600);
    this.#mayCompact ||= isWhole && group.storedBytes > this.#segmentBytes;
    this.#append(
      group,
      isWhole ? least : random.between(Math.max(least, group.lastIndex - 5), group.lastIndex),
    );
  }

  #compact(group: GroupLog): void {
    if (!this.#mayCompact || group.durableIndex <= this.#compacted) return;
    this.#compacted = this.#random.between(this.#compacted + 1, group.durableIndex);
    group.compact(this.#compacted);
  }

  #append(group: GroupLog, index: number): void {
    const prevTerm = group.termAt(index - 1);
    const payload = new Uint8Array(this.#payloadBytes).fill(this.#words);
    const word = ++this.#words;
    new DataView(payload.buffer).setUint32(0, word);
    const entry: Entry = { index, term: this.#term, kind: EntryKind.Command, payload };
    group.append(entry);
    this.#untouched[0] = Math.min(this.#untouched[0], index - 1);
    // A restart may find this replacement even if it was never reported durable.
    this.#attested = Math.min(this.#attested, index - 1);
    this.#known.set(nameOf(entry), { prevTerm, word });
  }
}

function nameOf({ index, term }: Entry): string {
  return `${index}.${term}`;
}
