/** Several clusters at one address: which one a restore takes, and what pruning keeps. Also what a lost base costs. */
import { describe, expect, it } from 'vitest';
import { type BaseObject, decodeContent } from '../../src/backup/history/contents.ts';
import { ShardRig } from '../shards/rig.ts';
import { HistoryRig } from './history_rig.ts';

const ASKS = /several histories, and none continues the others: choose one with --history/;
const FAR_MS = 8 * 86_400_000;

/** A cluster of one node, with its backup. */
class Site {
  readonly rig: ShardRig;
  readonly history: HistoryRig;
  #archiver: ReturnType<HistoryRig['start']> | null = null;

  /** @param other Shares its store and its time. */
  constructor(other?: Site, rig = new ShardRig(1)) {
    this.rig = rig;
    this.history = new HistoryRig(rig, other?.history.store);
    if (other !== undefined) this.catchUp(other);
  }

  catchUp(other: Site): this {
    this.rig.run(Math.max(0, other.history.nowMs - this.history.nowMs));
    return this;
  }

  follow(baseEveryMs = 3_600_000): this {
    this.#archiver?.crash();
    this.#archiver = this.history.start({ baseEveryMs });
    this.rig.run(2500);
    return this;
  }

  write(...keys: string[]): this {
    for (const key of keys) this.rig.client().ask(`SET ${key} 1`);
    this.rig.run(1500);
    return this;
  }

  /** Restarts the node, and starts another on a copy of its directory. */
  copy(): Site {
    const rig = new ShardRig(1);
    rig.run(this.history.nowMs - new HistoryRig(rig).nowMs);
    for (const one of [this.rig, rig]) one.crash(1);
    const [from, { disk, process }] = [this.rig.machine(1).disk, rig.machine(1)];
    const files = disk.attach(process);
    for (const path of disk.files()) files.remove(path);
    for (const path of from.files()) {
      files.makeDirectory(path.slice(0, path.lastIndexOf('/')));
      const file = files.create(path);
      file.append(from.readRaw(path));
      file.close();
    }
    for (const one of [this.rig, rig]) {
      one.bootWith(1, {});
      one.run(3000);
    }
    return new Site(this, rig);
  }

  keysOf(name: string | null = null, timeMs?: number): string {
    return this.history.restore(timeMs, 'server', name).client().ask('KEYS *').sort().join(' ');
  }

  /** The newest keys of each history. */
  all(): string[] {
    return this.history
      .names()
      .map((name) => this.keysOf(name))
      .sort();
  }
}

describe('a cluster that has lost its disks, and came back empty', () => {
  function lost() {
    const old = new Site().write('a').follow(2000).write('b').write('c').write('d');
    return { site: new Site(old).follow(2000).write('new'), name: old.history.eventsOf('begun')[0].history };
  }

  it('is not restored in silence: the refusal has the times and the size of both', () => {
    const { site, name } = lost();
    expect(() => site.history.fetch()).toThrow(ASKS);
    expect(() => site.history.fetch(site.history.nowMs)).toThrow(
      new RegExp(`${name}  \\d+ to \\d+, a base of \\d+ bytes, revisions up to \\d+\n  \\w+  \\d+ to`),
    );
  });

  it('keeps its last moment through pruning, until it is deleted by name', () => {
    const { site, name } = lost();
    const { history } = site;
    history.prune(history.nowMs + FAR_MS);
    expect(history.store.names('bases/')).toHaveLength(2);
    expect([site.all(), history.verify()]).toEqual([['a b c d', 'new'], []]);
    expect(() => history.delete('abc')).toThrow('has no history abc');
    expect(() => history.delete(history.names()[1], history.nowMs)).toThrow('its cluster may be running');
    const pieces = history.store.names('pieces/');
    history.delete(name);
    expect(history.store.names().filter((object) => object.includes(name))).toEqual([]);
    expect(history.store.names('pieces/').length).toBeLessThan(pieces.length);
    expect([site.keysOf(), history.verify()]).toEqual(['new', []]);
  });
});

describe('a restored cluster', () => {
  it.each([
    ['has written since', (old: Site) => old.write('late')],
    ['was idle beside it', (old: Site) => old.rig.run(40_000)],
  ])('is not preferred to an original that %s, however long that is silent', (_name, goOn) => {
    const old = new Site().write('a').follow();
    const site = new Site(old, old.history.restore()).follow().write('test');
    goOn(old);
    site.rig.run(200_000);
    expect(() => site.history.fetch()).toThrow(ASKS);
  });

  it('is chosen if it has all of an original that has ended, and not if it has less', () => {
    const old = new Site().write('a').follow();
    const earlyMs = old.history.nowMs;
    old.write('b');
    const site = new Site(old, old.history.restore()).follow().write('c');
    const next = new Site(site, site.history.restore()).follow().write('d');
    expect(next.keysOf()).toBe('a b c d');
    const undone = new Site(next, next.history.restore(earlyMs)).follow();
    expect(() => undone.history.fetch()).toThrow(ASKS);
  });
});

describe('a copied data directory', () => {
  it('gets a history of its own, and each backup finds its own after a restart', () => {
    const site = new Site().write('a').follow();
    const copy = site.copy();
    site.write('real');
    copy.catchUp(site).write('x', 'y', 'z').follow();
    site.catchUp(copy).follow().write('more');
    copy.catchUp(site).follow().write('zz');
    expect(copy.history.eventsOf('begun')[0].history).not.toBe(site.history.eventsOf('begun')[0].history);
    expect([site, copy].map(({ history }) => history.eventsOf('base').length)).toEqual([1, 1]);
    expect(() => copy.history.fetch()).toThrow(ASKS);
    expect(copy.all()).toEqual(['a more real', 'a x y z zz']);
  });

  it('is told apart even if both backups continue the same object, also after pruning', () => {
    const site = new Site().write('a').follow();
    const sharedMs = site.history.nowMs;
    const copy = site.copy().follow(2000);
    expect(copy.history.eventsOf('gap')).toEqual([]);
    site.catchUp(copy).write('real');
    copy.write('x').write('y').write('z').write('zz');
    const { history } = copy;
    expect(() => history.fetch()).toThrow(ASKS);
    expect(copy.keysOf(null, sharedMs)).toBe('a');
    for (const round of [1, 2]) {
      history.prune(history.nowMs + round);
      expect([copy.all(), history.verify()]).toEqual([['a real', 'a x y z zz'], []]);
    }
    const [name] = history.names().filter((one) => copy.keysOf(one) !== 'a real');
    expect(() => history.delete(name.split('-')[0])).toThrow('stands for several histories');
    history.delete(name);
    expect([copy.keysOf(), history.verify()]).toEqual(['a real', []]);
  });

  it('never answers to the name of a deleted original, whose first objects it shares', () => {
    const site = new Site().write('a').follow();
    const copy = site.copy().follow();
    site.catchUp(copy).write('real');
    const { history } = copy.write('x').write('y');
    const [original, own] = ['a real', 'a x y'].map(
      (keys) => history.names().find((one) => copy.keysOf(one) === keys) as string,
    );
    history.delete(original);
    expect(() => history.delete(original)).toThrow(`has no history ${original}`);
    expect(() => copy.keysOf(original)).toThrow(`has no moment of history ${original}`);
    expect(copy.keysOf(own)).toBe('a x y');
  });

  it('gets a history of its own from a single backup too', () => {
    const site = new Site().write('a').follow();
    const copy = site.copy();
    site.write('real');
    copy.catchUp(site).write('x', 'y', 'z').history.start(null);
    copy.rig.run(2500);
    expect(copy.all()).toEqual(['a real', 'a x y z']);
  });

  it('is not what two backups of one cluster look like', () => {
    const site = new Site().write('a').follow();
    const second = site.history.start();
    site.write('b').write('c');
    second.crash();
    site.write('d').history.start(null);
    site.write('e').write('f');
    expect(site.all()).toEqual(['a b c d e f']);
  });
});

describe('a lost base', () => {
  function withBases() {
    const site = new Site().follow(2000);
    for (const key of 'abcdef') site.write(key);
    const bases = site.history.store.names('bases/');
    expect(bases.length).toBeGreaterThan(2);
    return { site, history: site.history, bases };
  }

  it.each([0, 6000])('is reported if it was the oldest, after pruning %i ms', (prunedMs) => {
    const { history } = withBases();
    history.prune(history.list()[0].timeMs + prunedMs);
    expect(history.verify()).toEqual([]);
    history.store.objects.delete(history.store.names('bases/')[0]);
    expect(history.verify()).toEqual([expect.stringContaining('has no base in bases/ for the log from')]);
  });

  it('is not reported after a pruning that was interrupted at any deletion', () => {
    const { history } = withBases();
    const { store } = history;
    const fromMs = history.nowMs - 3000;
    const states: Map<string, Uint8Array>[] = [];
    store.onRemove = (names) => {
      const left = new Map(store.objects);
      for (const name of names) if (left.delete(name)) states.push(new Map(left));
    };
    history.prune(fromMs);
    store.onRemove = () => {};
    expect(states.length).toBeGreaterThan(3);
    for (const state of states) {
      for (const [name, bytes] of state) store.objects.set(name, bytes);
      for (const name of states[0].keys()) if (!state.has(name)) store.objects.delete(name);
      expect(history.verify()).toEqual([]);
    }
  });

  it('gives way to an earlier one if it lacks a piece, which pruning then keeps', () => {
    const { site, history, bases } = withBases();
    const { objects } = history.store;
    const piecesOf = (name: string): string[] =>
      decodeContent<BaseObject>(objects.get(name) as Uint8Array, name).files.flatMap(({ pieces }) => pieces);
    const [first, last] = [piecesOf(bases[0]), piecesOf(bases[bases.length - 1])];
    for (const piece of last) if (!first.includes(piece)) objects.delete(piece);
    history.prune(history.nowMs);
    expect(site.keysOf()).toBe('a b c d e f');
  });
});
