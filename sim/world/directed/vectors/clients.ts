/**
 * The clients of the vectors profile. One writer makes each write take effect exactly once, so the states form one known
 * sequence. Readers run concurrently. A linearizable read must match a state between two bounds: the latest seen by any
 * client when the read was sent, and the latest begun by the writer when it was answered. A stale read may go back to its
 * node's applied state.
 */

import { type Answer, answerOfReply, describeAnswer, isRefusal } from '../../../spec/answer.ts';
import { emptyState, type State } from '../../../spec/vectors/model.ts';
import type { Query } from '../../../spec/vectors/queries.ts';
import type { Command } from '../../../spec/vectors/writes.ts';
import { format } from '../../clients/dialect.ts';
import type { LineClient } from '../../clients/line_client.ts';
import type { Machine } from '../../machine.ts';
import type { DirectedRun } from '../directed_run.ts';

type Words = readonly string[];

const PATIENCE_MS = 200;
const RETRY_MS = 20;
const GIVE_UP_MS = 30_000;
/** Errors that faults explain. */
const TRANSIENT = /^!(UNAVAILABLE|OVERLOADED|UNKNOWN|CORRUPTION)\b|too stale|cannot be copied/;
/** A Lua script that runs a batch of commands at most once. It stores the last batch's number in the key `batch`. */
const SCRIPT = `redis.call('SELECT', 1)
if tonumber(redis.call('GET', 'batch') or 0) >= tonumber(ARGV[1]) then return 'repeated' end
redis.call('SET', 'batch', ARGV[1])
redis.call('SELECT', 0)
local answers = {}
for at, words in ipairs(cjson.decode(ARGV[2])) do answers[at] = redis.call(unpack(words)) end
return answers`;

export class Timeline {
  readonly states: State[] = [emptyState()];
  /** The index in `states` of the latest state that any client has seen. */
  seen = 0;
  /** Maps log indexes to states: a node that has applied entry `index` has reached `states[position]`. */
  readonly commits = [{ index: 0, position: 0 }];

  get latest(): State {
    return this.states[this.states.length - 1];
  }

  /** The position of the first state that explains the answer, searching from position `from`. */
  place(query: Query, answer: Answer, from: number, reader: string): number {
    for (let at = from; at < this.states.length; at++) if (query.fits(this.states[at], answer)) return at;
    throw new Error(
      `${reader}: no state from ${from} to ${this.states.length - 1} answers ${query.words.join(' ')} with ${describeAnswer(answer)}`,
    );
  }
}

/** A connection to one node, with one pipeline in flight. It reconnects after a failure. */
export class Link {
  readonly machine: Machine;
  readonly #run: DirectedRun;
  #client: LineClient | null = null;
  #sent = 0;
  #deadlineMs = 0;

  constructor(run: DirectedRun, machine: Machine) {
    this.#run = run;
    this.machine = machine;
  }

  send(commands: readonly Words[]): void {
    this.#client ??= this.#run.connect(this.machine, format(['ERRORS', 'CODES'], 'resp'));
    this.#client.send(commands.map((words) => format(words, 'resp')).join(''));
    this.#sent = commands.length;
    this.#deadlineMs = this.#run.nowMs + PATIENCE_MS;
  }

  poll(): Answer[] | 'waiting' | 'failed' {
    const client = this.#client;
    if (client === null) return 'failed';
    // Expect one extra answer, because each connection starts with the command ERRORS CODES.
    if (client.answers.length > this.#sent) {
      const answers = client.answers.splice(1).map(answerOfReply);
      if (!answers.some((answer) => isRefusal(answer) && TRANSIENT.test(answer))) return answers;
    } else if (!client.isClosed && this.#run.nowMs < this.#deadlineMs) return 'waiting';
    this.close();
    return 'failed';
  }

  close(): void {
    this.#client?.leave();
    this.#client = null;
  }
}

export class Reader {
  readonly link: Link;
  readonly #timeline: Timeline;
  #asked: { readonly query: Query; readonly level: string; readonly from: number } | null = null;

  constructor(link: Link, timeline: Timeline) {
    this.link = link;
    this.#timeline = timeline;
  }

  get isIdle(): boolean {
    return this.#asked === null;
  }

  ask(query: Query, level: 'LINEARIZABLE' | 'LEASE' | 'STALE'): void {
    const { seen, commits } = this.#timeline;
    const { node } = this.link.machine;
    if (node === null) return;
    const applied = commits.findLast(({ index }) => index <= node.replica.appliedIndex)?.position ?? 0;
    this.#asked = { query, level, from: level === 'STALE' ? applied : seen };
    this.link.send([['READ', level, ...query.words]]);
  }

  /** Checks the answer, if it has come. */
  poll(): void {
    if (this.#asked === null) return;
    const answers = this.link.poll();
    if (answers === 'waiting') return;
    const { query, level, from } = this.#asked;
    this.#asked = null;
    if (answers === 'failed') return;
    const timeline = this.#timeline;
    const position = timeline.place(query, answers[0], from, `${level} at ${this.link.machine.host}`);
    if (level !== 'STALE') timeline.seen = Math.max(timeline.seen, position);
  }
}

export interface WriterOptions {
  readonly run: DirectedRun;
  /** The connections that are currently worth trying. */
  readonly links: () => readonly Link[];
  /** Lets a little time pass. */
  readonly tick: () => void;
}

/** Each method returns once its commands have taken effect, and checks the answers that were not lost. */
export class Writer {
  readonly #options: WriterOptions;
  #session: string | null = null;
  #requests = 0;
  #batches = 0;

  constructor(options: WriterOptions) {
    this.#options = options;
  }

  /** Sends commands that are safe to repeat. */
  ask(...commands: readonly Words[]): Answer[] {
    return this.#retry((link) => this.#exchange(link, commands));
  }

  /** Sends one write. `reads` follow in the same pipeline, so they run before any background expiry or indexing. */
  single(write: Command, ...reads: readonly Command[]): void {
    this.#session ??= String(this.ask(['SESSION', 'OPEN'])[0]);
    const once = ['SESSION', 'DO', this.#session, `${++this.#requests}`, ...write.words];
    check([write, ...reads], this.ask(once, ...reads.map(({ words }) => words)));
  }

  /** Returns the error if a command rolled the batch back. */
  batch(commands: readonly Command[], form: 'multi' | 'script'): string | null {
    const number = `${++this.#batches}`;
    const lines = commands.map(({ words }) => words);
    const answer =
      form === 'script'
        ? this.ask(['EVAL', SCRIPT, '0', number, JSON.stringify(lines)])[0]
        : this.#retry((link) => this.#transact(link, number, lines));
    if (Array.isArray(answer)) check(commands, answer);
    return Array.isArray(answer) || answer === 'repeated' ? null : describeAnswer(answer);
  }

  /** Returns null if the attempt must be repeated. */
  #transact(link: Link, number: string, lines: readonly Words[]): Answer {
    const aside = (...commands: Words[]): Words[] => [['SELECT', '1'], ...commands, ['SELECT', '0']];
    const watched = this.#exchange(link, aside(['WATCH', 'batch'], ['GET', 'batch']));
    if (watched === null) return null;
    if (watched[2] === number) {
      link.close();
      return 'repeated';
    }
    return (
      this.#exchange(link, [['MULTI'], ...lines, ...aside(['SET', 'batch', number]), ['EXEC']])?.at(-1) ??
      null
    );
  }

  #retry<T>(attempt: (link: Link) => T | null): T {
    const { run, links, tick } = this.#options;
    for (const endMs = run.nowMs + GIVE_UP_MS; run.nowMs < endMs; ) {
      const outcome = links().length === 0 ? null : attempt(run.random.pick(links()));
      if (outcome !== null) return outcome;
      for (const untilMs = run.nowMs + RETRY_MS; run.nowMs < untilMs; ) tick();
    }
    throw new Error(`the writer was not served within ${GIVE_UP_MS} ms`);
  }

  #exchange(link: Link, commands: readonly Words[]): Answer[] | null {
    link.send(commands);
    for (;;) {
      this.#options.tick();
      const answers = link.poll();
      if (answers !== 'waiting') return answers === 'failed' ? null : answers;
    }
  }
}

function check(commands: readonly Command[], answers: readonly Answer[]): void {
  for (const [at, { words, accepts }] of commands.entries())
    if (!accepts(answers[at]))
      throw new Error(`${words.join(' ')} was answered ${describeAnswer(answers[at])}`);
}
