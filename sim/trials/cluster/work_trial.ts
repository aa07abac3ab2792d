/**
 * Charges virtual time for each record by its size, and sends commands that take several election timeouts. The leader must
 * keep its term, and every node must keep answering short reads. No read may see part of a long write.
 */
import type { ClientReply } from '../../../src/client/reply_reader.ts';
import { fromUtf8 } from '../../../src/codec/bytes.ts';
import type { Network } from '../../../src/io/network.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Mark, runTrial } from '../trial.ts';
import { LineClient } from './line_client.ts';
import { NodeGroup } from './node_group.ts';

/** A machine twice as slow as `src/kv/slices.ts` assumes. */
const RECORD_US = 4;
const BYTES_PER_US = 512;
/** Reading the long value takes a quarter of a millisecond; the election timeout is 150 ms. */
const VALUE_BYTES = 128 * 1024;
const READS = 1000;
const START_MS = 1000;
const POLL_MS = 4;
const ANSWER_MS = 5000;
const SHORT_READ_MS = 150;

interface LongWork {
  readonly name: string;
  readonly lines: (round: number) => readonly string[];
}

const repeated = (text: string, count: number): string[] => Array<string>(count).fill(text);

const LONG_WORK: readonly LongWork[] = [
  {
    name: 'a transaction that reads long values',
    lines: (round) => [
      'MULTI',
      `SET first ${round}`,
      ...repeated('STRLEN long', READS),
      `SET last ${round}`,
      'EXEC',
    ],
  },
  {
    name: 'a write of many long keys',
    lines: (round) => {
      const pairs = Array.from({ length: 2000 }, (_none, at) => `${at}${'k'.repeat(400)} v`);
      return [`MSET first ${round} ${pairs.join(' ')} last ${round}`];
    },
  },
  {
    name: 'a read of many long values',
    lines: () => [`READ LINEARIZABLE EXISTS ${repeated('long', READS).join(' ')}`],
  },
  { name: 'a pipeline that reads long values', lines: () => repeated('STRLEN long', READS) },
];

export function tryLongWork(random: SimRandom, mark?: Mark): string | null {
  const trial = new WorkTrial(random);
  return runTrial(random, mark, [], () => trial.run(), [], trial.charge);
}

class WorkTrial {
  readonly #random: SimRandom;
  readonly #group: NodeGroup;
  readonly #outside: Network;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#group = new NodeGroup({
      random,
      machines: 3,
      nodeOptions: () => ({
        timeouts: { noLeaderMs: 600, answerMs: ANSWER_MS },
        // Every entry ends a digest window.
        digestWindowEntries: 1,
        log: { segmentBytes: 1 << 19, cacheBytes: 1 << 19 },
        store: { memtableBytes: 1 << 20 },
      }),
    });
    this.#outside = this.#group.attachOutside('client');
  }

  readonly charge = (bytes: number): void => {
    const running = this.#group.machines.find(({ process }) => process.isRunning);
    running?.process.spend(RECORD_US + bytes / BYTES_PER_US);
  };

  run(): void {
    const group = this.#group;
    for (const machine of group.machines) group.boot(machine);
    group.advance(START_MS);
    const term = group.leader?.replica.raft.term;
    this.#send('the first writes', [`SETRANGE long ${VALUE_BYTES - 1} x`, 'MSET first 0 last 0']);
    for (const [at, { name, lines }] of LONG_WORK.entries()) {
      this.#send(name, lines(at + 1));
      for (const { id, node } of group.machines) {
        if (node?.replica.raft.term !== term) throw new Error(`${name} has ended term ${term} on node ${id}`);
        if (node?.status().problems !== 0) throw new Error(`after ${name}, node ${id} reports a problem`);
      }
    }
  }

  /** Sends the lines to some node, and reads at every node until they are answered. */
  #send(name: string, lines: readonly string[]): void {
    const group = this.#group;
    const client = new LineClient(this.#outside, this.#random.pick(group.hosts), `${lines.join('\n')}\n`);
    const readers = group.hosts.map((host) => ({
      client: new LineClient(this.#outside, host, ''),
      asked: 0,
      atMs: 0,
    }));
    // Keep reading for a while after the answer, because a task's time is charged only when the task ends.
    let untilMs = Number.POSITIVE_INFINITY;
    for (const endMs = group.nowMs + ANSWER_MS; group.nowMs < untilMs; ) {
      if (client.answers.length === lines.length)
        untilMs = Math.min(untilMs, group.nowMs + 2 * SHORT_READ_MS);
      if (group.nowMs > endMs) throw new Error(`${name} is not answered within ${ANSWER_MS} ms`);
      for (const reader of readers) {
        if (reader.client.answers.length === reader.asked) {
          reader.client.send('READ STALE MGET first last\n');
          reader.asked++;
          reader.atMs = group.nowMs;
        } else if (group.nowMs - reader.atMs > SHORT_READ_MS)
          throw new Error(`beside ${name} a short read waits over ${SHORT_READ_MS} ms`);
      }
      group.advance(POLL_MS);
    }
    const failure = client.answers.find((answer) => answer.type === 'error');
    if (failure !== undefined) throw new Error(`${name} fails: ${failure.text}`);
    for (const answer of readers.flatMap((reader) => reader.client.answers)) {
      const [first, last] = textsOf(answer);
      if (first !== last)
        throw new Error(`a read sees a part of ${name}: first is ${first}, last is ${last}`);
    }
    for (const one of [client, ...readers.map((reader) => reader.client)]) one.leave();
  }
}

function textsOf(reply: ClientReply): (string | null)[] {
  if (reply.type !== 'array' || reply.items === null)
    throw new Error(`a short read answers ${JSON.stringify(reply)}`);
  return reply.items.map((item) =>
    item.type === 'bulk' && item.value !== null ? fromUtf8(item.value) : null,
  );
}
