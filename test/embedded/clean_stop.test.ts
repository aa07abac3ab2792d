/** Closing a store leaves no log to replay, and does not depend on that flush. */
import { expect, it } from 'vitest';
import { LAST_FLUSH_MS_MAX } from '../../src/lsm/close_flushed.ts';
import type { RunBuilder } from '../../src/lsm/run_builder.ts';
import { bucketOf, EngineRig, settled } from './rig.ts';

const STUCK_THREAD: RunBuilder = { prepare() {}, build: () => ({ steps: 0, stop() {} }) };

/** Closes a store with one value, and opens it again. */
async function restart(value: string, runBuilder: RunBuilder | null, beforeClose = (_rig: EngineRig) => {}) {
  const rig = new EngineRig('clean stop', { store: { runBuilder } });
  const engine = rig.mustOpen();
  await settled(rig, bucketOf(engine).put('k', value));
  beforeClose(rig);
  const startUs = rig.scheduler.nowUs;
  let tookMs = Number.NaN;
  engine.close((error) => {
    if (error === null) tookMs = (rig.scheduler.nowUs - startUs) / 1000;
  });
  rig.pass(60_000_000);
  expect(rig.process.holdings.timers).toBe(0);
  rig.crash();
  const reopened = rig.mustOpen();
  expect(bucketOf(reopened).get('k')).toBe(value);
  return { tookMs, tail: reopened.store.appliedIndex - reopened.store.flushedIndex };
}

it('flushes a little data without starting a thread', async () => {
  expect(await restart('v', STUCK_THREAD)).toMatchObject({ tail: 0 });
});

it('closes at once on a full disk', async () => {
  const { tookMs, tail } = await restart('v'.repeat(50_000), null, (rig) => rig.disk.fill(8192));
  expect([tookMs < 100, tail]).toEqual([true, 1]);
});

it('gives up a flush that takes too long', async () => {
  const { tookMs, tail } = await restart('v'.repeat(2 ** 21), STUCK_THREAD);
  expect([tookMs < LAST_FLUSH_MS_MAX + 100, tail]).toEqual([true, 1]);
});
