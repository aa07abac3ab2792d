/**
 * Holds a copy of a store against what is promised of it (`docs/embedding.md`, `docs/formats.md`), as the worst power cut would
 * leave it if it came now: it is whole, `verify` finds nothing in it that should not be there, its list is that of its
 * files, and it opens as a store with the state that was copied, which takes writes.
 */
import { crc32 } from 'node:zlib';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import { Engine } from '../../../src/embedded/engine.ts';
import type { Disk } from '../../../src/io/disk.ts';
import { userKeyOf, userRange } from '../../../src/kv/key_space.ts';
import { decodeStored } from '../../../src/kv/stored_value.ts';
import { verify } from '../../../src/tools/inspect/verify.ts';
import { SimClock } from '../../env/clock.ts';
import type { SimDisk } from '../../env/disk.ts';
import { SimProcess } from '../../env/process.ts';
import { SimRandom } from '../../env/random.ts';
import { Scheduler } from '../../env/scheduler.ts';
import { Trace } from '../../env/trace.ts';

/** What is left of it comes to rest within this time. */
const OPENING_US = 10_000_000;
const SYNC_US = { min: 100, max: 100 };
const MEMTABLE_BYTES = 1 << 16;
const LIST = 'BACKUP';
const NAMES = /^(BACKUP|log\/\d{6,}\.log|tables\/(table-\d+|manifest-\d+|CURRENT))$/;

export type Contents = ReadonlyMap<string, string>;

export interface ExpectedCopy {
  readonly path: string;
  /** Null: what is in it is not known; it opens all the same. */
  readonly contents: Contents | null;
  readonly hasList: boolean;
  /** Left out: nothing was said about them. */
  readonly tables?: number;
  readonly revision?: number;
  /** Bytes that it takes beside tables that are links. */
  readonly copiedBytes?: number;
  readonly isLinked?: boolean;
}

/** What is wrong with a copy that was told to be there; null: nothing. The disk stays as it is. */
export function faultOfCopy(disk: SimDisk, expected: ExpectedCopy): string | null {
  const remains = new Remains(disk);
  const problem = remains.problemWith(expected);
  return problem === null ? null : `if the power failed now, ${expected.path} ${problem}`;
}

/** Of a value that is long its beginning tells which it is, and checksums tell of the rest. */
const TOLD_BYTES = 64;

/** As it stands among `Contents`. */
export function told(value: Uint8Array): string {
  return `${fromUtf8(value.subarray(0, TOLD_BYTES))} ${value.length}`;
}

/** Of a store's bucket: keys and values. */
export function contentsOf(engine: Engine): Map<string, string> {
  const contents = new Map<string, string>();
  const iterator = engine.iterator(userRange, null);
  while (iterator.next()) {
    const { value } = decodeStored(iterator.value());
    contents.set(fromUtf8(userKeyOf(iterator.key()).key), told(value));
  }
  iterator.close();
  return contents;
}

export function isSame(a: Contents, b: Contents): boolean {
  if (a.size !== b.size) return false;
  for (const [key, value] of a) if (b.get(key) !== value) return false;
  return true;
}

/** A world with nothing in it but what would be left of a disk. */
class Remains {
  readonly #scheduler = new Scheduler();
  readonly #process = new SimProcess('remains', this.#scheduler);
  readonly #clock = new SimClock(this.#scheduler, this.#process, { offsetMs: 0, driftPpm: 0 });
  readonly #disk: SimDisk;
  #problem: string | null = null;

  constructor(disk: SimDisk) {
    const random = new SimRandom('remains');
    this.#disk = disk.survivor({
      scheduler: this.#scheduler,
      random,
      trace: new Trace(),
      faults: { syncUs: SYNC_US },
    });
    this.#process.onPanic = (error) => this.#fail(`fails: ${error.stack ?? error.message}`);
  }

  problemWith(expected: ExpectedCopy): string | null {
    const { path, contents, hasList, tables, revision } = expected;
    const names = this.#disk
      .files()
      .filter((file) => file.startsWith(`${path}/`))
      .map((file) => file.slice(path.length + 1));
    if (names.length === 0) return 'is not there';
    const odd = names.find((name) => !NAMES.test(name));
    if (odd !== undefined) return `has the file ${odd}, which no store needs`;
    if (names.includes(LIST) !== hasList) return hasList ? 'lacks a list of its files' : 'has a list';
    if (hasList) this.#checkList(path, names);
    this.#checkBytes(names, expected);
    this.#process.run(() => this.#verify(this.#disk.attach(this.#process), path, tables));
    if (this.#problem === null) this.#open(path, contents, revision);
    this.#process.crash();
    return this.#problem;
  }

  /** By the description of its format alone. */
  #checkList(path: string, names: readonly string[]): void {
    const rows = names
      .filter((name) => name !== LIST)
      .sort()
      .map((name) => {
        const bytes = this.#disk.readRaw(`${path}/${name}`);
        return `${hex(bytes)} ${bytes.length} ${name}\n`;
      });
    const text = `envelopedb backup 1\n${rows.join('')}`;
    const expected = `${text}end ${hex(utf8(text))}\n`;
    const found = fromUtf8(this.#disk.readRaw(`${path}/${LIST}`));
    if (found !== expected) this.#fail(`has the list\n${found}and should have\n${expected}`);
  }

  /** Manifest and list are not counted. */
  #checkBytes(names: readonly string[], { path, copiedBytes, isLinked = false }: ExpectedCopy): void {
    const counted = isLinked ? /\.log$/ : /\.log$|table-/;
    const sizes = names
      .filter((name) => counted.test(name))
      .map((name) => this.#disk.sizeOf(`${path}/${name}`));
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    if (copiedBytes !== undefined && copiedBytes !== bytes)
      this.#fail(`takes ${bytes} bytes; ${copiedBytes} were told`);
  }

  #verify(disk: Disk, path: string, tables: number | undefined): void {
    const found = verify(disk, path);
    const [damage] = found.damage;
    if (damage !== undefined) this.#fail(`is damaged: ${damage.path} at ${damage.offset}: ${damage.what}`);
    const [leftover] = [...found.leftovers, ...found.unknown];
    if (leftover !== undefined) this.#fail(`has ${leftover}, which nothing refers to`);
    if (tables !== undefined && found.tables !== tables)
      this.#fail(`has ${found.tables} tables; ${tables} were told`);
  }

  #open(directory: string, contents: Contents | null, revision: number | undefined): void {
    let isOver = false;
    const end = (problem: string | null): void => {
      if (problem !== null) this.#fail(problem);
      isOver = true;
    };
    const disk = this.#disk.attach(this.#process);
    const store = { memtableBytes: MEMTABLE_BYTES, blockCacheBytes: 0 };
    const options = { disk, directory, clock: this.#clock, logger: { log: () => {} }, bufferedMs: 20, store };
    this.#process.run(() => {
      Engine.open(options, (outcome) => {
        if (!outcome.ok) return end(`does not open: ${outcome.error.stack}`);
        const engine = outcome.value;
        if (contents !== null && !isSame(contentsOf(engine), contents))
          return end(`holds ${describe(contentsOf(engine))}; ${describe(contents)} was copied`);
        const { appliedIndex } = engine.store;
        if (revision !== undefined && appliedIndex !== revision)
          return end(`goes up to revision ${appliedIndex}; ${revision} was told`);
        const write = { type: 'set', bucket: 'b', key: utf8('new'), value: utf8('new') } as const;
        engine.write(write, 'sync', ({ ok }) => end(ok ? null : 'takes no writes'));
      });
    });
    while (!isOver && this.#problem === null && this.#scheduler.stepUntil(OPENING_US)) {
      // Until it has taken a write.
    }
    if (!isOver) this.#fail('does not open and take a write in time');
  }

  #fail(what: string): void {
    this.#problem ??= what;
  }
}

function hex(bytes: Uint8Array): string {
  return crc32(bytes).toString(16).padStart(8, '0');
}

function describe(contents: Contents): string {
  return JSON.stringify([...contents].map(([key, value]) => `${key}=${value}`));
}
