/**
 * A client of the collections profiles. It sends short pipelines to any node and records them. With a session it repeats
 * unanswered writes at other nodes. It sometimes leaves before its answers, also while it is blocked.
 */
import type { Network } from '../../../src/io/network.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Answer, describeAnswer, isRefusal } from '../../spec/answer.ts';
import type { Family } from '../../spec/collections/family.ts';
import type { Request } from '../../spec/collections/model.ts';
import { LineClient } from '../clients/line_client.ts';
import type { WorldState } from '../state.ts';
import { type CollectionHistory, isRead, type RecordedCall } from './history.ts';
import type { Messages } from './messages.ts';
import { answerOf, knownMachines, textOf } from './wire.ts';

const PATIENCE_MS = 3000;
const IMPATIENT_PERMILLE = 15;
/** With `ERRORS CODES`, these say that a command was not executed. */
const NOT_EXECUTED = /^!(UNAVAILABLE|OVERLOADED|CORRUPTION|INTERNAL) |max number of clients/;
const DEFECT = /^!(CORRUPTION|INTERNAL) /;

/** Commands whose last answer counts, unless an earlier one is an error. */
interface Exchange {
  readonly commands: readonly (readonly string[])[];
  readonly call?: RecordedCall;
  readonly onAnswer?: ((answer: Answer) => void) | undefined;
  /** It has a number in the session, so it may be sent again. */
  readonly isRepeatable?: boolean;
}

export interface ClientContext {
  readonly world: WorldState;
  readonly history: CollectionHistory;
  readonly messages: Messages;
}

export class CollectionClient {
  readonly #context: ClientContext;
  readonly #name: string;
  readonly #random: SimRandom;
  readonly #network: Network;
  /** Null for a client without sessions. */
  readonly #idleMs: number | null;
  readonly #thinkMsMax: number;
  #session: number | null = null;
  #count = 0;
  #line: LineClient | null = null;
  #pending: Exchange[] = [];
  readonly #toRepeat: Exchange[] = [];
  /** When the next batch is due, or the pending one is given up. */
  #dueAtMs = 0;

  constructor(context: ClientContext, name: string) {
    this.#context = context;
    this.#name = name;
    this.#random = context.world.random.fork(name);
    this.#network = context.world.attachOutside(name);
    this.#idleMs = this.#random.pick([null, null, 1000, 1_000_000]);
    this.#thinkMsMax = this.#random.pick([20, 60, 150]);
  }

  /** True if no answer can arrive any more. */
  get isIdle(): boolean {
    return this.#pending.length === 0 || this.#line?.isClosed === true;
  }

  step(nowMs: number): void {
    if (this.#pending.length > 0) {
      if (this.isIdle || nowMs >= this.#dueAtMs) this.leave();
    } else if (nowMs >= this.#dueAtMs) {
      if (this.#random.chance(100)) this.leave();
      this.#send(this.#toRepeat.length > 0 ? this.#toRepeat.splice(0) : this.#draw());
      if (this.#random.chance(IMPATIENT_PERMILLE)) this.#dueAtMs = nowMs + this.#random.pick([0, 20]);
    }
  }

  /** Sends requests beside those that `step` draws, and returns their records. */
  ask(requests: readonly (readonly [Family, Request])[]): RecordedCall[] {
    const calls = requests.map(([family, request]) => this.#record(family, request, undefined));
    this.#send(calls.map((call) => ({ commands: call.family.commandsOf(call.request), call })));
    return calls;
  }

  leave(): void {
    this.#line?.leave();
    this.#line = null;
    for (const exchange of this.#pending.splice(0)) this.#doubt(exchange);
    this.#think();
  }

  #send(batch: readonly Exchange[]): void {
    const { world } = this.#context;
    if (this.#line?.isClosed === true) this.leave();
    if (this.#line === null) {
      const commands = [['ERRORS', 'CODES']];
      const line = new LineClient(
        this.#network,
        this.#random.pick(knownMachines(world)).host,
        textOf(commands),
      );
      line.onData = () => this.#receive(line);
      this.#line = line;
      this.#pending = [{ commands }];
    }
    for (const { call } of batch)
      if (call !== undefined) call.connection = 'connection' in call ? null : this.#line;
    this.#pending.push(...batch);
    this.#dueAtMs = world.scheduler.nowUs / 1000 + PATIENCE_MS;
    this.#line.send(textOf(batch.flatMap(({ commands }) => commands)));
  }

  #receive({ answers }: LineClient): void {
    while (this.#pending.length > 0 && answers.length >= this.#pending[0].commands.length) {
      const [exchange] = this.#pending.splice(0, 1);
      const all = answers.splice(0, exchange.commands.length).map(answerOf);
      this.#take(exchange, all.find(isRefusal) ?? all[all.length - 1]);
    }
    if (this.#pending.length === 0) this.#think();
  }

  #think(): void {
    this.#dueAtMs = this.#context.world.scheduler.nowUs / 1000 + this.#random.below(this.#thinkMsMax);
  }

  #take(exchange: Exchange, answer: Answer): void {
    const { world } = this.#context;
    const { call, isRepeatable } = exchange;
    const error = isRefusal(answer) ? answer : '';
    if (DEFECT.test(error) && !world.machines.some(({ id }) => world.atlas.isInjured(id)))
      world.fail(
        'wrong answer',
        `no disk is at fault, but ${exchange.commands.join(' ')} was answered ${error}`,
      );
    if (/is not open/.test(error)) {
      this.#session = null;
      this.#doubt({ ...exchange, isRepeatable: false });
    } else if (error.startsWith('!UNKNOWN ')) this.#doubt(exchange);
    else if (
      NOT_EXECUTED.test(error) ||
      (error.includes('CROSSSLOT') && call !== undefined && maySpanShards(call))
    ) {
      if (isRepeatable === true) this.#toRepeat.push(exchange);
      else if (call !== undefined) call.isRefused = true;
    } else {
      exchange.onAnswer?.(answer);
      if (call === undefined) return;
      Object.assign(call, { answer, isInDoubt: false, endUs: Math.min(call.endUs, world.scheduler.nowUs) });
    }
  }

  #doubt(exchange: Exchange): void {
    if (exchange.call !== undefined) exchange.call.isInDoubt = true;
    if (exchange.isRepeatable === true) this.#toRepeat.push(exchange);
  }

  #draw(): Exchange[] {
    const random = this.#random;
    if (this.#idleMs !== null && this.#session === null) {
      const onAnswer = (answer: Answer): void => {
        if (typeof answer === 'number') this.#session = answer;
        else this.#context.world.fail('wrong answer', `SESSION OPEN was answered ${describeAnswer(answer)}`);
      };
      return [{ commands: [['SESSION', 'OPEN', 'PX', `${this.#idleMs}`]], onAnswer }];
    }
    if (random.chance(30)) return [this.#addTimedEntry()];
    const batch: Exchange[] = [];
    for (let left = random.pick([1, 1, 2, 4]); left > 0; left--) batch.push(this.#drawCall(batch));
    return batch;
  }

  #drawCall(before: readonly Exchange[]): Exchange {
    const { history, messages } = this.#context;
    const family = history.pickFamily();
    const request = messages.addTo(family.draw());
    const keys = family.keysOf(request);
    // A pipeline keeps its order only within a shard, and a repeated write may follow later ones.
    const earlier = before.findLast(
      ({ call, isRepeatable }) =>
        !isRepeatable && call && family.keysOf(call.request).some((key) => keys.includes(key)),
    );
    const call = this.#record(family, request, earlier?.call);
    const commands = family.commandsOf(request);
    if (this.#session === null || !fitsSession(request)) return { commands, call };
    const once = ['SESSION', 'DO', `${this.#session}`, `${this.#count}`, ...commands[commands.length - 1]];
    return { commands: [...commands.slice(0, -1), once], call, isRepeatable: true };
  }

  /** The model has no clock, so ids that the cluster chooses are only checked to rise. */
  #addTimedEntry(): Exchange {
    const { world, history } = this.#context;
    const before = history.highestTimedId;
    const onAnswer = (answer: Answer): void => {
      const [, ms = '0', sequence = '0'] = /^(\d+)-(\d+)$/.exec(String(answer)) ?? [];
      const id = (BigInt(ms) << 64n) + BigInt(sequence);
      if (id <= before) world.fail('wrong answer', `XADD * was answered ${answer}, which is not a later id`);
      if (id > history.highestTimedId) history.highestTimedId = id;
    };
    return { commands: [['XADD', 'timed', 'MAXLEN', '5', '*', 'client', this.#name]], onAnswer };
  }

  #record(family: Family, request: Request, after: RecordedCall | undefined): RecordedCall {
    const { world, history, messages } = this.#context;
    const name = `${this.#name}.${++this.#count}`;
    const call = history.add({ name, family, request, startUs: world.scheduler.nowUs, after });
    messages.note(call);
    return call;
  }
}

function fitsSession(request: Request): boolean {
  if (request.form === 'transaction') return !isRead(request);
  const [{ isRead: reads, isBlocking, words }] = request.steps;
  return request.form === 'command' && !reads && !isBlocking && !words[0].endsWith('PUBLISH');
}

/** Only a script may be refused for that. */
function maySpanShards({ family, request }: RecordedCall): boolean {
  const keys = family.keysOf(request);
  return request.form.endsWith('script') && keys.length > 1 && !keys[0].startsWith('{');
}
