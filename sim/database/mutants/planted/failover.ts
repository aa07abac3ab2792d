/** Planted bugs in what hides a failover or a split from clients: the recall of lost batches, scripts across shards, and the proxy. */
import type { Mutant } from '../mutant.ts';

export const FAILOVER_MUTANTS: readonly Mutant[] = [
  {
    name: 'lost-batch-never-recalled',
    what: 'a node answers `unknown outcome` although the next leader knows the result',
    file: 'src/server/cluster/routing/lost_batches.ts',
    find: 'if (this.#lost.delete(lost)) this.#options.onRecalled(lost.job, results);',
    replace: 'if (this.#lost.delete(lost) && results) this.#options.onUnknown(lost.job, lost.unknown);',
  },
  {
    name: 'recalled-batch-sent-again',
    what: 'a node sends a lost batch again although its entries have committed',
    file: 'src/server/cluster/routing/lost_batches.ts',
    find: 'executedPrefix(lost, entries.get(lost.origin.number) ?? [])',
    replace: 'executedPrefix(lost, [])',
  },
  {
    name: 'recall-forgets-predictions',
    what: 'the reads and scripts of a recalled batch lose their answers',
    file: 'src/server/cluster/routing/lost_batches.ts',
    find: 'if (predictions !== null) decodePredictions(predictions, predicted);',
    replace: 'if (predictions === undefined) decodePredictions(predictions, predicted);',
  },
  {
    name: 'round-forgets-earlier-scripts',
    what: 'a script across shards does not see the writes of those before it in its round',
    file: 'src/kv/evaluation/locked_shard.ts',
    find: '    yield* workspace.commitToFork();\n',
    replace: '',
  },
  {
    name: 'round-keeps-a-stopped-script',
    what: 'a script that needs another shard keeps the writes of its first run',
    file: 'src/server/cluster/transactions/round.ts',
    find: "!== 'returned') yield* store.discard();",
    replace: "!== 'returned') yield* store.keep();",
  },
  {
    name: 'round-forgets-its-lanes',
    what: 'a script and its repeat both run if they share a round',
    file: 'src/server/cluster/transactions/locked_shards.ts',
    find: '    this.#lanes.set(laneName(once), { number: once.number, answer: result });\n',
    replace: '',
  },
  {
    name: 'round-scans-locked-shards-only',
    what: 'a script scans only the shards that its round happens to hold',
    file: 'src/server/cluster/transactions/locked_shards.ts',
    find: "throw new NotLocked('all');",
    replace: 'yield 0;',
  },
  {
    name: 'relay-outside-its-lane',
    what: "a proxy's write is executed again when the proxy repeats it",
    file: 'src/server/frontends/calls/executor.ts',
    find: 'call.requests = [inLane(request, place, once)];',
    replace:
      'if (!once.repeated || !call.client.isRelaying || call.waitMs > 0) call.requests = [inLane(request, place, once)];',
  },
  {
    name: 'proxy-drops-watches',
    what: 'a proxy sends EXEC without the keys that its client watches',
    file: 'src/proxy/proxy_batch.ts',
    find: 'if (first.watched.length > 0) value.watched',
    replace: 'if (first.watched.length > 1) value.watched',
  },
  {
    name: 'proxy-delivers-both-copies',
    what: 'a subscriber of a proxy gets a message from both of its nodes',
    file: 'src/proxy/subscriptions.ts',
    find: 'if (this.#isClosed || this.#single.delete(copy)) return;',
    replace: 'if (this.#isClosed) return;',
  },
  {
    name: 'shards-overtake',
    what: "a node sends a connection's commands to their shards in parallel",
    file: 'src/server/cluster/pipeline.ts',
    find: 'let isAlone = !this.#mayOvertake();',
    replace: 'let isAlone = false;',
  },
];
