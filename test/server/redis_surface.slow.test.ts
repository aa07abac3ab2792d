/** Commands and fields of Redis 7.2 about connections and the server, whose replies depend on the node's state. */
import { describe, expect, it } from 'vitest';
import { ShardRig } from '../shards/rig.ts';

const USAGE = {
  id: 7,
  os: 'Linux 6 x86_64',
  memoryBytes: 1.5 * 2 ** 20,
  peakBytes: 2 ** 31,
  machineBytes: 2 ** 34,
  userSeconds: 1,
  systemSeconds: 1,
};

describe('a killed client', () => {
  it.each(['CLIENT KILL USER ann', 'ACL DELUSER ann'])('is unlisted at once after %s', (killing) => {
    const rig = new ShardRig(1);
    const [victim, operator] = [rig.client(), rig.client()];
    expect(victim.pipeline('ACL SETUSER ann on >pw +@all', 'AUTH ann pw')).toEqual(['OK', 'OK']);
    const [count, list, again] = operator.pipeline(killing, 'CLIENT LIST', 'CLIENT KILL TYPE normal');
    expect([count, list.match(/^id=/gm).length, again]).toEqual([1, 1, 0]);
    expect(operator.fields('INFO clients').connected_clients).toBe('1');
  });
});

describe('a node', () => {
  it('has the fields of INFO that libraries read', () => {
    const rig = new ShardRig(1, { processUsage: () => USAGE });
    const client = rig.client();
    client.pipeline('SET a 1 PX 10', 'SET b 1 PX 10', 'SET c 1 PX 10', 'DEL c', 'SET d 1 EX 99');
    rig.run(2000);
    expect(client.fields('INFO')).toMatchObject({
      arch_bits: '64',
      os: USAGE.os,
      run_id: expect.stringMatching(/^[0-9a-f]{40}$/),
      used_memory_human: '1.50M',
      used_memory_peak_human: '2.00G',
      total_system_memory: String(2 ** 34),
      maxmemory_human: '0B',
      expired_keys: '2',
    });
    client.pipeline(...Array(199).fill('PING'));
    rig.run(2000);
    expect(Number(client.fields('INFO').instantaneous_ops_per_sec)).toBeCloseTo(100, -1);
  });

  it('answers WAITAOF, and names the replicas of its master', () => {
    const rig = new ShardRig(3);
    const [leader, follower] = [rig.leader(), (rig.leader() % 3) + 1].map((id) => rig.client(id));
    expect(follower.pipeline('SET a 1', 'WAITAOF 1 1 0')).toEqual(['OK', [1, 1]]);
    expect(follower.ask('CLUSTER MYSHARDID')).toBe(leader.ask('CLUSTER MYSHARDID'));
    const [master, replica] = [leader, follower].map((one) => one.ask('CLUSTER MYID'));
    const lines = leader.ask(`CLUSTER REPLICAS ${master}`);
    expect(lines).toHaveLength(2);
    expect(lines).toContainEqual(expect.stringContaining(replica));
    expect(leader.ask(`CLUSTER REPLICAS ${replica}`)).toBe('-ERR The specified node is not a master');
    expect(leader.ask('CLIENT HELP')).toContain('CLIENT UNBLOCK');
  });
});

describe('a user with %W for a key', () => {
  const rig = new ShardRig(1);
  const [admin, ann] = [rig.client(), rig.client()];
  admin.ask('ACL SETUSER ann on nopass +@all ~own %W~drop* %R~view');
  ann.ask('AUTH ann x');
  const isAllowed = (line: string): boolean => {
    const isRefused = String(ann.ask(line)).startsWith('-NOPERM');
    expect(admin.ask(`ACL DRYRUN ann ${line}`) === 'OK', line).toBe(!isRefused);
    return !isRefused;
  };

  it.each([
    'COPY from to',
    'RENAME from to',
    'RENAMENX from to',
    'LMOVE from to LEFT LEFT',
    'BRPOPLPUSH from to 0.01',
    'SMOVE from to m',
    'SUNIONSTORE to from',
    'ZINTERSTORE to 1 from',
    'ZRANGESTORE to from 0 1',
    'SORT from STORE to',
    'BITOP NOT to from',
  ])('may use it as the destination of %s, but not as the source', (form) => {
    const may = (from: string, to: string) => isAllowed(form.replace('from', from).replace('to', to));
    expect([may('own', 'drop'), may('drop', 'own'), may('drop', 'drop2'), may('own', 'view')]).toEqual([
      true,
      false,
      false,
      false,
    ]);
  });

  it('may not merge into it, since PFMERGE reads its destination', () => {
    expect(isAllowed('PFMERGE drop own')).toBe(false);
  });
});
