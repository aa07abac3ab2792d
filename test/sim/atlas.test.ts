/** Tests the atlas, which decides what disk damage a run may inject and which node failures that damage explains. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Atlas, type AtlasMode, costOf } from '../../sim/database/world/faults/atlas.ts';
import type { Injury, InjuryKind } from '../../sim/env/disk/injury.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { CorruptionError, DiskError } from '../../src/base/errors.ts';

const SEGMENTS = ['/data/log/000001.log', '/data/log/000002.log', '/data/log/spare.tmp'];

function make(machines = 3, mode: AtlasMode = 'recoverable', seed = 'atlas'): Atlas {
  return new Atlas({ machines, mode, random: new SimRandom(seed), filesOf: () => SEGMENTS });
}

function injury(kind: InjuryKind, path: string, start = 0, end = start): Injury {
  return { kind, path, start, end };
}

describe('the fault atlas, which limits where disks are damaged,', () => {
  it('allows damage on a fixed minority only, and transient errors on every machine', async () => {
    const kinds: InjuryKind[] = ['rot', 'lost-write', 'overwritten', 'bad-sector', 'lost-name', 'wiped'];
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 7 }),
        fc.string(),
        fc.constantFrom(...kinds),
        (machines, seed, kind) => {
          const atlas = make(machines, 'recoverable', seed);
          const all = Array.from({ length: machines }, (_none, at) => at + 1);
          const harmed = all.filter((machine) => atlas.allows(machine, kind));
          expect(harmed).toEqual(atlas.minority);
          expect(harmed.length * 2).toBeLessThan(machines);
          expect(make(machines, 'recoverable', seed).minority).toEqual(harmed);
          for (const passing of ['failed-read', 'failed-write', 'failed-sync', 'full'] as const) {
            expect(all.every((machine) => atlas.allows(machine, passing))).toBe(true);
          }
        },
      ),
    );
  });

  it('draws the minority from all machines', () => {
    const drawn = new Set<number>();
    for (let seed = 0; seed < 50; seed++)
      for (const one of make(3, 'recoverable', `${seed}`).minority) drawn.add(one);
    expect([...drawn].sort()).toEqual([1, 2, 3]);
  });

  it('allows any damage on any machine in an unrecoverable run', () => {
    const atlas = make(3, 'unrecoverable');
    expect([1, 2, 3].every((machine) => atlas.allows(machine, 'rot'))).toBe(true);
  });

  it('allows the cluster to stay unavailable once a majority is lost', () => {
    const atlas = make(3, 'unrecoverable');
    const lose = (machine: number): void => {
      atlas.book(machine, injury('rot', '/data/tables/manifest-1', 5, 6));
      const verdict = atlas.onStopped(machine, new CorruptionError('/data/tables/manifest-1', 0, 'damaged'));
      expect(verdict.right).toBe(true);
    };
    expect(atlas.isWaitingRight).toBe(false);
    lose(1);
    expect(atlas.isWaitingRight).toBe(false);
    lose(3);
    expect(atlas.isWaitingRight).toBe(true);
    expect([1, 2, 3].map((machine) => atlas.isDownForGood(machine))).toEqual([true, false, true]);
  });
});

describe('a machine counts as repairable', () => {
  it('only if all its damage is detectable and lies in tables or log entries', () => {
    for (const [kind, path, is] of [
      ['rot', '/data/tables/table-1', true],
      ['lost-name', '/data/tables/table-1', true],
      ['failed-sync', '/data/tables/table-1', true],
      ['bad-sector', '/data/tables/table-1', true],
      ['rot', '/data/tables/manifest-1', false],
      ['rot', '/data/log/000001.log', true],
      ['bad-sector', '/data/log/000001.log', false],
    ] as const) {
      const atlas = make();
      atlas.book(1, injury('rot', '/data/tables/table-7', 1, 2));
      atlas.book(1, injury(kind, path, 1, 2));
      expect([kind, path, atlas.isRepairable(1)]).toEqual([kind, path, is]);
    }
    const alone = make(1, 'unrecoverable');
    alone.book(1, injury('rot', '/data/tables/table-7', 1, 2));
    expect(alone.isRepairable(1)).toBe(false);
  });
});

describe('corruption reported by a node', () => {
  it('fails the run if nothing was damaged', () => {
    const atlas = make();
    expect(atlas.onStopped(1, new CorruptionError('/data/log/000001.log', 0, 'x')).right).toBe(false);
    atlas.book(2, injury('rot', '/data/log/000001.log', 1, 2));
    expect(atlas.onStopped(1, new CorruptionError('/data/log/000001.log', 0, 'x')).right).toBe(false);
    // A transient error damages nothing.
    for (const kind of ['failed-read', 'failed-write', 'failed-sync', 'full'] as const) {
      atlas.book(1, injury(kind, '/data/log/000001.log'));
    }
    expect(atlas.onStopped(1, new CorruptionError('/data/log/000001.log', 0, 'x')).right).toBe(false);
    expect(atlas.isDownForGood(1)).toBe(false);
  });

  it('fails the run if the damaged log entries could be refetched', () => {
    const atlas = make();
    atlas.book(1, injury('rot', '/data/log/000001.log', 1, 2));
    const error = new CorruptionError('/data/log/000001.log', 0, 'x');
    expect(atlas.onStopped(1, error).right).toBe(false);
    expect([atlas.isRepairable(1), atlas.mayStart(1)]).toEqual([true, true]);
    // A node may refuse to start if it cannot tell which entries were lost.
    atlas.book(1, injury('lost-name', '/data/log/000001.log', 0, 512));
    expect(atlas.isRepairable(1)).toBe(false);
    expect(atlas.onStopped(1, error)).toMatchObject({ right: true, next: 'down for good' });
  });

  it('is tolerated if a related file was damaged, and the node then stays down', () => {
    for (const [harmed, reported, right] of [
      // The header of the newest segment says where the one before ends.
      ['/data/log/000002.log', '/data/log/000001.log', true],
      ['/data/log/000001.log', 'log', true],
      ['/data/tables/CURRENT', '/data/tables/manifest-3', true],
      ['/data/vote-a', '/data/vote-b', true],
      ['/data/vote-a', '/data', true],
      ['/data/tables/table-1', '/data/log/000001.log', false],
      ['/data/vote-a', '/data/tables/manifest-1', false],
      // Other replicas have the table's contents.
      ['/data/tables/table-1', '/data/tables/table-1', false],
    ] as const) {
      const atlas = make();
      atlas.book(1, injury('rot', harmed, 1, 2));
      const verdict = atlas.onStopped(1, new CorruptionError(reported, 0, 'x'));
      expect([harmed, reported, verdict.right]).toEqual([harmed, reported, right]);
      expect(atlas.isDownForGood(1)).toBe(right);
      expect(atlas.mayStart(1)).toBe(!right);
    }
  });
});

describe('a disk error reported by a node', () => {
  it('is tolerated after a fault that causes it, and fails the run otherwise', () => {
    const of = (errno: string, path = '/data/log/000001.log'): DiskError =>
      new DiskError('append', path, errno, 'x');
    const atlas = make();
    expect(atlas.verdictFor(1, of('EIO')).right).toBe(false);
    expect(atlas.verdictFor(1, of('ENOSPC')).right).toBe(false);
    atlas.book(1, injury('failed-write', '/data/log/000001.log'));
    expect(atlas.verdictFor(1, of('EIO'))).toMatchObject({ right: true, next: 'start again' });
    expect(atlas.verdictFor(1, of('EIO', '/data/tables/table-1')).right).toBe(false);
    expect(atlas.verdictFor(1, of('ENOSPC')).right).toBe(false);
    expect(atlas.verdictFor(1, of('EBADF')).right).toBe(false);
    expect(atlas.verdictFor(2, of('EIO')).right).toBe(false);
    atlas.book(1, injury('full', '/data/log/000001.log'));
    expect(atlas.verdictFor(1, of('ENOSPC'))).toMatchObject({ right: true, next: 'start again' });
    expect(atlas.mayStart(1)).toBe(true);
  });

  it('fails the run if the unreadable table could be repaired', () => {
    const atlas = make();
    const path = '/data/tables/table-1';
    for (const kind of ['failed-read', 'bad-sector'] as const) atlas.book(1, injury(kind, path, 0, 512));
    expect(atlas.verdictFor(1, new DiskError('view', path, 'EIO', 'x')).right).toBe(false);
  });

  it('keeps the node down after a bad sector, but not after a failed log sync', () => {
    for (const [kind, next] of [
      ['bad-sector', 'down for good'],
      ['failed-sync', 'start again'],
    ] as const) {
      const atlas = make();
      atlas.book(2, injury(kind, '/data/log/000001.log', 0, 512));
      const verdict = atlas.onStopped(2, new DiskError('view', '/data/log/000001.log', 'EIO', 'x'));
      expect(verdict).toMatchObject({ right: true, next });
      expect(atlas.isDownForGood(2)).toBe(next === 'down for good');
    }
  });

  it('does not excuse other kinds of error', () => {
    const atlas = make();
    atlas.book(1, injury('wiped', ''));
    expect(atlas.verdictFor(1, new TypeError('x')).right).toBe(false);
  });
});

describe('a machine that may have lost durable data undetectably', () => {
  it('keeps running, but is never restarted', () => {
    const atlas = make();
    atlas.book(1, injury('lost-write', '/data/log/000002.log', 100, 200));
    expect([atlas.mayStart(1), atlas.isDownForGood(1)]).toEqual([false, false]);
    atlas.onEnded(1);
    expect(atlas.isDownForGood(1)).toBe(true);
    atlas.onEnded(2);
    expect(atlas.isDownForGood(2)).toBe(false);
  });

  it('is one with damage to its newest segment, its vote or its whole disk, not just to older segments', () => {
    for (const [kind, path, cost] of [
      ['rot', '/data/log/000002.log', 'amnesia'],
      ['rot', '/data/log/000001.log', 'damage'],
      ['overwritten', '/data/log/000002.log', 'amnesia'],
      ['lost-name', '/data/log/000003.log', 'amnesia'],
      ['lost-name', '/data/log/000001.log', 'damage'],
      ['bad-sector', '/data/log/000002.log', 'damage'],
      ['failed-sync', '/data/vote-a', 'passing'],
      ['failed-sync', '/data/log', 'passing'],
      ['failed-sync', '/data/tables/table-3', 'passing'],
      ['lost-write', '/data/tables/table-3', 'damage'],
      ['rot', '/data/vote-a', 'damage'],
      ['wiped', '', 'amnesia'],
      ['full', '/data/log/000002.log', 'passing'],
    ] as const) {
      expect([kind, path, costOf(injury(kind, path), SEGMENTS)]).toEqual([kind, path, cost]);
    }
  });

  it('has its newest segment chosen by number, not by name', () => {
    const files = ['/data/log/999999.log', '/data/log/1000000.log'];
    expect(costOf(injury('rot', files[0]), files)).toBe('damage');
    expect(costOf(injury('rot', files[1]), files)).toBe('amnesia');
  });
});
