/** Shared by the log's tests: a log on a disk and clock that advance only when the test steps them. */
import { expect } from 'vitest';
import type { Outcome } from '../../src/base/errors.ts';
import type { LogFields, Logger, LogLevel } from '../../src/io/logger.ts';
import { type Entry, EntryKind } from '../../src/log/entry.ts';
import { Log, type LogOptions } from '../../src/log/log.ts';
import { CrashDisk, ManualClock } from './crash_disk.ts';

export const DIRECTORY = 'data/log';

export class Machine implements Logger {
  disk: CrashDisk;
  clock = new ManualClock();
  readonly events: { level: LogLevel; event: string; fields: LogFields }[] = [];
  readonly #options: Partial<LogOptions>;

  constructor(options: Partial<LogOptions> = {}, disk = new CrashDisk()) {
    this.#options = options;
    this.disk = disk;
  }

  log(level: LogLevel, event: string, fields: LogFields = {}): void {
    this.events.push({ level, event, fields });
  }

  /** Starts to open the log; the outcome is there once the machine has settled. */
  startOpen(): { outcome: Outcome<Log> | null } {
    const result: { outcome: Outcome<Log> | null } = { outcome: null };
    const { disk, clock } = this;
    Log.open(
      { disk, clock, logger: this, directory: DIRECTORY, segmentBytes: 64 * 1024, ...this.#options },
      (outcome) => {
        result.outcome = outcome;
      },
    );
    return result;
  }

  tryOpen(): Outcome<Log> {
    const result = this.startOpen();
    while (result.outcome === null) expect(this.step()).toBe(true);
    return result.outcome;
  }

  open(): Log {
    const outcome = this.tryOpen();
    if (!outcome.ok) throw outcome.error;
    return outcome.value;
  }

  /** Runs one pending event without advancing time. Returns false if there is none. */
  step(): boolean {
    return this.clock.runTask() || this.disk.completeNext();
  }

  /** Runs until no disk operation or task is pending, without advancing time. */
  finish(): void {
    while (this.step()) {}
  }

  /** Runs until no event is left, including timers. */
  settle(): void {
    do this.finish();
    while (this.clock.runTimer());
  }

  close(log: Log): Error | null {
    let result: Error | null | undefined;
    log.close((error) => {
      result = error;
    });
    this.settle();
    if (result === undefined) throw new Error('the log does not close');
    return result;
  }

  /** Restarts the machine on the disk that a crash or kill left behind. */
  restart(disk: CrashDisk): void {
    this.disk = disk;
    this.clock = new ManualClock();
  }
}

export function entry(index: number, term: number, payload: string | Uint8Array = `${index}/${term}`): Entry {
  const bytes = typeof payload === 'string' ? new TextEncoder().encode(payload) : payload;
  return { index, term, kind: EntryKind.Command, payload: bytes };
}

/** All entries of a group as text, to compare. */
export function dump(log: Log, group: number): string[] {
  const { firstIndex, lastIndex } = log.group(group);
  const entries = log.group(group).entries(firstIndex, lastIndex + 1, Number.POSITIVE_INFINITY);
  return entries.map(describeEntry);
}

export function describeEntry({ index, term, kind, payload }: Entry): string {
  return `${index} ${term} ${kind} ${Buffer.from(payload).toString('hex')}`;
}

/** A stream of draws that depends on nothing but the seed (mulberry32). */
export function drawsOf(seed: number): (bound: number) => number {
  let state = seed | 0;
  return (bound) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % bound;
  };
}
