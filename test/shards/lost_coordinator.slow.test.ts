/** The locks of a dead coordinator go as soon as the shards' leaders have lost it, however long they were to last. */
import { expect, it, vi } from 'vitest';
import { DEFAULT_TIMING } from '../../src/raft/core.ts';
import { DEFAULT_FLOW } from '../../src/raft/flow.ts';
import { keyIn, ShardRig } from './rig.ts';

const KEYS = [keyIn(0, 2, 'a'), keyIn(1, 2, 'b')];
const TRANSFER = ['MULTI', ...KEYS.map((key) => `INCR ${key}`), 'EXEC'];

it.each([0, 7, 14, 21])(
  'frees contended keys whose coordinator is killed %i ms into its transactions',
  (ms) => {
    const rig = new ShardRig(3);
    rig.operate('SHARD SPLIT INTO 2');
    const leaders = rig
      .client()
      .shards()
      .map(({ leader }) => leader);
    const [coordinator] = [1, 2, 3].filter((id) => !leaders.includes(id));
    const survivor = rig.client(leaders[0]);
    for (let count = 0; count < 8; count++)
      rig.client(coordinator).send(...Array(1000).fill(TRANSFER).flat());
    rig.run(50 + ms);
    const isLocked = () => rig.shardsOf(leaders[0]).map.all.some(({ state }) => state?.intents.size);
    for (let waited = 0; waited < 20 && !isLocked(); waited++) rig.run(1);
    expect(isLocked()).toBe(true);

    rig.kill(coordinator);
    const { clock } = rig.shardsOf(leaders[0]).options;
    const startMs = clock.monotonicMs();
    const [first, second] = survivor.pipeline(...TRANSFER)[3];
    expect(first).toBe(second);
    expect(clock.monotonicMs() - startMs).toBeLessThan(2 * DEFAULT_TIMING.electionTimeoutMs);
    rig.expectNoFailure();
  },
);

it('keeps the locks of a coordinator that still sends, though a firewall refuses connections to it', () => {
  const rig = new ShardRig(3);
  rig.operate('SHARD SPLIT INTO 2');
  const [{ leader }] = rig.client().shards();
  const coordinator = (leader % 3) + 1;
  const { map, peers } = rig.shardsOf(leader);
  const [shard] = map.all;
  const { network } = rig;
  const acceptor = network.acceptor.bind(network);
  vi.spyOn(network, 'acceptor').mockImplementation((host, port) =>
    host === `node${coordinator}` ? null : acceptor(host, port),
  );
  network.resetConnections(`node${leader}`, `node${coordinator}`);
  rig.run(2000);
  expect(peers.isUp(coordinator)).toBe(false);

  const { first: home, end, epoch } = shard;
  const lock = { txn: `${coordinator}.1`, home, end, epoch, locks: null, guards: [], points: [] };
  shard.router.route([{ type: 'txn-prepare', ...lock, patienceMs: 5000, waits: false }], () => {});
  rig.run(2000);
  expect(shard.state?.intents.size).toBe(1);
  rig.kill(coordinator);
  rig.run(2 * DEFAULT_TIMING.electionTimeoutMs);
  expect(shard.state?.intents.size).toBe(0);
});

it('an overloaded leader takes the entries that free locks', () => {
  const rig = new ShardRig(3, { flow: { ...DEFAULT_FLOW, uncommittedBytesMax: 1 } });
  rig.operate('SHARD SPLIT INTO 2');
  const [{ router, epoch }] = rig.shardsOf(rig.client().shards()[0].leader).map.all;
  const requests = [
    { type: 'tick' },
    { type: 'tick' },
    { type: 'txn-finish', txn: '1.1', commits: false },
    { type: 'txn-inquire', txn: '1.2', epoch },
  ] as const;
  const types: string[] = [];
  for (const [at, request] of requests.entries())
    router.route([request], ([result]) => {
      types[at] = result.type === 'error' ? result.code : result.type;
    });
  rig.run(200);
  expect(types).toEqual(['ok', 'overloaded', 'ok', 'flag']);
});

it('a transaction that is aborted while it waits for a lock never gets it', () => {
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 2');
  const { map, gossip } = rig.shardsOf(1);
  const [shard] = map.all;
  const [holder, waiter] = [0, 1].map((number) => `1.${gossip.process.toString(36)}.0.${number}`);
  const { first: home, end, epoch, router } = shard;
  const lock = { home, end, epoch, locks: null, guards: [], points: [], patienceMs: 5000, waits: true };
  const requests = [
    { type: 'txn-prepare', txn: holder, ...lock },
    { type: 'txn-prepare', txn: waiter, ...lock },
    { type: 'txn-finish', txn: waiter, commits: false },
    { type: 'txn-finish', txn: holder, commits: false },
  ] as const;
  const counts = requests.map((request) => {
    router.route([request], () => {});
    rig.run(50);
    return shard.state?.intents.size;
  });
  expect(counts).toEqual([1, 1, 1, 0]);
});
