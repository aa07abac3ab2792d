/** A connection's stale reads never go back in time, although the proxy changes its node. */
import { describe, expect, it } from 'vitest';
import { ProxyRig } from './rig.ts';

function cut(rig: ProxyRig, one: string, other: string): void {
  rig.network.block(one, other);
  rig.network.block(other, one);
  rig.network.resetConnections(one, other);
}

describe.each([
  [1, 'CONSISTENCY STALE', 'GET k'],
  [1, 'PING', 'READ STALE REV GET k'],
  [2, 'CONSISTENCY STALE', 'MGET k a b'],
])('with %i shards, %s and %s', (shards, setting, read) => {
  it('waits for a node that lags behind the last one', () => {
    const rig = new ProxyRig(shards);
    const client = rig.application();
    client.pipeline('SET k old', setting);
    const ids = rig.machines.map(({ id }) => id);
    const lagging = ids.find((id) => !rig.shardsOf(id).map.all.some(({ leader }) => leader === id));
    const others = ids.filter((id) => id !== lagging);
    expect(rig.client(lagging).pipeline(setting, read).flat()).toContain('old');
    for (const id of others) rig.network.block(`node${id}`, `node${lagging}`);
    expect(client.pipeline('SET k new', read).flat()).toContain('new');

    for (const id of others) cut(rig, 'proxy', `node${id}`);
    client.send(read);
    rig.run(3000);
    for (const id of others) rig.network.unblock(`node${id}`, `node${lagging}`);
    expect([client.next()].flat()).toContain('new');
  });
});

it('stale reads need no majority while their node stays', () => {
  const rig = new ProxyRig();
  const client = rig.application();
  client.pipeline('SET k v', 'CONSISTENCY STALE', 'GET k');
  const leader = rig.leader();
  for (const { id } of rig.machines) if (id !== leader) rig.kill(id);
  expect(client.pipeline('GET k', 'GET k')).toEqual(['v', 'v']);
  expect(rig.application().ask('READ STALE GET k')).toBe('v');
});
