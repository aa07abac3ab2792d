/**
 * A client of the shards profile. It pipelines appends and reads of one or several keys to any node, and records them for
 * `append_history.ts`. With a session it repeats unanswered writes at other nodes. It also moves one token among several keys
 * by RENAME, and fills and drops a bucket, neither of which a reader may see in part.
 * Pairs of writes to one slot check the order of a pipeline.
 */
import { utf8 } from '../../../src/codec/bytes.ts';
import { slotOf } from '../../../src/codec/slots.ts';
import type { Network } from '../../../src/io/network.ts';
import { type AppendTransaction, WORD_END } from '../../check/append_history.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Answer, answerOfReply, describeAnswer, isRefusal } from '../../spec/answer.ts';
import { format } from '../clients/dialect.ts';
import { LineClient } from '../clients/line_client.ts';
import type { WorldState } from '../state.ts';

/** The two tagged keys share a slot, so a pipeline keeps its order between them. */
export const KEYS = ['a', 'b', 'c', 'd', 'e', 'f', '{t}1', '{t}2'];
export const TOKEN_KEYS = ['token1', 'token2', 'token3', 'token4'];
const DROPPED_KEYS = ['x', 'y', 'z', 'w'];
const ORDERED_KEYS = ['{o}1', '{o}2'];
const PATIENCE_MS = 3000;
/** This share of the batches is given up at the next step. */
const IMPATIENT_PERMILLE = 60;
/** With `ERRORS CODES`, these say that a command was not executed, or that its outcome is unknown. */
const NOT_EXECUTED = /^!(UNAVAILABLE|OVERLOADED|CORRUPTION|INTERNAL) /;
const UNKNOWN = /^!UNKNOWN /;

/** Commands whose last answer counts. */
interface Exchange {
  readonly commands: readonly (readonly string[])[];
  readonly recorded?: AppendTransaction;
  /** Returns false if the answer is impossible. */
  readonly take: (answer: Answer) => boolean;
  /** It may be sent again, since it has a number in the session. */
  readonly isRepeatable?: boolean;
}

export interface ShardHistory {
  readonly transactions: AppendTransaction[];
  /** The token was created before this time. */
  tokenSinceUs: number;
}

export class ShardClient {
  readonly #world: WorldState;
  readonly #name: string;
  readonly #random: SimRandom;
  readonly #network: Network;
  readonly #history: ShardHistory;
  /** Null for a client without sessions. */
  readonly #idleMs: number | null;
  readonly #thinkMsMax: number;
  #session: number | null = null;
  #count = 0;
  #line: LineClient | null = null;
  #pending: Exchange[] = [];
  #toRepeat: Exchange[] = [];
  /** When the next batch is due, or the pending one is given up. */
  #dueAtMs = 0;

  constructor(world: WorldState, name: string, history: ShardHistory) {
    this.#world = world;
    this.#name = name;
    this.#history = history;
    this.#random = world.random.fork(name);
    this.#network = world.attachOutside(name);
    this.#idleMs = this.#random.pick([null, null, 1000, 1_000_000]);
    this.#thinkMsMax = this.#random.pick([10, 60, 300]);
  }

  step(nowMs: number): void {
    if (this.#pending.length === 0) {
      if (nowMs >= this.#dueAtMs) this.#send(nowMs);
      return;
    }
    const answers = this.#line?.answers ?? [];
    while (this.#pending.length > 0 && answers.length >= this.#pending[0].commands.length) {
      const [exchange] = this.#pending.splice(0, 1);
      const all = answers
        .splice(0, exchange.commands.length)
        .map((reply) => (reply.type === 'error' ? `!${reply.text}` : answerOfReply(reply)));
      this.#take(exchange, all.find(isRefusal) ?? all[all.length - 1]);
    }
    if (this.#pending.length > 0 && (this.#line?.isClosed === true || nowMs >= this.#dueAtMs)) this.leave();
    if (this.#pending.length === 0) this.#dueAtMs = nowMs + this.#random.below(this.#thinkMsMax);
  }

  leave(): void {
    this.#line?.leave();
    this.#line = null;
    this.#toRepeat.push(...this.#pending.splice(0).filter(({ isRepeatable }) => isRepeatable));
  }

  #send(nowMs: number): void {
    if (this.#line?.isClosed === true || this.#random.chance(100)) this.leave();
    const batch = this.#toRepeat.length > 0 ? this.#toRepeat.splice(0) : this.#draw();
    if (this.#line === null) {
      const wanted = this.#world.machines.filter(({ id }) => this.#world.members.isWanted(id));
      this.#line = new LineClient(this.#network, this.#random.pick(wanted).host, '');
      batch.unshift({ commands: [['ERRORS', 'CODES']], take: () => true });
    }
    this.#pending = batch;
    this.#dueAtMs = nowMs + (this.#random.chance(IMPATIENT_PERMILLE) ? 0 : PATIENCE_MS);
    this.#line.send(batch.flatMap(({ commands }) => commands.map((words) => format(words, 'resp'))).join(''));
  }

  #take(exchange: Exchange, answer: Answer): void {
    const { recorded, isRepeatable, commands } = exchange;
    const error = isRefusal(answer) ? answer : '';
    if (/is not open/.test(error)) this.#session = null;
    else if (NOT_EXECUTED.test(error) || UNKNOWN.test(error) || /max number of clients/.test(error)) {
      if (isRepeatable === true) this.#toRepeat.push(exchange);
      else if (recorded !== undefined && !UNKNOWN.test(error)) recorded.outcome = 'refused';
    } else if (!exchange.take(answer)) {
      this.#world.fail(
        'wrong answer',
        `${this.#name}: ${commands.map((words) => words.join(' ')).join(', ')} was answered ${describeAnswer(answer)}`,
      );
    } else if (recorded !== undefined)
      Object.assign(recorded, { outcome: 'done', endUs: this.#world.scheduler.nowUs });
  }

  #draw(): Exchange[] {
    const random = this.#random;
    if (this.#idleMs !== null && this.#session === null) {
      const take = (answer: Answer): boolean => {
        this.#session = Number(answer);
        return typeof answer === 'number';
      };
      return [{ commands: [['SESSION', 'OPEN', 'PX', `${this.#idleMs}`]], take }];
    }
    const batch: Exchange[] = [];
    for (let left = random.pick([1, 1, 2, 5]); left > 0; left--) {
      const choice = random.below(100);
      if (choice < 6) batch.push(...this.#order());
      else if (choice < 80) batch.push(this.#transaction(batch));
      else if (choice < 94) batch.push(choice < 86 ? this.#scan() : this.#token());
      else batch.push(...this.#bucket());
    }
    return batch;
  }

  #record(appended: readonly string[], after?: AppendTransaction): AppendTransaction {
    const name = `${this.#name}.${++this.#count}`;
    const appends = appended.map((key) => ({ key, word: `${name.slice('client'.length)}${WORD_END}` }));
    const startUs = this.#world.scheduler.nowUs;
    const recorded: AppendTransaction = {
      name,
      startUs,
      endUs: startUs,
      outcome: 'unknown',
      appends,
      reads: [],
      after,
    };
    this.#history.transactions.push(recorded);
    return recorded;
  }

  /** Reads some keys, and then appends to some. */
  #transaction(before: readonly Exchange[]): Exchange {
    const random = this.#random;
    const keys = (count: number): string[] => [
      ...new Set(Array.from({ length: count }, () => random.pick(KEYS))),
    ];
    const [read, appended] = random
      .pick([
        [0, 1],
        [0, 1],
        [1, 0],
        [1, 0],
        [3, 0],
        [0, 2],
        [0, 3],
        [2, 2],
      ])
      .map(keys);
    const slots = [...read, ...appended].map((key) => slotOf(utf8(key)));
    const sharesSlot = (other: AppendTransaction | undefined): boolean =>
      other?.appends.some(({ key }) => slots.includes(slotOf(utf8(key)))) === true;
    // A repeated write may take effect after the commands that followed it.
    const earlier = before.findLast(
      ({ recorded, isRepeatable }) => isRepeatable !== true && sharesSlot(recorded),
    );
    const recorded = this.#record(appended, earlier?.recorded);
    const steps = [
      ...(read.length > 0 ? [['MGET', ...read]] : []),
      ...recorded.appends.map(({ key, word }) => ['APPEND', key, word]),
    ];
    const once =
      this.#session !== null && appended.length > 0
        ? ['SESSION', 'DO', `${this.#session}`, `${this.#count}`]
        : [];
    const take = (answer: Answer): boolean => {
      const results = steps.length === 1 ? [answer] : answer;
      if (!Array.isArray(results) || results.length !== steps.length || results.some(isRefusal)) return false;
      for (const [at, key] of read.entries()) recorded.reads.push({ key, value: results[0][at] ?? '' });
      for (const [at, append] of recorded.appends.entries()) append.length = results.at(at - appended.length);
      return true;
    };
    const commands = steps.length === 1 ? [[...once, ...steps[0]]] : [['MULTI'], ...steps, [...once, 'EXEC']];
    return { commands, recorded, take, isRepeatable: once.length > 0 };
  }

  /** A scan shows one moment per shard, so each key counts as a read of its own. */
  #scan(): Exchange {
    const startUs = this.#world.scheduler.nowUs;
    const take = (answer: Answer): boolean => {
      const items = Array.isArray(answer) ? (answer[1] as string[]) : null;
      const keys = items?.filter((_item, at) => at % 2 === 0) ?? [];
      if (items === null || keys.some((key, at) => at > 0 && key <= keys[at - 1])) return false;
      for (const key of KEYS) {
        const reads = [{ key, value: keys.includes(key) ? items[2 * keys.indexOf(key) + 1] : '' }];
        const name = `a scan of ${this.#name} from ${startUs} us`;
        this.#history.transactions.push({
          name,
          startUs,
          endUs: this.#world.scheduler.nowUs,
          outcome: 'done',
          appends: [],
          reads,
        });
      }
      return true;
    };
    return { commands: [['RANGE', '-', '+']], take };
  }

  /** Writes two keys of one slot, whose revisions must rise, or locks the first of them by a read over several shards. */
  #order(): Exchange[] {
    if (this.#random.chance(500))
      return [{ commands: [['MGET', ORDERED_KEYS[0], ...DROPPED_KEYS]], take: Array.isArray }];
    let before = 0;
    const take = (revision: Answer): boolean => {
      const isLater = typeof revision === 'number' && revision > before;
      before = Number(revision);
      return isLater;
    };
    return ORDERED_KEYS.map((key) => ({ commands: [['SET', key, 'value', 'REV']], take }));
  }

  #token(): Exchange {
    const history = this.#history;
    const startUs = this.#world.scheduler.nowUs;
    if (history.tokenSinceUs >= startUs) {
      const absent = TOKEN_KEYS.flatMap((key, at) => [at === 0 ? 'IF' : 'AND', 'ABSENT', key]);
      const take = (answer: Answer): boolean => {
        history.tokenSinceUs = Math.min(history.tokenSinceUs, this.#world.scheduler.nowUs);
        return Array.isArray(answer);
      };
      return { commands: [['TXN', ...absent, 'THEN', '3', 'SET', TOKEN_KEYS[0], 'token']], take };
    }
    if (this.#random.chance(300))
      return { commands: [['EXISTS', ...TOKEN_KEYS]], take: (answer) => answer === 1 };
    const rename = ['RENAME', this.#random.pick(TOKEN_KEYS), this.#random.pick(TOKEN_KEYS)];
    return { commands: [rename], take: (answer) => answer === 'OK' || answer === '!ERR no such key' };
  }

  #bucket(): Exchange[] {
    const value = `${this.#name}.${++this.#count}`;
    const command = this.#random.pick([
      ['MSET', ...DROPPED_KEYS.flatMap((key) => [key, value])],
      ['FLUSHDB'],
      ['MGET', ...DROPPED_KEYS],
      ['MGET', ...DROPPED_KEYS],
    ]);
    const take = (answer: Answer): boolean =>
      Array.isArray(answer) ? new Set(answer).size === 1 : answer === 'OK';
    return [
      { commands: [['SELECT', '1'], command], take },
      { commands: [['SELECT', '0']], take: () => true },
    ];
  }
}
