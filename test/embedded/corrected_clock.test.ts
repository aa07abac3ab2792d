/** An embedded store that was once opened with a wrong clock. */
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import type { Engine } from '../../src/embedded/engine.ts';
import { storeKey } from '../../src/kv/records/key_space.ts';
import type { Expiry } from '../../src/kv/requests/request.ts';
import { EngineRig } from './rig.ts';

const HOUR_MS = 3_600_000;

function openStore() {
  const rig = new EngineRig('corrected', {});
  let engine: Engine = rig.mustOpen();
  const put = (name: string, expiry: Expiry): void => {
    const fields = {
      key: utf8(name),
      value: utf8('v'),
      condition: { type: 'always' },
      answer: 'status',
    } as const;
    rig.process.run(() => engine.write({ type: 'set-if', bucket: 'b', expiry, ...fields }, 'sync', () => {}));
    rig.pass(100_000);
  };
  const expiryOf = (name: string): number | null => {
    const found = engine.find(storeKey('b', utf8(name)), null);
    return found && engine.toWallMs(found.expiresAtMs);
  };
  const reopen = (jumpMs: number): void => {
    rig.process.run(() => engine.close(() => {}));
    rig.pass(100_000);
    rig.clock.jumpWallMs(jumpMs);
    engine = rig.mustOpen();
  };
  return { rig, put, expiryOf, reopen, machine: () => engine.machine };
}

it.each([9 * HOUR_MS, -9 * HOUR_MS])(
  'is right again after a start with a clock that was %i ms off',
  (offMs) => {
    const { rig, put, expiryOf, reopen } = openStore();
    put('first', { type: 'after', ms: 1000 });
    reopen(offMs);
    put('gone', { type: 'after', ms: 10 });
    put('lock', { type: 'after', ms: 60_000 });
    reopen(-offMs);
    const atMs = Math.floor(rig.clock.wallMs()) + HOUR_MS;
    put('new', { type: 'at', ms: atMs });
    expect([expiryOf('gone'), expiryOf('new')]).toEqual([null, atMs]);
    expect(Math.abs((expiryOf('lock') ?? 0) - rig.clock.wallMs() - 60_000)).toBeLessThan(1000);
    reopen(HOUR_MS - 2000);
    expect([expiryOf('lock'), expiryOf('new')]).toEqual([null, atMs]);
    rig.pass(2_000_000);
    expect(expiryOf('new')).toBeNull();
    reopen(-HOUR_MS);
    expect(expiryOf('new')).toBeNull();
  },
);

it.each(['open', 'closed'])(
  'has its earlier deadlines again after the clock is corrected while it is %s',
  (state) => {
    const { rig, put, expiryOf, reopen } = openStore();
    const atMs = Math.floor(rig.clock.wallMs()) + 24 * HOUR_MS;
    const names = Array.from({ length: 600 }, (_none, at) => `old${at}`);
    for (const name of names) put(name, { type: 'at', ms: atMs });
    put('gone', { type: 'after', ms: HOUR_MS });
    reopen(9 * HOUR_MS);
    put('lock', { type: 'after', ms: 60_000 });
    reopen(0);
    if (state === 'closed') reopen(-9 * HOUR_MS);
    else rig.clock.jumpWallMs(-9 * HOUR_MS);
    rig.pass(2_000_000);
    expect(new Set(names.map(expiryOf))).toEqual(new Set([atMs]));
    expect(expiryOf('gone')).toBeNull();
    expect(Math.abs((expiryOf('lock') ?? 0) - rig.clock.wallMs() - 58_000)).toBeLessThan(1000);
  },
);

it.each([
  [29, 5000],
  [31, 0],
])('puts a deadline off, if the clock is set back %i days after a start, by %i ms', (days, byMs) => {
  const { rig, put, reopen, machine } = openStore();
  put('old', { type: 'after', ms: 40 * 24 * HOUR_MS });
  reopen(9 * HOUR_MS);
  const fork = machine().fork();
  const storedMs = (): number => fork.reading().keys.find('b', utf8('old'))?.expiresAtMs ?? 0;
  const beforeMs = storedMs();
  const timeMs = Math.floor(rig.clock.wallMs()) + days * 24 * HOUR_MS;
  const write = { type: 'tick', wallOffsetMs: 5000, restores: true } as const;
  fork.applyWrite(fork.appliedIndex + 1, { timeMs, write }, 'not-wanted');
  expect(storedMs() - beforeMs).toBe(byMs);
});
