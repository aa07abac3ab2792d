/** Planted bugs in splits, moves and transactions over several shards. */
import type { Mutant } from '../mutant.ts';

export const SHARD_MUTANTS: readonly Mutant[] = [
  {
    name: 'stale-map-trusted',
    what: 'a shard executes requests for keys that it has given away',
    file: 'src/kv/operations/footprint.ts',
    find: '  for (const { key } of footprint) if (!hasKey(state, key)) return WRONG_SHARD;\n',
    replace: '',
  },
  {
    name: 'parent-serves-reads',
    what: 'a shard answers reads of keys that it has given away',
    file: 'src/kv/state_machine.ts',
    find: '    if (refusal !== null) return refusal;\n    const result = this.#guarded(',
    replace:
      "    if (refusal?.type === 'error' && refusal.reason === 'locked') return refusal;\n    const result = this.#guarded(",
  },
  {
    name: 'split-before-fork',
    what: 'a replica applies a split before the new shard is on its disk',
    file: 'src/server/cluster/shards/shard_replicas.ts',
    find: 'configuration });\n    return false;',
    replace: 'configuration });\n    return true;',
  },
  {
    name: 'missed-split-stays-missing',
    what: 'a replica that skipped a split by a snapshot never gets the new shard',
    file: 'src/server/cluster/shards/shard_replicas.ts',
    find: '    this.#create(shard, null);',
    replace:
      '    if (shard.report?.learners.includes(this.#options.shared.options.id)) this.#create(shard, null);',
  },
  {
    name: 'decided-twice',
    what: 'a home that has aborted a transaction tells its coordinator that it has committed',
    file: 'src/kv/shard/intents.ts',
    find: '  if (intent === undefined) return NOTHING;\n  let hasCommitted',
    replace:
      "  if (intent === undefined) return { type: 'list', items: [{ type: 'flag', value: true }, OK] };\n  let hasCommitted",
  },
  {
    name: 'commit-reported-as-abort',
    what: 'a home that is asked about a committed transaction says that it was aborted',
    file: 'src/kv/shard/intents.ts',
    find: '      if (decision !== undefined) return answerOf(decision);\n',
    replace: '',
  },
  {
    name: 'abandoned-intent-stays',
    what: 'nobody resolves the intent of a dead coordinator',
    file: 'src/server/cluster/placement/shard_upkeep.ts',
    find: 'if (finish !== null) yield*',
    replace: 'if (finish?.commits === true) yield*',
  },
  {
    name: 'decision-forgotten-early',
    what: 'a home forgets its decision although a shard has not confirmed it',
    file: 'src/server/cluster/transactions/cross_shard.ts',
    find: "=== 'ok').length === shards.length",
    replace: "=== 'ok').length >= 0",
  },
  {
    name: 'split-under-an-intent',
    what: 'a shard splits while a transaction holds some of its keys',
    file: 'src/kv/operations/footprint.ts',
    find: 'return state.intents.size > 0 && !readsJournal ? LOCKED : null;',
    replace:
      "return state.intents.size > 0 && !readsJournal && request.type !== 'shard-split' ? LOCKED : null;",
  },
  {
    name: 'read-past-a-lock',
    what: 'a read ignores the locks of a committed transaction',
    file: 'src/kv/operations/footprint.ts',
    find: '  if (state.intents.size === 0) return null;',
    replace: "  if (state.intents.size === 0 || request.type === 'get-many') return null;",
  },
  {
    name: 'scan-past-a-lock',
    what: 'a scan ignores the locks of a committed transaction',
    file: 'src/kv/operations/footprint.ts',
    find: 'return state.intents.size > 0 && !readsJournal ? LOCKED : null;',
    replace: "return state.intents.size > 0 && !readsJournal && request.type !== 'range' ? LOCKED : null;",
  },
  {
    name: 'scan-shows-both-halves',
    what: 'a scan lists the keys that a split has left behind',
    file: 'src/kv/reads/long_reads.ts',
    find: '      if (shard !== null && !hasKey(shard, keyInStoreKey(key))) continue;\n',
    replace: '',
  },
  {
    name: 'scan-misses-a-new-shard',
    what: 'a scan trusts a map that lacks the latest split',
    file: 'src/server/cluster/transactions/shard_reads.ts',
    find: 'if (end !== expected) {',
    replace: 'if (end > expected) {',
  },
  {
    name: 'border-slot-in-both-halves',
    what: 'the slot at which a shard splits stays in the parent too',
    file: 'src/codec/slots.ts',
    find: 'slot >= first && slot < end',
    replace: 'slot >= first && slot <= end',
  },
  {
    name: 'session-commits-again',
    what: "a session's retry of a transaction over shards is executed again",
    file: 'src/server/cluster/transactions/cross_shard.ts',
    find: '      ...(once && { once }),\n',
    replace: '',
  },
  {
    name: 'sleeps-on-a-restarted-leader',
    what: 'followers sleep on the report of a leader that has since restarted',
    file: 'src/server/cluster/shards/shard_gossip.ts',
    find: 'if (report?.leader === from) this.#take',
    replace: 'if (report?.leader === -from) this.#take',
  },
  {
    name: 'sleeping-leader-never-woken',
    what: 'a sleeping leader that hears no majority leads until its links time out',
    file: 'src/server/cluster/shards.ts',
    find: 'replica.isAsleep && replica.isLeader && !isQuorum(',
    replace: 'replica.isAsleep && replica.isAlone && !isQuorum(',
  },
  {
    name: 'intent-kept-only-by-leader',
    what: 'a replica that answers nobody forgets the writes of a prepared transaction',
    file: 'src/kv/shard/intents.ts',
    find: '  saveWrites(keys, txn, [...earlier,',
    replace: '  if (isResultWanted) saveWrites(keys, txn, [...earlier,',
  },
];
