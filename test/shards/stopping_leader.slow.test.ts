/** A stopping node refuses all requests, so it must not stay the leader of anything. */
import { expect, it } from 'vitest';
import { ShardRig } from './rig.ts';

it('a node that is made the leader while it stops hands over again', () => {
  const rig = new ShardRig(3);
  const admin = rig.client(rig.leader());
  const { id, node, process } = rig.machine((rig.leader() % 3) + 1);
  expect(admin.ask('INCR n')).toBe(1);
  // The node waits a while for this client's next request.
  rig.client(id).ask('GET n');
  process.run(() => node?.stop(() => {}));
  expect(admin.ask(`MEMBER TRANSFER ${id}`)).toBe('OK');
  rig.run(10);
  const startUs = rig.scheduler.nowUs;
  expect(admin.ask('INCR n')).toBe(2);
  expect(rig.scheduler.nowUs - startUs).toBeLessThan(80_000);
});
