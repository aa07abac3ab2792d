/** Each node is a sentinel, and all name one master. Real clients are in test/process/clients. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { NodeOptions } from '../../src/server/options/node_options.ts';
import { ShardClient, ShardRig } from '../shards/rig.ts';

const SENTINEL_PORT = 26_379;
const ASK = 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster';

function start(nodes: number, options: Partial<NodeOptions> = {}) {
  const rig = new ShardRig(nodes, { sentinelPort: SENTINEL_PORT, ...options });
  const leader = Number(rig.client().fields('INFO').leader);
  const [one, other] = [1, 2, 3].filter((id) => id !== leader);
  return { rig, leader, one, other };
}

describe.each([9000, SENTINEL_PORT])('at port %d', (port) => {
  it('all nodes name the leader, and announce its successor under the names in use', () => {
    const { rig, leader, one, other } = start(3, { sentinelNames: ['jobs'] });
    const at = (id: number) => new ShardClient(rig, id, port);
    const names = (words: string) =>
      at(one)
        .ask(`SENTINEL ${words}`)
        .map((fields: string[]) => fields[1]);
    expect(at(leader).ask('SENTINEL MASTER cache')).toContain(`node${leader}`);
    for (const id of [1, 2, 3])
      expect(at(id).ask('sentinel get-master-addr-by-name jobs')).toEqual([`node${leader}`, '9000']);
    expect(names('MASTERS')).toEqual(['jobs']);
    expect(names('REPLICAS jobs')).toEqual([one, other].map((id) => `node${id}:9000`));
    expect(names('SENTINELS jobs')).toEqual([leader, other].sort().map((id) => `node${id}:${port}`));
    expect(at(one).ask('SENTINEL FAILOVER jobs')).toMatch(/^-ERR .*MEMBER TRANSFER/);

    const [byChannel, byPattern, late] = [at(one), at(other), at(one)];
    byChannel.ask('SUBSCRIBE +switch-master');
    byPattern.ask('PSUBSCRIBE *-master');
    late.ask('SENTINEL MASTER jobs');
    rig.kill(leader);
    rig.run(2000);
    const [successor] = at(one).ask('SENTINEL GET-MASTER-ADDR-BY-NAME jobs');
    expect([`node${one}`, `node${other}`]).toContain(successor);
    late.ask('SUBSCRIBE +switch-master');
    for (const name of ['jobs', 'cache']) {
      const event = ['+switch-master', `${name} node${leader} 9000 ${successor} 9000`];
      for (const client of [byChannel, late]) expect(client.next()).toEqual(['message', ...event]);
      expect(byPattern.next()).toEqual(['pmessage', '*-master', ...event]);
    }
    expect(names('REPLICAS jobs')).toHaveLength(1);
    expect(byChannel.ask('PING')).toEqual(['pong', '']);
    expect(byPattern.ask('PUNSUBSCRIBE')).toEqual(['punsubscribe', '*-master', 0]);

    rig.kill(other);
    rig.run(5000);
    expect(at(one).ask(ASK)).toMatch(/^-(ERR|CLUSTERDOWN) no leader$/);
    rig.expectNoFailure();
  });

  it("announces a master's death and return with the events of Redis' sentinels", () => {
    const { rig, leader, one } = start(3);
    const client = new ShardClient(rig, one, port);
    client.pipeline(ASK, 'PSUBSCRIBE *');
    rig.kill(leader);
    rig.run(2000);
    const successor = rig.leader();
    rig.boot(leader);
    const replica = (id: number) => `slave node${id}:9000 node${id} 9000 @ mymaster node${successor} 9000`;
    const events = [
      ['+sdown', `master mymaster node${leader} 9000`],
      ['+switch-master', `mymaster node${leader} 9000 node${successor} 9000`],
      ...[1, 2, 3].filter((id) => id !== successor).map((id) => ['+slave', replica(id)]),
      ['+sdown', replica(leader)],
      ['-sdown', replica(leader)],
    ];
    expect(events.map(() => client.next().slice(2))).toEqual(events);
  });
});

it("keeps the event from an application's pattern while nobody uses Sentinel", () => {
  const { rig, leader, one } = start(3);
  const [byChannel, byPattern] = [rig.client(one), rig.client(one)];
  byChannel.ask('SUBSCRIBE +switch-master');
  byPattern.ask('PSUBSCRIBE *');
  rig.client().ask(`MEMBER TRANSFER ${one}`);
  expect(byChannel.next()[2]).toBe(`mymaster node${leader} 9000 node${one} 9000`);
  expect(byPattern.ask('PING')).toEqual(['pong', '']);
});

describe('the sentinel port', () => {
  it('needs no login, and reaches neither keys nor the messages of clients', () => {
    const { rig } = start(1);
    const [owner, guest] = [rig.client(), new ShardClient(rig, 1, SENTINEL_PORT)];
    owner.ask('ACL SETUSER default >secret');
    expect(owner.ask(ASK)).toMatch(/^-NOAUTH/);
    for (const client of [owner, guest]) expect(client.ask('AUTH secret')).toBe('OK');
    expect(guest.ask('ROLE')).toEqual(['sentinel', ['mymaster']]);
    for (const command of ['GET k', 'PUBLISH +switch-master x', 'CLIENT LIST', 'ACL LIST'])
      expect(guest.ask(command)).toMatch(/^-ERR unknown command .* sentinel port/);
    const listener = new ShardClient(rig, 1, SENTINEL_PORT);
    expect(listener.ask(ASK)).toEqual(['node1', '9000']);
    listener.ask('PSUBSCRIBE *');
    expect(owner.ask('PUBLISH +switch-master private')).toBe(0);
    // A stranger at the first port would be closed by now.
    rig.run(12_000);
    expect(listener.ask('PING')).toEqual(['pong', '']);
  });

  it('answers any sequence of words', async () => {
    const { rig } = start(1);
    const word = fc.constantFrom(
      ...'SENTINEL MASTER MASTERS SUBSCRIBE PSUBSCRIBE UNSUBSCRIBE CLIENT ID HELP HELLO 2 3 AUTH INFO ROLE PING SET ['.split(
        ' ',
      ),
    );
    await fc.assert(
      fc.property(fc.array(fc.array(word, { minLength: 1, maxLength: 3 })), (commands) => {
        const guest = new ShardClient(rig, 1, SENTINEL_PORT);
        guest.send(...commands, 'PING last');
        rig.run(10);
        guest.raw.endSending();
        rig.run(10);
        expect(guest.raw.isClosed).toBe(true);
        expect(guest.raw.take()).toMatch(/last\r\n$/);
      }),
      { seed: 1 },
    );
  });
});
