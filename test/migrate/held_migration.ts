/** A running cluster with the records of an earlier release, as just after its upgrade. */
import { expect, onTestFinished, vi } from 'vitest';
import type { Request } from '../../src/kv/requests/request.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import { StateMachine } from '../../src/kv/state_machine.ts';
import { routeAside } from '../../src/server/cluster/pipeline.ts';
import type { ShardRig } from '../shards/rig.ts';

/** No leader proposes a tick that migrates, until the returned function is called. */
export function holdMigration(): () => void {
  const held = vi.spyOn(StateMachine.prototype, 'hasOldForms', 'get').mockReturnValue(false);
  const release = (): void => held.mockRestore();
  onTestFinished(release);
  return release;
}

export function applyOld(rig: ShardRig, request: Request): void {
  const results: Result[] = [];
  routeAside(rig.shardsOf(1), request, (result) => results.push(result));
  rig.run(1000);
  expect(results).toEqual([{ type: 'ok' }]);
}
