import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { SimClock } from '../../sim/env/clock.ts';
import type { DiskFaults } from '../../sim/env/disk/faults.ts';
import { SimDisk } from '../../sim/env/disk.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { Scheduler } from '../../sim/env/scheduler.ts';
import { Trace } from '../../sim/env/trace.ts';
import { CorruptionError } from '../../src/base/errors.ts';
import { HardStateFile } from '../../src/replica/hard_state_file.ts';

const DIRECTORY = '/data';

/** A machine whose node opens, saves and crashes. */
class Machine {
  readonly scheduler = new Scheduler();
  readonly process = new SimProcess('node', this.scheduler);
  readonly disk: SimDisk;
  readonly #clock = new SimClock(this.scheduler, this.process, { offsetMs: 0, driftPpm: 0 });

  constructor(seed: string, faults: Partial<DiskFaults> = {}) {
    this.disk = new SimDisk({
      scheduler: this.scheduler,
      random: new SimRandom(seed),
      trace: new Trace(),
      faults,
    });
  }

  /** Opens the file and waits for all pending disk operations. */
  open(node = 1): HardStateFile {
    const opened = this.openAtOnce(node);
    this.settle();
    return opened;
  }

  /** Returns as soon as the file is open, while syncs of the previous process may still be running. */
  openAtOnce(node = 1): HardStateFile {
    let opened: HardStateFile | null = null;
    let failure: Error | null = null;
    const disk = this.disk.attach(this.process);
    HardStateFile.open({ disk, clock: this.#clock, directory: DIRECTORY, group: 1, node }, (outcome) => {
      if (outcome.ok) opened = outcome.value;
      else failure = outcome.error;
    });
    while (opened === null && failure === null && this.scheduler.step()) {
      // One event at a time.
    }
    if (failure !== null) throw failure;
    if (opened === null) throw new Error('open did not call back');
    return opened;
  }

  settle(): void {
    while (this.scheduler.step()) {
      // Run until no event is left.
    }
  }

  crash(): void {
    this.process.crash();
    this.disk.crash();
    this.process.restart();
  }

  /** Kills the process but not the machine, so unsynced writes survive. */
  kill(): void {
    this.process.crash();
    this.process.restart();
  }
}

describe('term and vote', () => {
  it('survive any crash once their save has called back, and are never invented', async () => {
    const save = fc.record({ vote: fc.option(fc.integer({ min: 1, max: 5 })), events: fc.nat(6) });
    await fc.assert(
      fc.property(
        fc.string(),
        fc.array(fc.array(save, { maxLength: 5 }), { maxLength: 6 }),
        (seed, lives) => {
          const machine = new Machine(seed);
          let acknowledgedTerm = 0;
          const saved = new Map<number, number | null>([[0, null]]);
          let term = 0;
          for (const life of lives) {
            const file = machine.open();
            expect(file.initial.term).toBeGreaterThanOrEqual(acknowledgedTerm);
            expect(file.initial.vote).toBe(saved.get(file.initial.term));
            // A term lost in the crash may be saved again with another vote.
            term = file.initial.term;
            for (const { vote, events } of life) {
              const mine = ++term;
              saved.set(mine, vote);
              file.save({ term: mine, vote }, (error) => {
                expect(error).toBeNull();
                acknowledgedTerm = Math.max(acknowledgedTerm, mine);
              });
              for (let i = 0; i < events; i++) machine.scheduler.step();
            }
            machine.crash();
          }
        },
      ),
      { numRuns: 200 },
    );
  });

  it('survive a power failure once open has returned them, even if the previous process was killed during a save', async () => {
    await fc.assert(
      fc.property(fc.string(), fc.nat(4), fc.nat(2), (seed, eventsBefore, eventsAfter) => {
        // Slow syncs are still running when the next process starts.
        const machine = new Machine(seed, {
          longTailPermille: 500,
          longTailUs: { min: 10_000, max: 50_000 },
        });
        machine.open();
        machine.kill();
        machine.open().save({ term: 1, vote: 2 }, () => {});
        for (let i = 0; i < eventsBefore; i++) machine.scheduler.step();
        machine.kill();
        const second = machine.openAtOnce();
        const handedOut = second.initial;
        second.save({ term: 2, vote: 1 }, () => {});
        for (let i = 0; i < eventsAfter; i++) machine.scheduler.step();
        machine.crash();
        const { initial } = machine.open();
        expect(initial.term).toBeGreaterThanOrEqual(handedOut.term);
        if (initial.term === handedOut.term) expect(initial.vote).toBe(handedOut.vote);
      }),
      { numRuns: 3000 },
    );
  });

  it('are read from the other copy when any byte of one copy is corrupt', () => {
    for (const name of ['vote-a', 'vote-b']) {
      for (let offset = 0; offset < 96; offset++) {
        const machine = new Machine(`rot ${offset}`);
        machine.open().save({ term: 7, vote: 2 }, () => {});
        machine.settle();
        machine.disk.flipByte(`${DIRECTORY}/${name}`, offset);
        machine.crash();
        expect(machine.open().initial).toMatchObject({ term: 7, vote: 2 });
        machine.crash();
        // Opening has repaired both copies.
        machine.disk.flipByte(`${DIRECTORY}/${name === 'vote-a' ? 'vote-b' : 'vote-a'}`, 20);
        machine.crash();
        expect(machine.open().initial).toMatchObject({ term: 7, vote: 2 });
      }
    }
  });

  it('are reported as corrupt when the last record of both copies is damaged', () => {
    const machine = new Machine('both');
    machine.open().save({ term: 7, vote: 2 }, () => {});
    machine.settle();
    machine.disk.flipByte(`${DIRECTORY}/vote-a`, 60);
    machine.disk.flipByte(`${DIRECTORY}/vote-b`, 60);
    machine.crash();
    expect(() => machine.open()).toThrow(CorruptionError);
    // No other node can restore this node's vote.
    expect(() => machine.open()).toThrow(/it must be replaced/);
  });

  it('are rejected if they belong to another node, which the error names', () => {
    const machine = new Machine('other');
    machine.open(1);
    machine.crash();
    expect(() => machine.open(2)).toThrow(/belongs to node 1 of group 1, not to node 2/);
  });

  it('are written once for all saves that arrive during a running save', () => {
    const machine = new Machine('joined');
    const file = machine.open();
    const done: number[] = [];
    for (let term = 1; term <= 5; term++) file.save({ term, vote: null }, () => done.push(term));
    machine.settle();
    expect(done).toEqual([1, 2, 3, 4, 5]);
    // The initial record, the first save, and one for the other four.
    expect(machine.disk.readRaw(`${DIRECTORY}/vote-a`).length).toBe(3 * 48);
    machine.crash();
    expect(machine.open().initial).toMatchObject({ term: 5, vote: null });
  });

  it.each<[string, (file: HardStateFile, done: () => void) => void]>([
    ['a mark', (file, done) => file.saveMark(17, done)],
    ['a hold', (file, done) => file.saveHold(17, done)],
  ])('are kept when %s is saved while they are being saved, or wait for that', (_what, saveOther) => {
    for (const terms of [[1], [1, 2]]) {
      const machine = new Machine('other');
      const file = machine.open();
      for (const term of terms) file.save({ term, vote: 3 }, () => {});
      saveOther(file, () => {});
      machine.settle();
      machine.crash();
      expect(machine.open().initial).toMatchObject({ term: terms.at(-1), vote: 3 });
    }
  });
});

it('a vote that waits for space leaves no timer when its file is closed', () => {
  const machine = new Machine('full');
  const file = machine.open();
  machine.disk.fill(0);
  file.save({ term: 1, vote: 1 }, () => {});
  while (machine.process.holdings.timers === 0) expect(machine.scheduler.step()).toBe(true);
  file.close();
  expect(machine.process.holdings.timers).toBe(0);
});
