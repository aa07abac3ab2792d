/**
 * A **talk** is a command that the oracle does not follow, because it is about the connection, the node or the cluster, or the
 * work of a tool. The client sends it alone, and its row says what the answer must be. If a fault takes the answer, the client
 * gives up its connection.
 */
import {
  describe,
  ErrorReply,
  type Expected,
  groupsOf,
  Matcher,
  matches,
  Refusal,
  type Reply,
} from '../../model/reply.ts';
import type { Arguments, Words } from '../../model/syntax.ts';
import { outcomeOfError } from '../../world/audit/outcome.ts';
import type { Harness } from '../run/harness.ts';
import type { Line } from '../run/line.ts';
import type { RunState } from '../run/state.ts';
import { type Entrance, entranceOf, type Setup } from '../short_scenario.ts';

export interface TalkRow {
  /** See `sim/database/model/syntax.ts`. */
  readonly syntax: string;
  readonly check: (talk: Talk) => void;
  readonly ways: readonly Entrance['way'][];
  /** The cluster in which it can check the most. The explorer draws such ones for it, but it must pass in any other too. */
  readonly prefers?: Partial<Setup>;
}

export interface Topic {
  readonly name: string;
  /** The words of each slot. `client` is always the name of a client, and `key` one of the model. */
  readonly slots: Readonly<Record<string, readonly string[]>>;
  readonly rows: readonly TalkRow[];
  /** Its commands change what other connections see. After an unknown outcome, its talks do nothing. */
  readonly isShared?: true;
}

export const AT_NODES = ['node', 'cluster'] as const;
export const ANYWHERE = [...AT_NODES, 'proxy', 'sentinel'] as const;

export function talk(
  syntax: string,
  check: TalkRow['check'],
  ways: TalkRow['ways'] = [...AT_NODES, 'proxy'],
): TalkRow {
  return { syntax, check, ways };
}

export function preferring(prefers: Partial<Setup>, ...rows: readonly TalkRow[]): TalkRow[] {
  return rows.map((row) => ({ ...row, prefers }));
}

/** For `Harness.once`: the topics whose shared state is no longer known. */
export const doubtedTopics = (): Set<Topic> => new Set();

/** A talk throws it when it cannot go on. */
export const INTERRUPTED = new Error('a talk was interrupted');

/** The keys of talks lie in a database that the model does not use. */
export const SCRATCH = 3;

/** The words of a slot from which a talk draws its own cases. */
export const SEEDS = Array.from({ length: 10_000 }, (_none, at) => `${at}`);

/** A report may lag behind the cluster. A node needs some seconds to call a silent peer unreachable. */
const REPORT_PAUSES_MS = [5, 100, 500, 1000, 2000, 4000, 8000];
const NODE_ENDS = /^(crash|kill|stop)$/;

export class Talk {
  readonly harness: Harness;
  readonly state: RunState;
  readonly line: Line;
  readonly words: Words;
  readonly args: Arguments;
  readonly #startUs: number;

  constructor(harness: Harness, line: Line, words: Words, args: Arguments) {
    this.harness = harness;
    this.state = harness.state;
    this.line = line;
    this.words = words;
    this.args = args;
    this.#startUs = harness.state.nowUs;
  }

  /** Whether the cluster's true state is plain to see: the only open fault, if any, is that one of at least three nodes is down. */
  get isPredictable(): boolean {
    const { openFaults, world, pastFaults } = this.state;
    const down = world.machines.filter(
      ({ id, node }) => world.members.isMember(id) && node?.isStopped !== false,
    );
    if (
      (pastFaults.has('member') &&
        (openFaults.size > 0 || !world.members.isMember(this.line.entrance.node))) ||
      pastFaults.has('setup') ||
      world.atlas.isAnyInjured
    )
      return false;
    return (
      [...openFaults].every((kind) => NODE_ENDS.test(kind)) && down.length <= Number(world.options.nodes >= 3)
    );
  }

  /** The same talk on the connection of another client. */
  as(client: string): Talk {
    const line =
      this.harness.admits(client) && entranceOf(client).way !== 'driver' ? this.harness.lineOf(client) : null;
    if (line === null || line.pending.length > 0) throw INTERRUPTED;
    return new Talk(this.harness, line, this.words, this.args);
  }

  askAll(commands: readonly Words[], count?: number): Reply[] {
    const { line, state } = this;
    const needsCodes = !line.hasCodes && !line.isListening && line.entrance.way !== 'sentinel';
    if (needsCodes) line.hasCodes = line.ask([['ERRORS', 'CODES']])?.[0] === 'OK';
    const replies = commands.length === 0 ? [] : line.ask(commands, count);
    const failure = replies?.find(
      (reply) =>
        reply instanceof ErrorReply &&
        (outcomeOfError(state.world, reply) !== 'answered' || /no leader|^MOVED/.test(reply.text)) &&
        !reply.text.startsWith('NOSCRIPT'),
    );
    if (
      replies !== null &&
      failure === undefined &&
      !state.world.failed &&
      state.world.flushedAtUs < this.#startUs
    )
      return replies;
    if (
      failure instanceof ErrorReply &&
      state.isCalm &&
      !(line.followsMoved && /^(MOVED|CROSSSLOT)/.test(failure.text))
    )
      this.fail(`was answered ${describe(failure)}, which no fault explains`);
    line.leave();
    throw INTERRUPTED;
  }

  ask(words = this.words): Reply {
    return this.askAll([words])[0];
  }

  /** Returns whether the answer is no error. */
  expect(expected: Expected, words = this.words): boolean {
    this.compare(this.ask(words), expected, words);
    return !(expected instanceof Refusal);
  }

  compare(reply: Reply, expected: Expected, words = this.words): void {
    if (!matches(expected, reply))
      this.fail(`got ${describe(reply)} for ${describe(words)}\nthe model answers ${describe(expected)}`);
  }

  /** Asks until the report is true. Amid other faults, any answer passes. */
  expectSoon(expected: () => Expected, ask = () => this.ask()): void {
    for (const pauseMs of [...REPORT_PAUSES_MS, null]) {
      const reply = ask();
      if (!this.isPredictable || matches(expected(), reply)) return;
      if (pauseMs === null) this.compare(reply, expected());
      else this.state.world.advance(pauseMs);
    }
  }

  /** Whether a connection whose end was asked for has ended. */
  expectClosed(line: Line): void {
    if (!this.state.runUntil(1000, () => line.isClosed) && !this.state.isDisturbed)
      this.fail(`has not closed ${line.label}`);
    line.leave();
  }

  /** A new connection by the same way, to the database. It has no user or state that would change an answer. */
  aside(database = SCRATCH): Talk {
    const { way, node } = this.line.entrance;
    const other = this.as(`aside${database}@${way === 'proxy' ? way : node}`);
    if (other.line.database !== database) other.expect('OK', ['SELECT', `${database}`]);
    other.line.database = database;
    return other;
  }

  fail(what: string): never {
    this.state.world.fail('talk', `${this.line.label} said ${describe(this.words)}, and ${what}`);
    throw INTERRUPTED;
  }
}

export function satisfying(what: string, test: (reply: Reply) => boolean): Matcher {
  return new Matcher(() => what, test);
}

export function textLike(pattern: RegExp): Matcher {
  return satisfying(`${pattern}`, (reply) => typeof reply === 'string' && pattern.test(reply));
}

export function between(least: number, most: number): Matcher {
  return satisfying(
    `${least} to ${most}`,
    (reply) => typeof reply !== 'object' && reply !== '' && Number(reply) >= least && Number(reply) <= most,
  );
}

export const ANY_COUNT = between(0, Number.MAX_SAFE_INTEGER);

export function listOf(item: Expected): Matcher {
  return satisfying(
    `a list of ${describe(item)}`,
    (reply) => Array.isArray(reply) && reply.every((one) => matches(item, one)),
  );
}

/** A flat map, lines of `name:value` or words of `name=value`, with at least these fields. Undefined: it lacks that one. */
export function withFields(fields: Readonly<Record<string, Expected | undefined>>): Matcher {
  const what = Object.entries(fields).map(
    ([name, value]) => `${name} ${value === undefined ? 'absent' : describe(value)}`,
  );
  return satisfying(`with ${what.join(', ')}`, (reply) => {
    const found = fieldsOf(reply);
    return Object.entries(fields).every(([name, value]) =>
      value === undefined
        ? !found.has(name)
        : found.has(name) &&
          matches(typeof value === 'number' ? between(value, value) : value, found.get(name) ?? null),
    );
  });
}

export function fieldsOf(reply: Reply): Map<Reply, Reply> {
  if (Array.isArray(reply)) return new Map(groupsOf(reply, 2) as [Reply, Reply][]);
  const pattern = String(reply).includes('\r') ? /^([\w|]+):(.*)$/gm : /([\w-]+)=(\S*)/g;
  return new Map(Array.from(String(reply).matchAll(pattern), ([, name, value]) => [name, value]));
}
