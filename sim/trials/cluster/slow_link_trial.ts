/**
 * Sends large values over a link so slow that each takes longer than the election and ping timeouts. They are written,
 * forwarded, read, and fetched by a lagging node from the log or a snapshot. No term or connection may be lost, and nothing
 * may take much longer than the bandwidth requires.
 */
import { utf8 } from '../../../src/codec/bytes.ts';
import type { Logger } from '../../../src/io/logger.ts';
import type { Request } from '../../../src/kv/request.ts';
import type { Result } from '../../../src/kv/result.ts';
import { DEFAULT_TIMING } from '../../../src/raft/core.ts';
import { FIRST_GROUP } from '../../../src/server/node_options.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Mark, runTrial } from '../trial.ts';
import { settle } from './caller.ts';
import { type GroupMachine, NodeGroup } from './node_group.ts';

/** 5 Mbit/s. A value then takes as long as 40 MB do at 100 Mbit/s, and the trial moves few bytes. */
const BYTES_PER_MS = 625;
const VALUE_BYTES = 2100 * 1024;
const VALUE_MS = VALUE_BYTES / BYTES_PER_MS;
/** The bytes that one connection may queue on the link, ahead of other connections. */
const WINDOW_BYTES = 16 * 1024;
const SLACK_MS = 2000;
const STEP_MS = 50;

export function trySlowLink(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, [], () => new SlowLinkTrial(random).run());
}

class SlowLinkTrial {
  readonly #group: NodeGroup;
  readonly #value = new Uint8Array(VALUE_BYTES).fill(7);
  /** The term that must last, or null before the checks begin. */
  #term: number | null = null;
  #absent: GroupMachine | null = null;

  constructor(random: SimRandom) {
    const logger: Logger = {
      log: (_level, event, fields) => {
        if (this.#term !== null && event === 'peer-link-down' && fields?.peer !== this.#absent?.id)
          this.#group.fail(new Error(`a slow link is taken for broken: ${JSON.stringify(fields)}`));
      },
    };
    const snapshots = random.pick([{}, { logTailEntries: 0, logBytesMax: 1 }]);
    this.#group = new NodeGroup({
      random,
      machines: 3,
      networkFaults: { bytesPerMs: BYTES_PER_MS, windowBytes: WINDOW_BYTES, crashResetPermille: 1000 },
      nodeOptions: ({ id }) => ({
        identity: id,
        timing: DEFAULT_TIMING,
        timeouts: { noLeaderMs: 1700, answerMs: 60_000 },
        snapshots,
        logger,
      }),
    });
  }

  run(): void {
    const group = this.#group;
    for (const machine of group.machines) group.boot(machine);
    settle(group);
    group.advance(SLACK_MS);
    const [leader, follower, absent] = group.machines.toSorted(
      (a, b) => Number(b.node === group.leader) - Number(a.node === group.leader),
    );
    this.#absent = absent;
    group.crash(absent);
    this.#term = leader.node?.replica.raft.term ?? 0;
    const set = (key: string): Request => ({ type: 'set', bucket: 'b', key: utf8(key), value: this.#value });
    // The second value travels to the leader while the first is replicated from it.
    const writes = [this.#route(leader, set('a')), this.#route(follower, set('b'))];
    this.#await('two writes', 2, () => writes.every((results) => results.length > 0));
    const read = this.#route(follower, { type: 'get', bucket: 'b', key: utf8('a') });
    this.#await('a read', 1, () => read.length > 0);
    const wrong = [...writes, read].flat().find(({ type }) => type === 'error');
    if (wrong !== undefined) throw new Error(`on a slow link a request is answered ${JSON.stringify(wrong)}`);
    group.boot(absent);
    const index = leader.node?.replica.appliedIndex ?? 0;
    // Allow four transfers: each of the two values may be sent twice, in a snapshot or from the log.
    this.#await('catching up', 4, () => (absent.node?.replica.appliedIndex ?? 0) >= index);
  }

  /** Returns an array that receives the results when they arrive. */
  #route({ node, process }: GroupMachine, request: Request): Result[] {
    const results: Result[] = [];
    const router = node?.groups.get(FIRST_GROUP)?.router;
    process.run(() => router?.route([request], (answers) => results.push(...answers), 'leader'));
    return results;
  }

  /** @param values Waits at most as long as the link needs to transfer this many values. */
  #await(what: string, values: number, isDone: () => boolean): void {
    const group = this.#group;
    const limitMs = Math.round(values * VALUE_MS + SLACK_MS);
    for (const endMs = group.nowMs + limitMs; !isDone(); ) {
      if (group.nowMs > endMs) throw new Error(`on a slow link ${what} took longer than ${limitMs} ms`);
      group.advance(STEP_MS);
      if (group.leader?.replica.raft.term !== this.#term)
        throw new Error(`on a slow link ${what} cost the leader its term`);
    }
  }
}
