/** Planted bugs in reads without locks, and in shared rounds. */
import type { Mutant } from '../mutant.ts';

export const ROUND_MUTANTS: readonly Mutant[] = [
  {
    name: 'read-ignores-changes',
    what: 'a read across shards does not check whether its keys have changed',
    file: 'src/kv/shard/checked_read.ts',
    find: 'if (live.journal.mayHaveChanged(names, since)) return changed;',
    replace: '',
  },
  {
    name: 'read-ignores-deletes',
    what: 'a read across shards takes a deleted key for unchanged',
    file: 'src/kv/changes/journal.ts',
    find: 'isWanted(key);',
    replace: '(kind === ChangeKind.Key && isWanted(key));',
  },
  {
    name: 'read-ignores-expiry',
    what: 'a read across shards takes a key that has just expired for unchanged',
    file: 'src/kv/shard/checked_read.ts',
    find: 'record !== null && awaitsSweep(',
    replace: 'record !== null && since < 0 && awaitsSweep(',
  },
  {
    name: 'read-across-ignores-locks',
    what: 'a read across shards passes the locks of a committed transaction',
    file: 'src/kv/operations/footprint.ts',
    find: 'return footprint.some((key) => isLocked(',
    replace: "return request.type !== 'txn-read' && footprint.some((key) => isLocked(",
  },
  {
    name: 'round-touches-unlocked-keys',
    what: 'a script uses any key of a shard in which its round has some lock',
    file: 'src/server/cluster/transactions/locked_shards.ts',
    find: 'locked.keys.has(lockName(key))',
    replace: 'locked.keys.size > 0',
  },
  {
    name: 'carried-writes-not-repeated',
    what: 'a home that repeats its decision leaves out the writes',
    file: 'src/server/cluster/transactions/two_phase_commit.ts',
    find: 'yield* finish(txn, shards, decision)',
    replace: 'yield* finish(txn, shards, { ...decision, writes: [] })',
  },
  {
    name: 'carried-writes-not-answered',
    what: 'a home that is asked for its decision leaves out the writes',
    file: 'src/kv/shard/intents.ts',
    find: "if (writes.length === 0) return { type: 'flag'",
    replace: "if (writes.length >= 0) return { type: 'flag'",
  },
  {
    name: 'unconfirmed-decision-forgotten',
    what: 'the next commit forgets a decision that a shard has not confirmed',
    file: 'src/server/cluster/transactions/two_phase_commit.ts',
    find: '!hasCommitted || !isConfirmed ||',
    replace: '!hasCommitted ||',
  },
  {
    name: 'repeat-without-its-lane',
    what: "a node repeats a lost coordinator's writes under another number",
    file: 'src/server/cluster/transactions/coordinators.ts',
    find: 'const repeat = { requests, requester, lane };',
    replace:
      'const repeat = { requests, requester, lane: { ...lane, once: { ...once, number: once.number + 1 } } };',
  },
  {
    name: 'own-lane-shared',
    what: 'writes that travel at the same time share a lane',
    file: 'src/server/cluster/transactions/own_lanes.ts',
    find: 'this.#free.pop() ?? this.#count++',
    replace: 'this.#count',
  },
  {
    name: 'frozen-coordinator-awaited',
    what: 'a node waits for a coordinator that has fallen silent',
    file: 'src/server/cluster/transactions/round_exchange.ts',
    find: 'heardAtMs < oldestMs || !peers',
    replace: 'heardAtMs < 0 || !peers',
  },
  {
    name: 'frozen-coordinator-keeps-locks',
    what: 'the locks of a silent coordinator last for their whole patience',
    file: 'src/server/cluster/placement/shard_upkeep.ts',
    find: 'peers.watch.silentMs(coordinator) >= electionTimeoutMs',
    replace: 'false',
  },
  {
    name: 'commit-learned-beyond-match',
    what: "a coordinator's replica commits entries that it does not have",
    file: 'src/raft/follower.ts',
    find: 'Math.min(index, this.#matchIndex)',
    replace: 'index',
  },
];
