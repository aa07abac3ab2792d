/** A SCAN cursor works at every node, as a pool of connections behind a balancer needs. */
import { describe, expect, it } from 'vitest';
import { type ShardClient, ShardRig } from '../shards/rig.ts';

const KEYS = Array.from({ length: 12 }, (_none, at) => `session:user:${at + 10}`);
const PAGE = "return redis.call('scan', ARGV[1], 'count', 1)";
const NODES = [1, 2, 3];

type Reader = (client: ShardClient, cursor: string) => [string, string[]];

const plain: Reader = (client, cursor) => client.ask(`SCAN ${cursor} COUNT 1`);
const inScript: Reader = (client, cursor) => client.ask(['EVAL', PAGE, '0', cursor]);
const inMulti: Reader = (client, cursor) => client.pipeline('MULTI', `SCAN ${cursor} COUNT 1`, 'EXEC')[2][0];

function filled(): ShardRig {
  const rig = new ShardRig(3);
  expect(rig.client().ask(['MSET', ...KEYS.flatMap((key) => [key, 'v'])])).toBe('OK');
  return rig;
}

/** Returns the keys of all pages. */
function scan(page: (cursor: string, at: number) => [string, string[]]): string[] {
  const keys: string[] = [];
  for (let [cursor, at] = ['0', 0]; at === 0 || cursor !== '0'; at++) {
    const reply = page(cursor, at);
    expect(reply).toEqual([expect.stringMatching(/^\d+$/), expect.any(Array)]);
    expect(Number(reply[0])).toBeLessThan(2 ** 53);
    cursor = reply[0];
    keys.push(...reply[1]);
  }
  return keys;
}

/** Loses the messages that bring new cursors to a node, as if its client were always faster. */
function dropNews(rig: ShardRig, id: number): void {
  const { bus } = rig.machine(id).node?.internals.peers ?? expect.unreachable();
  const deliver = bus.deliver.bind(bus);
  bus.deliver = (from, message) => message[0] === 60 || deliver(from, message);
}

describe('a scan whose pages go to different nodes', () => {
  it.each(['arrive', 'are late'])('returns each key once if the news of its cursors %s', (news) => {
    const rig = filled();
    if (news === 'are late') for (const id of NODES) dropNews(rig, id);
    const clients = NODES.map((id) => rig.client(id));
    for (const readers of [[plain], [inScript], [inMulti], [plain, inScript]])
      expect(scan((cursor, at) => readers[at % readers.length](clients[at % 3], cursor))).toEqual(KEYS);
  });

  it('goes on while the cluster is split', () => {
    const rig = filled();
    const keys = scan((cursor, at) => {
      if (at === 4) rig.operate('SHARD SPLIT INTO 4');
      return plain(rig.client(NODES[at % 3]), cursor);
    });
    expect(keys).toEqual(KEYS);
  });

  it('goes on after the leader, which gave the cursor, is killed, and after each node has restarted', () => {
    const rig = filled();
    const leader = rig.leader();
    const [cursor] = plain(rig.client(leader), '0');
    const [ofScript] = inScript(rig.client(leader), '0');
    rig.client(leader).ask(`SET stored ${ofScript}`);
    rig.kill(leader);
    const other = rig.client(rig.leader());
    const stored = "return redis.call('scan', redis.call('get', 'stored'), 'count', 1)";
    expect(other.ask(['EVAL', stored, '0'])[1]).toEqual([KEYS[1]]);
    for (const id of [leader, ...NODES.filter((one) => one !== leader)]) {
      if (id !== leader) rig.kill(id);
      rig.boot(id);
      rig.run(2000);
    }
    expect(plain(rig.client(leader), cursor)[1]).toEqual([KEYS[1]]);
  });

  it('refuses a cursor that no node knows, or that another user got, and keeps the order of replies', () => {
    const rig = filled();
    const [cursor] = plain(rig.client(1), '0');
    const unknown = expect.stringContaining('is not known here: begin the scan again');
    const client = rig.client(2);
    expect(client.pipeline('SET a 1', `SCAN ${2 ** 52}`, 'GET a')).toEqual(['OK', unknown, '1']);
    client.pipeline('ACL SETUSER ann on nopass ~* +@all', 'AUTH ann x');
    expect(plain(client, cursor)).toEqual(unknown);
  });

  it('continues HSCAN, SSCAN and ZSCAN too', () => {
    const rig = new ShardRig(3);
    const clients = NODES.map((id) => rig.client(id));
    const members = Array.from({ length: 300 }, (_none, at) => `member:${at + 100}`);
    clients[0].pipeline(
      ['HSET', 'H', ...members.flatMap((member) => [member, '1'])],
      ['ZADD', 'Z', ...members.flatMap((member) => ['1', member])],
      ['SADD', 'S', ...members],
    );
    for (const key of 'HSZ') {
      let pages = 0;
      const items = scan((cursor) => clients[pages++ % 3].ask(`${key}SCAN ${key} ${cursor} COUNT 50`));
      expect(items.filter((item) => item !== '1').sort()).toEqual(members);
      expect(pages).toBeGreaterThan(2);
    }
  });
});
