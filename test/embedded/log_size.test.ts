import { expect, it } from 'vitest';
import { request } from '../kinds/collection/random_log.ts';
import { EngineRig } from './rig.ts';

const MIB = 1024 * 1024;

it('keeps the log short when large writes only change a resident record', () => {
  const rig = new EngineRig('log size', { segmentBytes: MIB / 4, store: { memtableBytes: MIB / 4 } });
  const engine = rig.mustOpen();
  const field = 'f'.repeat(20_000);
  for (let count = 0; count < 500; count++) {
    engine.write(request('HINCRBY', 'hash', field, 1) as never, 'sync', () => {});
    rig.pass(5000);
  }
  expect(engine.statistics().logBytes).toBeLessThan(3 * MIB);
  expect(engine.store.statistics().flushes).toBeLessThan(10);
  rig.crash();
  const read = rig.mustOpen().machine.read(request('HGET', 'hash', field) as never, 0);
  expect(read).toEqual({ type: 'value', value: new TextEncoder().encode('500') });
});
