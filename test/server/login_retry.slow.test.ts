import { expect, it } from 'vitest';
import { ShardRig } from '../shards/rig.ts';

it.each([
  ['its user is created', 'ACL SETUSER other on'],
  ['its password is set', 'ACL SETUSER app on >old'],
])('a login succeeds once %s, though the same one has just failed', (_when, before) => {
  const rig = new ShardRig(1);
  const [admin, early, late] = [rig.client(), rig.client(), rig.client()];
  expect(admin.ask(before)).toBe('OK');
  early.send('AUTH app new');
  rig.run(5);
  expect(admin.ask('ACL SETUSER app on >new')).toBe('OK');
  expect(early.poll()).toBeUndefined();
  expect(late.ask('AUTH app new')).toBe('OK');
});
