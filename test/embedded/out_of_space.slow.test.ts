/** An embedded store on a full disk: writes wait, reads continue, and writes resume when space is freed. */
import { describe, expect, it } from 'vitest';
import type { SimDisk } from '../../sim/env/disk.ts';
import { type Outcome, toError } from '../../src/base/errors.ts';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Engine } from '../../src/embedded/engine.ts';
import { storeKey } from '../../src/kv/records/key_space.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { EngineRig } from './rig.ts';

const RETRIES_US = 3_000_000;

const SHORTAGES: readonly [string, (disk: SimDisk) => void][] = [
  ['no space', (disk) => disk.fill(0)],
  ['a quota that only syncs tell of', (disk) => disk.lack('space-at-sync')],
  ['no descriptors', (disk) => disk.lack('descriptors')],
];

/** Small log segments, so that a few writes need a new file. */
const TUNING = { segmentBytes: 1024 };

function set(engine: Engine, key: string, value: Uint8Array, told: string[]): void {
  const done = (outcome: Outcome<unknown>): void => {
    told.push(`${key} ${outcome.ok ? 'done' : ((toError(outcome.error) as { code?: string }).code ?? '')}`);
  };
  engine.write({ type: 'set', bucket: 'b', key: utf8(key), value }, 'sync', done);
}

function read(engine: Engine, key: string): string | null {
  const found = engine.find(storeKey('b', utf8(key)), null);
  return found === null ? null : fromUtf8(found.value.slice());
}

describe.each(SHORTAGES)('with %s', (_name, lack) => {
  it('writes wait and reads continue, and the writes execute once the shortage ends', () => {
    const rig = new EngineRig('shortage', TUNING);
    const engine = rig.mustOpen();
    const told: string[] = [];
    set(engine, 'a', utf8('1'), told);
    rig.pass(RETRIES_US);
    lack(rig.disk);
    for (let n = 0; n < 10; n++) {
      set(engine, `k${n}`, new Uint8Array(300).fill(0x61 + n), told);
      rig.pass(100_000);
    }
    rig.pass(RETRIES_US);
    expect(engine.failure).toBeNull();
    expect(engine.outOfSpace).not.toBeNull();
    expect(told).not.toContain('k9 done');
    expect(read(engine, 'a')).toBe('1');
    rig.disk.restoreSpace();
    rig.pass(RETRIES_US);
    expect(engine.outOfSpace).toBeNull();
    expect(told).toEqual(['a done', ...Array.from({ length: 10 }, (_none, n) => `k${n} done`)]);
    rig.process.crash();
    rig.disk.crash({ content: 'lose-all', names: 'lose-all' });
    rig.process.restart();
    const again = rig.mustOpen();
    for (let n = 0; n < 10; n++) expect(read(again, `k${n}`)).toBe(String.fromCharCode(0x61 + n).repeat(300));
  });
});

it('refuses writes with NO_SPACE when the queue is full, and executes the queued ones', () => {
  const rig = new EngineRig('too much');
  const engine = rig.mustOpen();
  const told: string[] = [];
  rig.disk.lack('space-at-sync');
  set(engine, 'first', utf8('1'), told);
  rig.pass(RETRIES_US);
  const value = new Uint8Array(8 * 1024 * 1024);
  for (let n = 1; n <= 9; n++) set(engine, `k${n}`, value, told);
  expect(told).toEqual(['k8 NO_SPACE', 'k9 NO_SPACE']);
  rig.disk.restoreSpace();
  rig.pass(10 * RETRIES_US);
  expect(told.slice(2)).toEqual(['first done', ...[1, 2, 3, 4, 5, 6, 7].map((n) => `k${n} done`)]);
});

it('also refuses a writeDecided call when the queue is full', () => {
  const rig = new EngineRig('too much decided');
  const engine = rig.mustOpen();
  const told: string[] = [];
  rig.disk.lack('space-at-sync');
  set(engine, 'first', utf8('1'), told);
  rig.pass(RETRIES_US);
  const decideTo = (key: string): void => {
    const decide = (): Write => ({ type: 'set', bucket: 'b', key: utf8(key), value: utf8('1') });
    const done = (outcome: Outcome<unknown>): void =>
      void told.push(`${key} ${outcome.ok ? 'done' : 'refused'}`);
    engine.writeDecided(decide, 'sync', done, 30 * 1024 * 1024);
  };
  for (const key of ['a', 'b', 'c']) decideTo(key);
  expect(told).toEqual(['c refused']);
  rig.disk.restoreSpace();
  rig.pass(RETRIES_US);
  expect(told.slice(1)).toEqual(['first done', 'a done', 'b done']);
});
