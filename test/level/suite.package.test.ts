import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { EnvelopeLevel } from '../../src/embedded/level/index.ts';
import type { OpenOptions } from '../../src/embedded/open_options.ts';
import { EngineRig } from '../embedded/rig.ts';
import { TapeTests } from './tape.ts';

/** The compliance suite of `abstract-level`. */
const suite = createRequire(import.meta.url)('abstract-level/test') as (options: {
  readonly test: TapeTests['test'];
  readonly factory: (options?: object) => EnvelopeLevel;
}) => void;

/** Keeps the store small. It is a subclass because the suite inspects the constructor's options. */
class SmallLevel extends EnvelopeLevel {
  override _open(options: OpenOptions): Promise<void> {
    return super._open({ ...options, segmentBytes: 64 * 1024 });
  }
}

/** Lower bounds from version 3.1.1 of the suite, so that silently skipped tests are noticed. */
const TESTS = 1500;
const ASSERTIONS = 5100;

describe("abstract-level's suite, over files", () => {
  // Each test creates a store, and their syncs would take minutes on a real disk.
  const root = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'envelopedb-level-'));
  const tests = new TapeTests();
  let stores = 0;
  afterAll(() => rmSync(root, { recursive: true }), 60_000);

  suite({
    test: tests.test,
    factory: (options) => new SmallLevel(join(root, String(stores++)), options),
  });

  it('ran the whole suite', () => {
    expect(tests.count).toBeGreaterThanOrEqual(TESTS);
    expect(tests.assertions).toBeGreaterThanOrEqual(ASSERTIONS);
  });
});

describe("abstract-level's suite, over a bucket of a store on a simulated disk", () => {
  const rig = new EngineRig('level', {
    store: { memtableBytes: 16 * 1024, blockBytes: 256, mergeAtTables: 2 },
  });
  const database = rig.database();
  const tests = new TapeTests();
  let buckets = 0;
  let turn: NodeJS.Immediate;

  beforeAll(() => {
    const go = (): void => {
      rig.pass(1000);
      turn = setImmediate(go);
    };
    go();
  });

  afterAll(async () => {
    await database.close();
    clearImmediate(turn);
  });

  suite({
    test: tests.test,
    factory: (options) => new EnvelopeLevel(database, { ...options, bucket: `b${buckets++}` }),
  });

  it('ran the whole suite, with flushes and compactions', () => {
    expect(tests.count).toBeGreaterThanOrEqual(TESTS);
    expect(tests.assertions).toBeGreaterThanOrEqual(ASSERTIONS);
    expect(database.stats().merges).toBeGreaterThan(0);
  });
});
