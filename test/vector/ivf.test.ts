/** The IVF-PQ index: alone over a history in memory, and in an embedded store. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { crc32 } from '../../src/codec/crc32.ts';
import { open } from '../../src/index.ts';
import { Arena, sharedMemoryFor } from '../../src/vector/arena.ts';
import { bytesOf, distance } from '../../src/vector/floats.ts';
import { Ivf, type IvfTask } from '../../src/vector/ivf.ts';
import { DEFAULT_SPEC, type Metric } from '../../src/vector/spec.ts';
import type { Change, History, Numbers } from '../../src/vector/structure.ts';
import { perform } from '../../src/vector/tasks.ts';
import { Workspace } from '../../src/vector/workspace.ts';
import { clustered, nearest } from './samples.ts';

class Log implements History {
  changes: Change[] = [];
  readonly live = new Map<number, Float32Array>();
  readonly base: number;
  readonly baseSize: number;
  /** Sequence numbers cross 2^32 during the tests. */
  sequence = 2 ** 32 - 100;
  isSuperseded = false;

  constructor(baseSize: number, draw: () => Float32Array) {
    this.add(baseSize, draw);
    this.sequence += 5;
    this.base = this.sequence;
    this.baseSize = baseSize;
  }

  add(count: number, draw: () => Float32Array): this {
    for (const vector of Array.from({ length: count }, draw)) {
      this.changes.push({ type: 'add', sequence: ++this.sequence, name: new Uint8Array(0), vector });
      this.live.set(this.sequence, vector);
    }
    return this;
  }

  remove(targets: number[]): void {
    for (const target of targets) {
      this.changes.push({ type: 'remove', sequence: ++this.sequence, target });
      this.live.delete(target);
    }
  }

  supersede(): void {
    this.isSuperseded = true;
    this.changes = this.changes.filter(({ sequence }) => this.live.has(sequence));
  }

  read(after: number, count: number, take: (change: Change) => void): void {
    for (const change of this.changes.filter(({ sequence }) => sequence > after).slice(0, count))
      take(change);
  }
}

function indexOf(log: Log, dimensions: number, metric: Metric = 'l2', kernel = 'simd'): Ivf {
  const spec = { ...DEFAULT_SPEC, dimensions, metric, quantization: 'pq' } as const;
  return new Ivf(new Arena(spec, kernel === 'simd' ? sharedMemoryFor(spec) : null), log);
}

function run({ arena }: Ivf, task: IvfTask, workspace = 0): Numbers {
  const steps = perform(arena, new Workspace(workspace), task);
  for (let next = steps.next(); ; next = steps.next()) if (next.done === true) return next.value;
}

/** Builds the index, and runs parallel tasks in reverse order. */
function build(ivf: Ivf, { threads = 1, limit = Number.POSITIVE_INFINITY, onStep = () => {} } = {}): Ivf {
  for (let piece = ivf.build(threads, limit); piece !== null; piece = ivf.build(threads, limit)) {
    for (let next = piece.next([]); next.done !== true;) {
      onStep();
      const outcomes = [...next.value].reverse().map((task, workspace) => run(ivf, task, workspace));
      next = piece.next(outcomes.reverse());
    }
  }
  return ivf;
}

const sequencesIn = (found: Numbers): number[] => found.filter((_number, at) => at % 2 === 0);
const builtWords = ({ arena, builtEnd }: Ivf): Int32Array => arena.words.subarray(arena.start, builtEnd);

/** Also checks that candidates are live, and that estimates are off by less than a fifth of the mean distance. */
function recall(ivf: Ivf, log: Log, draw: () => Float32Array): number {
  const { metric } = ivf.arena.spec;
  const items = [...log.live].map(([sequence, vector]) => ({ id: String(sequence), vector }));
  let [hits, errors, distances] = [0, 0, 0];
  for (const query of Array.from({ length: 10 }, draw)) {
    const found = run(ivf, ivf.search(query, 60));
    for (const [at, sequence] of sequencesIn(found).entries()) {
      const exact = distance(metric, query, log.live.get(sequence) ?? expect.unreachable('not live'));
      errors += Math.abs(exact - found[2 * at + 1]);
      distances += Math.abs(exact);
    }
    hits += nearest(metric, items, query).filter((id) => found.includes(Number(id))).length;
  }
  expect(errors / distances).toBeLessThan(0.2);
  return hits / 100;
}

describe('an IVF-PQ search', () => {
  it.each([
    ['cosine', 24, 1024],
    ['l2', 24, 1024],
    ['ip', 24, 1024],
    ['l2', 1, 1024],
    ['ip', 3, 512],
    ['cosine', 401, 128],
  ] as const)('by %s in %i dimensions finds 95 of 100 neighbours', (metric, dimensions, size) => {
    const draw = clustered('recall', dimensions);
    const log = new Log(size, draw).add(size, draw);
    expect(recall(build(indexOf(log, dimensions, metric)), log, draw)).toBeGreaterThan(0.95);
  });

  it.each([
    [1, 5000],
    [4e14, 0],
    [1e-12, 0],
  ])('keeps its recall at scale %d and offset %d', (scale, offset) => {
    const near = clustered('far', 9);
    const draw = () => near().map((part) => part * scale + offset);
    const log = new Log(512, draw);
    expect(recall(build(indexOf(log, 9)), log, draw)).toBeGreaterThan(0.95);
  });

  it('leaves out removed vectors, and keeps its recall when one element is replaced again and again', () => {
    const draw = clustered('hot', 9);
    const hot = draw();
    const log = new Log(1024, draw);
    log.remove([...log.live.keys()].filter((sequence) => sequence % 4 === 0));
    for (let n = 0; n < 400; n++) log.remove([log.add(1, () => hot).sequence]);
    const ivf = build(indexOf(log, 9));
    expect(recall(ivf, log, () => hot)).toBe(1);
    expect(recall(ivf, log, draw)).toBeGreaterThan(0.95);
  });

  it.each([0, 1])('finds new vectors after training on identical vectors filled with %i', (part) => {
    const same = new Float32Array(9).fill(part);
    const log = new Log(512, () => same);
    const ivf = build(indexOf(log, 9, 'cosine'));
    const found = run(ivf, ivf.search(same, 600));
    expect(new Set(sequencesIn(found)).size).toBe(512);
    expect(found[1]).toBeCloseTo(1 - part);
    const draw = clustered('equal', 9);
    log.add(512, draw);
    build(ivf);
    for (const [sequence, vector] of [...log.live].slice(-20))
      expect(run(ivf, ivf.search(vector, 10))).toContain(sequence);
  });

  it('sees only what was loaded when its task was created, even if more is built meanwhile', () => {
    const draw = clustered('beside', 5);
    const log = new Log(256, draw).add(1024, draw);
    const ivf = indexOf(log, 5);
    const tasks = new Map<number, IvfTask>();
    build(ivf, { onStep: () => void tasks.set(ivf.loaded, ivf.search(draw(), 2000)) });
    expect(tasks.size).toBeGreaterThan(4);
    for (const [loaded, task] of tasks)
      expect(sequencesIn(run(ivf, task)).sort()).toEqual([...log.live.keys()].filter((at) => at <= loaded));
  });
});

describe('an IVF-PQ index', () => {
  it('has the same bytes and answers whatever the threads, kernel, timing and restarts', () => {
    const draw = clustered('bytes', 19);
    const log = new Log(512, draw).add(200, draw);
    log.remove([...log.live.keys()].filter((sequence) => sequence % 7 === 0));
    log.add(203, draw);
    let restarted = indexOf(log, 19);
    for (let limit = log.base; limit < log.sequence; limit += 75) {
      const saved = build(restarted, { limit, threads: 2 });
      expect(saved.built).toBeLessThanOrEqual(limit);
      restarted = indexOf(log, 19);
      restarted.arena.reserve(saved.builtEnd);
      restarted.arena.words.set(builtWords(saved), saved.arena.start);
    }
    const query = draw();
    const [first, ...others] = [
      build(indexOf(log, 19)),
      build(indexOf(log, 19, 'l2', 'scalar'), { threads: 5 }),
      build(restarted),
    ].map((ivf) => [ivf.built, ivf.digest, crc32(bytesOf(builtWords(ivf))), run(ivf, ivf.search(query, 20))]);
    expect(others).toEqual([first, first]);
  });

  it('stops training, or continues with the live vectors, when a newer index replaces it at any step', () => {
    const draw = clustered('superseded', 2);
    const ends = new Set<number>();
    for (let step = 0; step < 26; step++) {
      const log = new Log(64, draw).add(600, draw);
      log.remove([...log.live.keys()].slice(200, 600));
      let left = step;
      const ivf = build(indexOf(log, 2), { onStep: () => void (left-- === 0 && log.supersede()) });
      ends.add(sequencesIn(run(ivf, ivf.search(draw(), 1000))).filter((at) => log.live.has(at)).length);
    }
    expect([...ends]).toEqual([0, 264]);
  });

  it('trains on a single vector, and builds nothing when it has none', () => {
    const draw = clustered('tiny', 4);
    const [none, one] = [0, 1].map((size) => build(indexOf(new Log(size, draw).add(40, draw), 4)));
    expect([none.loaded, none.slack > 40, run(none, none.search(draw(), 10))]).toEqual([0, true, []]);
    expect(sequencesIn(run(one, one.search(draw(), 100)))).toHaveLength(32);
  });

  it("follows a store's growth and updates on threads, and restarts from its checkpoint", async () => {
    const root = mkdtempSync(join(tmpdir(), 'envelopedb-ivf-'));
    let db = await open(root, { vectorThreads: 2 });
    onTestFinished(async () => {
      await db.close();
      rmSync(root, { recursive: true });
    });
    const draw = clustered('store', 12);
    const docs = () => db.vectors('docs', { dimensions: 12, quantization: 'pq' });
    const items: { id: string; vector: Float32Array }[] = [];
    const check = async () => {
      let hits = 0;
      for (const query of Array.from({ length: 5 }, draw)) {
        const truth = nearest('cosine', items, query);
        hits += (await docs().search(query)).filter(({ id }) => truth.includes(id)).length;
      }
      expect(hits / 50).toBeGreaterThan(0.95);
    };
    for (const [from, length] of [
      [0, 300],
      [300, 1200],
      [0, 900],
      [1400, 300],
    ]) {
      const added = Array.from({ length }, (_none, at) => ({ id: `e${from + at}`, vector: draw() }));
      items.splice(from, length, ...added);
      await docs().addMany(added);
      await check();
      await docs().indexed();
      await check();
    }
    await db.close();
    db = await open(root, { background: 'steps' });
    await check();
    expect(docs().stats().codeBytes).toBeGreaterThan(6 * 1000);
  });
});
