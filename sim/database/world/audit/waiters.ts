/**
 * Checks that blocked clients are woken. Some block during the storm, each on a key of its own, and wait through its faults,
 * splits and moves. In the calm, more queue up behind each other at one node. An element for them must reach the first one soon.
 */
import { sometimes } from '../../../../src/base/rare.ts';
import type { Network } from '../../../../src/io/network.ts';
import type { SimRandom } from '../../../env/random.ts';
import { describe, ErrorReply, replyOf } from '../../model/reply.ts';
import { LineClient } from '../clients/line_client.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';
import { advanceUntil, encode, knownMachines } from './wire.ts';

/** Commands, with `KEY` for the key, `WHO` for the waiter and `ITEM` for the element. */
interface Wait {
  readonly prepare?: string;
  readonly block: string;
  readonly add: string;
  /** One element answers all waiters. */
  readonly isShared?: boolean;
  /** Its keys may lie in two shards. Waiters that are woken together then compete for the locks. */
  readonly maySpanShards?: boolean;
}

const WAITS: readonly Wait[] = [
  { block: 'BLPOP KEY 0', add: 'RPUSH KEY ITEM' },
  { block: 'BRPOP nothing KEY 0', add: 'LPUSH KEY ITEM', maySpanShards: true },
  { block: 'BLMOVE KEY taken LEFT RIGHT 0', add: 'RPUSH KEY ITEM', maySpanShards: true },
  { block: 'BLMPOP 0 2 {KEY}x KEY LEFT', add: 'RPUSH KEY ITEM' },
  { block: 'BLPOP nothing none KEY no 0', add: 'RPUSH KEY ITEM', maySpanShards: true },
  { block: 'BZPOPMIN KEY 0', add: 'ZADD KEY 1 ITEM' },
  {
    prepare: 'XADD KEY * f old',
    block: 'XREAD BLOCK 0 STREAMS KEY $',
    add: 'XADD KEY * f ITEM',
    isShared: true,
  },
  {
    prepare: 'XADD KEY * f old',
    block: 'XREAD BLOCK 0 STREAMS {KEY}x KEY 0 $',
    add: 'XADD KEY * f ITEM',
    isShared: true,
  },
  {
    prepare: 'XGROUP CREATE KEY g $ MKSTREAM',
    block: 'XREADGROUP GROUP g WHO COUNT 1 BLOCK 0 STREAMS KEY >',
    add: 'XADD KEY * f ITEM',
  },
];
const SLEEPERS = 3;
const QUEUES = 3;
const PASSING_PERMILLE = 300;
/** Enough for a command to arrive and find nothing. */
const SETTLE_MS = 50;
/** Within this time a node has asked a new leader to watch its keys. */
const RENEWAL_MS = 1200;
/** Far below the second after which a node looks again by itself. */
const PROMPT_MS = 200;
const ABANDONED_TIMEOUTS = 10;
/** The bound after a change of leader. */
const LATE_MS = 15_000;

interface Waiter {
  readonly wait: Wait;
  readonly key: string;
  readonly machine: Machine;
  readonly line: LineClient;
}

export class Waiters {
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #network: Network;
  #sleepers: Waiter[] = [];
  /** The leaders since the current waiters have been watched for. */
  #leaders = '';
  #count = 0;

  constructor(world: WorldState) {
    this.#world = world;
    this.#random = world.random.fork('waiters');
    this.#network = world.attachOutside('waiters');
  }

  /** Replaces a waiter of the storm that has lost its connection or got an error. */
  step(): void {
    this.#dropEnded();
    if (this.#sleepers.length >= SLEEPERS) return;
    const wait = this.#random.pick(WAITS.filter(({ prepare }) => prepare === undefined));
    const machine = this.#random.pick(knownMachines(this.#world));
    this.#sleepers.push(this.#block(wait, `wait${++this.#count}`, machine));
  }

  /** Call it in a calm cluster. */
  check(): void {
    const world = this.#world;
    // A connection whose other end is gone is reset only when it is used.
    for (const { line } of this.#sleepers) line.send('PING\r\n');
    this.#leaders = describeLeaders(world);
    world.advance(RENEWAL_MS);
    this.#dropEnded();
    for (const sleeper of this.#sleepers.splice(0)) {
      if (world.inService().includes(sleeper.machine) && !world.failed) {
        sometimes('a blocked client has waited through the storm');
        this.#wake([sleeper]);
      }
      sleeper.line.leave();
    }
    for (let left = QUEUES; left > 0 && !world.failed; left--) this.#checkQueue(this.#random.pick(WAITS));
  }

  /** A node tries a long queue in pages, and keeps the order only within a page. */
  get #isPaged(): boolean {
    return this.#world.options.tinySizes.includes('checked-waiters');
  }

  #checkQueue(wait: Wait): void {
    const [world, key] = [this.#world, `wait${++this.#count}`];
    const machine = this.#random.pick(world.inService());
    if (wait.prepare !== undefined && !this.#write([this.#words(wait.prepare, key)])) return;
    this.#leaders = describeLeaders(world);
    const all = Array.from({ length: 4 }, () => {
      const waiter = this.#block(wait, key, machine);
      world.advance(SETTLE_MS);
      return waiter;
    });
    const gone = this.#random.pick(all);
    gone.line.leave();
    world.advance(SETTLE_MS);
    const queue = all.filter((waiter) => waiter !== gone);
    const mayPass = wait.prepare === undefined && this.#random.chance(PASSING_PERMILLE);
    if (mayPass && !this.#missElement(queue)) {
      for (const { line } of queue) line.leave();
      return;
    }
    if (wait.isShared || this.#isPaged) this.#wake(queue);
    else if (this.#wake(queue.slice(0, 1))) this.#wake(queue.slice(1));
    for (const { line } of queue) line.leave();
  }

  /** Adds an element that expires at once, and must cost no waiter its place. Returns whether all have missed it. */
  #missElement(queue: readonly Waiter[]): boolean {
    const [{ wait, key }] = queue;
    const isWritten = this.#write([
      ['MULTI'],
      this.#words(wait.add, key, 'x'),
      ['PEXPIRE', key, '1'],
      ['EXEC'],
    ]);
    this.#world.advance(PROMPT_MS);
    const isGone = this.#write([['DEL', key]]);
    this.#world.advance(SETTLE_MS);
    return isWritten && isGone && queue.every(({ line }) => line.answers.length === 0);
  }

  /** Adds elements for these waiters in one write. Each must get its own. Returns false if an error has spoilt the check. */
  #wake(waiters: readonly Waiter[]): boolean {
    const [world, [{ wait, key, machine }]] = [this.#world, waiters];
    const name = `item${++this.#count}`;
    const items = waiters.map((_waiter, at) => `${name}.${wait.isShared ? 0 : at}`);
    if (!this.#write(this.#adding(wait, key, [...new Set(items)]))) return false;
    const areAnswered = (): boolean => waiters.every(({ line }) => line.answers.length > 0 || line.isClosed);
    advanceUntil(world, PROMPT_MS, areAnswered);
    const limitMs = describeLeaders(world) === this.#leaders ? PROMPT_MS : LATE_MS;
    advanceUntil(world, limitMs - PROMPT_MS, areAnswered);
    const left = [...items];
    const isUnordered = this.#isPaged || (wait.maySpanShards && machine.node?.internals.shards.map.isSplit);
    for (const [at, { line }] of waiters.entries()) {
      const answer = line.answers.length > 0 ? replyOf(line.answers[0]) : 'nothing';
      if (line.isClosed || answer instanceof ErrorReply) {
        // A move across shards that was refused may keep its locks until they time out.
        world.advance(ABANDONED_TIMEOUTS * world.options.timing.electionTimeoutMs);
        return false;
      }
      const got = left.findIndex((item) => describe(answer).includes(`"${item}"`));
      if (got === 0 || (got > 0 && isUnordered)) {
        left.splice(got, 1);
        continue;
      }
      const who = `waiter ${at + 1} of '${wait.block}' on ${key} at node ${machine.id}`;
      world.fail('waiting', `${limitMs} ms after ${items[at]} was added, ${who} has got ${describe(answer)}`);
    }
    return !world.failed;
  }

  /** The commands of one write that makes the items appear, in one of several ways. */
  #adding({ add }: Wait, key: string, items: readonly string[]): string[][] {
    const into = (name: string): string[][] => items.map((item) => this.#words(add, name, item));
    const way = this.#random.pick(['plain', 'script', add.startsWith('XADD') ? 'plain' : 'rename']);
    if (way === 'rename')
      return [['MULTI'], ...into(`from:${key}`), ['RENAME', `from:${key}`, key], ['EXEC']];
    if (way === 'plain') return items.length === 1 ? into(key) : [['MULTI'], ...into(key), ['EXEC']];
    const calls = into(key).map((words) => `redis.call('${words.join("', '")}')`);
    return [['EVAL', calls.join(' '), '1', key]];
  }

  /** Returns whether the write was acknowledged. */
  #write(commands: readonly (readonly string[])[]): boolean {
    const line = new LineClient(
      this.#network,
      this.#random.pick(this.#world.inService()).host,
      encode(commands),
    );
    const isAnswered = advanceUntil(this.#world, LATE_MS, () => line.answers.length === commands.length);
    line.leave();
    return isAnswered && line.answers.every(({ type }) => type !== 'error');
  }

  #block(wait: Wait, key: string, machine: Machine): Waiter {
    const line = new LineClient(this.#network, machine.host, encode([this.#words(wait.block, key)]));
    return { wait, key, machine, line };
  }

  #words(command: string, key: string, item = ''): string[] {
    return command
      .replaceAll('KEY', key)
      .replace('ITEM', item)
      .replace('WHO', `who${++this.#count}`)
      .split(' ');
  }

  #dropEnded(): void {
    this.#sleepers = this.#sleepers.filter(({ wait, line }) => {
      const [reply] = line.answers;
      if (reply === undefined) return !line.isClosed;
      if (reply.type !== 'error')
        this.#world.fail(
          'waiting',
          `'${wait.block}' on an empty key was answered ${describe(replyOf(reply))}`,
        );
      line.leave();
      return false;
    });
  }
}

/** Changes with each election and each move of a replica. */
function describeLeaders(world: WorldState): string {
  const replicas = world.machines.flatMap(({ node }) => [...(node?.groups.values() ?? [])]);
  return replicas.map(({ replica }) => `${replica.leader} ${replica.raft.term}`).join();
}
