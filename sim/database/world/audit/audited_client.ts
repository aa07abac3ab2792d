/**
 * A client whose every answer the oracle checks. It sends the generator's requests in pipelines to any node or the proxy, in RESP2, RESP3 or
 * text, perhaps as a user with limited rights.
 * With a session it repeats unanswered writes at other nodes. It sometimes leaves before its answers, also while it is blocked.
 *
 * A **chaser** reads keys that were just written. That catches a replica or shard that answers before it has the write. It
 * also wakes blocked clients, just as their time ends.
 */

import type { Network } from '../../../../src/io/network.ts';
import type { SimRandom } from '../../../env/random.ts';
import { DATABASES } from '../../model/command.ts';
import type { Draft } from '../../model/database.ts';
import type { Generator } from '../../model/generator.ts';
import { bytesOf, describe, ErrorReply, type Reply, replyOf } from '../../model/reply.ts';
import { asResp2, levelWords, type Request, waitMsOf, wireOf } from '../../model/request.ts';
import { loginOf } from '../../model/rights.ts';
import type { Words } from '../../model/syntax.ts';
import { LineClient } from '../clients/line_client.ts';
import type { Batch } from '../clients/workload.ts';
import type { AuditOptions } from '../options.ts';
import { type Call, Connection } from '../oracle/call.ts';
import type { Audited } from './audited.ts';
import { outcomeOf } from './outcome.ts';
import { drawRace, type Racer } from './search_race.ts';
import { PROXY_HOST, type SimProxy } from './sim_proxy.ts';
import type { UnknownOutcomes } from './unknown_outcomes.ts';
import { advanceUntil, knownMachines, spell } from './wire.ts';

/** If all clients were patient, none would send anything while a node is away. */
const PATIENCES_MS = [100, 350, 1500];
const CALM_PATIENCE_MS = 20_000;
const ATTEMPTS_MAX = 20;
const LONG_WATCH_MS = 700;
const IMPATIENT_PERMILLE = 50;
/** The share of a session's answers that the client ignores, and asks for again. */
const LOST_ANSWER_PERMILLE = 150;
const WAKE_AHEAD_US = 5000;
const CHASED_KEYS_MAX = 3;
const RECONNECT_PERMILLE = 50;
/** Stands for the proxy where a node's id is expected. */
const PROXY = 0;
/** The share of the pipelines at the proxy that end with a message. */
const ANNOUNCING_PERMILLE = 350;
const PROXY_PERMILLE = 500;
/** A session keeps the answers of this many writes. */
const SESSION_WINDOW = 64;

export interface Audit extends Audited {
  readonly generator: Generator;
  /** Another one with the same keys and commands, whose draws a scenario does not list. */
  readonly newGenerator: (latest: () => Draft) => Generator;
  readonly proxy: SimProxy | null;
  readonly unknownOutcomes: UnknownOutcomes;
  /** The clients use these nodes of a promoted standby, and not the world's. A scenario does not list their requests. */
  readonly successors?: readonly string[];
  /** Clients send nothing now. */
  readonly isQuiet: () => boolean;
  /** The calls that may be blocked, and about when they time out. */
  readonly blocked: Map<Call, number>;
  readonly options: Required<Pick<AuditOptions, 'requestMs' | 'userPermille'>>;
}

/** Commands whose last answer counts, unless an earlier one is an error. */
interface Exchange {
  readonly commands: readonly Words[];
  readonly call?: Call;
  readonly onReply?: (reply: Reply) => void;
}

/** The state of one connection. */
interface Line {
  readonly node: number;
  readonly client: LineClient;
  readonly order: Connection;
  /** By the number of their last command on this connection. */
  readonly calls: Map<number, Call>;
  readonly isResp3: boolean;
  /** Those of its user. */
  readonly rules: Words | undefined;
  /** It sets the read level with CONSISTENCY, and not with READ. */
  readonly keepsLevel: boolean;
  /** What waits for the login's answer, or null. */
  held: string | null;
  commands: number;
  database: number;
  level: Request['level'];
}

export class AuditedClient {
  readonly #audit: Audit;
  readonly #id: number;
  readonly #name: string;
  readonly #random: SimRandom;
  /** Draws what a scenario lists, so a replay does not use it. */
  readonly #draws: SimRandom;
  readonly #network: Network;
  /** The batches that are left to replay, or null if it draws them. */
  readonly #script: Batch<Request>[] | null;
  /** Null for a client without sessions. */
  readonly #idleMs: number | null;
  readonly #thinkMsMax: number;
  readonly #pipelineMax: number;
  #rules: Words | undefined;
  #session: number | null = null;
  #sessionWrites = 0;
  #calls = 0;
  #lines = 0;
  #line: Line | null = null;
  #pending: Exchange[] = [];
  #toRepeat: Exchange[] = [];
  /** When the next batch is due, or the pending one is given up. */
  #dueAtMs = 0;
  #restsUntilMs = 0;

  /** The write that a chaser has last read. Null for other clients. */
  #chased: Call | undefined | null;
  readonly #racer: Racer | null;

  constructor(audit: Audit, id: number, role: 'client' | 'chaser' | 'reader' | Racer) {
    this.#racer = role === 'mover' || role === 'searcher' ? role : null;
    const name = role === 'reader' ? role : `client${id}`;
    this.#chased = role === 'chaser' ? undefined : null;
    this.#audit = audit;
    this.#id = id;
    this.#name = name;
    this.#random = audit.world.random.fork(name);
    this.#draws = this.#random.fork('batches');
    this.#network = audit.world.attachOutside(name);
    const isListed = audit.world.options.audit !== undefined && audit.successors === undefined;
    this.#script = isListed ? audit.world.batchesOf<Request>(id) : null;
    this.#idleMs = role === 'client' ? this.#random.pick([null, null, 1000, 1_000_000]) : null;
    const { requestMs, userPermille } = audit.options;
    if (role === 'client' && this.#random.chance(userPermille)) this.#rules = audit.generator.user();
    this.#thinkMsMax = Math.ceil(requestMs * (role === 'client' ? this.#random.pick([2.5, 10, 30]) : 0.25));
    this.#pipelineMax = this.#random.pick([1, 4, 12, SESSION_WINDOW / 2]);
  }

  /** True if no answer can arrive any more. */
  get isIdle(): boolean {
    return this.#pending.length === 0 || this.#line?.client.isClosed === true;
  }

  step(nowMs: number): void {
    if (this.#pending.length > 0) {
      if (this.isIdle || nowMs >= this.#dueAtMs) this.leave();
      return;
    }
    const isDue = nowMs >= Math.max(this.#dueAtMs, this.#restsUntilMs);
    const isListed = nowMs >= (this.#script?.[0]?.atUs ?? Number.POSITIVE_INFINITY) / 1000;
    if (!isDue && !isListed) return;
    if (this.#toRepeat.length > 0) this.#repeat();
    else if (this.#idleMs !== null && this.#session === null && this.#random.chance(500)) this.#openSession();
    else {
      if (this.#script === null ? !this.#hasWork() : !isListed) return;
      const { node, requests } = this.#script?.shift() ?? this.#draw();
      this.ask(node, requests);
      const holdsWatch = requests.some(({ action }) => 'watch' in action) && this.#random.chance(150);
      this.#restsUntilMs =
        nowMs +
        (holdsWatch ? this.#random.below(LONG_WATCH_MS) : this.#audit.options.requestMs * requests.length);
    }
    if (this.#random.chance(IMPATIENT_PERMILLE)) this.#dueAtMs = nowMs + this.#random.pick([0, 20]);
  }

  /** Sends the requests as one pipeline. */
  ask(node: number, requests: readonly Request[]): Call[] {
    this.#rules = requests[0]?.rules;
    const line = this.#connect(node);
    line.order.pipeline = [];
    const exchanges = requests.map((request) => this.#begin(line, request));
    this.#send(line, exchanges);
    return exchanges.flatMap(({ call }) => call ?? []);
  }

  /** For the calm, in which every request must get its answer. */
  askUntilAnswered(requests: readonly Request[]): void {
    const { world, successors } = this.#audit;
    let left = requests;
    for (let attempt = 1; left.length > 0 && !world.failed; attempt++) {
      const nodes = successors?.map((_host, at) => at + 1) ?? world.inService().map(({ id }) => id);
      const calls = this.ask(nodes[attempt % nodes.length], left);
      advanceUntil(world, CALM_PATIENCE_MS, () => this.isIdle);
      this.leave();
      const open = calls.filter(({ end }) => end === null);
      left = open.map(({ request }) => request);
      if (left.length === 0) return;
      if (attempt === ATTEMPTS_MAX) world.fail('liveness', `the calm has no answer to ${open[0]}`);
      world.advance(world.options.timing.electionTimeoutMs);
    }
  }

  leave(): void {
    this.#line?.client.leave();
    this.#line = null;
    for (const exchange of this.#pending.splice(0)) this.#repeatLater(exchange);
    this.#think();
  }

  #hasWork(): boolean {
    return this.#chased !== this.#audit.oracle.lastWriter || this.#timingOut() !== undefined;
  }

  #timingOut(): Call | undefined {
    const nowUs = this.#audit.world.scheduler.nowUs;
    for (const [call, endUs] of this.#audit.blocked) {
      if (call.end !== null || nowUs > endUs) this.#audit.blocked.delete(call);
      else if (nowUs > endUs - WAKE_AHEAD_US) return call;
    }
    return undefined;
  }

  #draw(): Batch<Request> {
    const { world } = this.#audit;
    const node = this.#drawNode(this.#draws);
    const requests = this.#chased === null ? this.#drawPipeline(node) : this.#chase();
    const batch = { atUs: world.scheduler.nowUs, client: this.#id, node, requests };
    if (this.#audit.successors === undefined) world.record(batch);
    return batch;
  }

  #drawPipeline(node: number): Request[] {
    if (this.#racer !== null) return drawRace(this.#racer, this.#audit, this.#draws);
    const { generator } = this.#audit;
    // A proxy sends a pipeline to several shards at once, but must hold a message back.
    if (node === PROXY && this.#draws.chance(ANNOUNCING_PERMILLE))
      return generator.announcedCommands(this.#rules);
    const way = this.#session === null ? 'connection' : 'session';
    const requests: Request[] = [];
    let isWatching = node === this.#line?.node && this.#line.order.watches.length > 0;
    for (let left = this.#draws.between(1, this.#pipelineMax); left > 0; left--) {
      const request = generator.request(way, isWatching, this.#rules);
      requests.push(request, ...generator.inspection());
      // WATCH ends a pipeline, so that other clients have time to change the keys.
      if ('watch' in request.action) break;
      isWatching = false;
    }
    return requests;
  }

  #chase(): Request[] {
    const { oracle, generator } = this.#audit;
    const blocked = this.#timingOut();
    const waker = blocked && generator.wakerOf(blocked.request);
    if (blocked) this.#audit.blocked.delete(blocked);
    if (waker) return [waker];
    this.#chased = oracle.lastWriter;
    const keys = this.#chased?.keys ?? [this.#draws.pick(generator.keys), this.#draws.pick(generator.keys)];
    const database = this.#chased?.request.database ?? DATABASES[0];
    return generator.readsAfter(database, keys.slice(0, CHASED_KEYS_MAX));
  }

  #drawNode(random = this.#random): number {
    if (this.#line?.client.isClosed === false && !random.chance(RECONNECT_PERMILLE)) return this.#line.node;
    if (this.#audit.proxy?.isStopped === false && random.chance(PROXY_PERMILLE)) return PROXY;
    const { world, successors } = this.#audit;
    return successors ? random.between(1, successors.length) : random.pick(knownMachines(world)).id;
  }

  #openSession(): void {
    const onReply = (reply: Reply): void => {
      if (typeof reply === 'number') this.#session = reply;
    };
    const open = ['SESSION', 'OPEN', 'PX', `${this.#idleMs}`];
    this.#send(this.#connect(this.#drawNode()), [{ commands: [open], onReply }]);
  }

  #repeat(): void {
    // A repeated MULTI must not meet the watches of another.
    if (this.#line?.order.watches.length !== 0) this.leave();
    this.#send(this.#connect(this.#drawNode()), this.#toRepeat.splice(0));
  }

  #begin(line: Line, asked: Request): Exchange {
    const isConditional = 'multi' in asked.action && line.order.watches.length > 0;
    const isOnce = asked.isOnce === true && this.#session !== null && !isConditional;
    const call = this.#audit.oracle.begin(`${this.#name}.${++this.#calls}`, { ...asked, isOnce }, line.order);
    const waitMs = waitMsOf(asked.action);
    if (waitMs > 0) this.#audit.blocked.set(call, call.startUs + 1000 * waitMs);
    const terms = call.minimum === null ? [] : ['MINREV', `${call.minimum.revision}`];
    const { database, action } = asked;
    const commands = wireOf(line.keepsLevel && terms.length === 0 ? { database, action } : asked, terms);
    if (isOnce)
      commands.push([
        'SESSION',
        'DO',
        `${this.#session}`,
        `${++this.#sessionWrites}`,
        ...(commands.pop() ?? []),
      ]);
    return { commands, call };
  }

  #connect(node: number): Line {
    const rules = this.#rules;
    const old = this.#line;
    if (old?.node === node && !old.client.isClosed && `${old.rules}` === `${rules}`) return old;
    if (this.#line !== null) this.leave();
    const { world, oracle, proxy, successors } = this.#audit;
    // A scenario may have lost its proxy in shrinking.
    const host =
      node === PROXY && proxy !== null
        ? PROXY_HOST
        : (successors?.[node - 1] ?? world.machine(node || 1).host);
    const name = `${this.#name}-${++this.#lines}`;
    const line: Line = {
      node,
      client: new LineClient(this.#network, host, ''),
      order: new Connection(),
      calls: new Map(),
      isResp3: this.#random.chance(250),
      rules,
      keepsLevel: this.#random.chance(250),
      held: null,
      commands: 0,
      database: 0,
      level: undefined,
    };
    line.order.isToProxy = host === PROXY_HOST;
    line.client.onData = () => this.#receive(line);
    oracle.commitOrder.senders.set(name, line.calls);
    this.#line = line;
    const hello = line.isResp3 ? [['HELLO', '3']] : [];
    this.#send(line, [{ commands: [...hello, ['CLIENT', 'SETNAME', name], ['ERRORS', 'CODES']] }]);
    if (rules === undefined) return line;
    // After a login that fails, the requests would run as the default user.
    const release = (): void => {
      line.client.send(bytesOf(line.held ?? ''));
      line.held = null;
    };
    this.#send(line, [{ commands: loginOf(rules), onReply: release }]);
    line.held = '';
    return line;
  }

  #send(line: Line, exchanges: readonly Exchange[]): void {
    let text = '';
    const add = (exchange: Exchange): void => {
      this.#pending.push(exchange);
      line.commands += exchange.commands.length;
      if (exchange.call !== undefined) line.calls.set(line.commands - 1, exchange.call);
      const dialect = exchange.call?.request.isText ? 'text' : 'resp';
      for (const words of exchange.commands) text += spell(words, dialect, this.#random);
    };
    for (const exchange of exchanges) {
      const { database, level } = exchange.call?.request ?? line;
      if (database !== line.database)
        add({ commands: [this.#random.chance(800) ? ['SELECT', `${database}`] : ['USE', `db${database}`]] });
      if (line.keepsLevel && level !== line.level) add({ commands: [['CONSISTENCY', ...levelWords(level)]] });
      Object.assign(line, { database, level });
      add(exchange);
    }
    this.#dueAtMs =
      this.#audit.world.scheduler.nowUs / 1000 +
      this.#random.pick(PATIENCES_MS) * (line.node === PROXY ? 2 : 1);
    if (line.held === null) line.client.send(bytesOf(text));
    else line.held += text;
  }

  #receive(line: Line): void {
    const { answers } = line.client;
    while (line === this.#line && answers.length >= (this.#pending[0]?.commands.length ?? Number.NaN)) {
      const [exchange] = this.#pending.splice(0, 1);
      const replies = answers.splice(0, exchange.commands.length).map(replyOf);
      this.#take(
        line,
        exchange,
        replies.find((reply) => reply instanceof ErrorReply) ?? replies.at(-1) ?? null,
      );
    }
    if (this.#pending.length === 0) this.#think();
  }

  #take(line: Line, exchange: Exchange, reply: Reply): void {
    const { world, oracle } = this.#audit;
    const { call } = exchange;
    const isLost = call?.isOnce === true && !call.isRepeated && this.#random.chance(LOST_ANSWER_PERMILLE);
    const outcome = isLost ? 'unknown' : outcomeOf(this.#audit, call, reply);
    if (outcome === 'no-session') this.#session = null;
    if (
      call !== undefined &&
      reply instanceof ErrorReply &&
      this.#audit.successors === undefined &&
      !this.#audit.unknownOutcomes.checkLostPieces(call, reply)
    ) {
      if (line.node === PROXY) this.#audit.proxy?.checkError(call, reply);
      else this.#audit.unknownOutcomes.check(call, reply, world.machine(line.node));
    }
    if (call === undefined) {
      // A node without a leader checks a login against its own copy, which may lack a user that another has just made.
      const isEarly =
        line.node === PROXY && reply instanceof ErrorReply && reply.text.startsWith('WRONGPASS');
      if (outcome !== 'answered' || isEarly) this.leave();
      else if (reply instanceof ErrorReply)
        world.fail('wrong answer', `${exchange.commands.join('; ')} was answered ${describe(reply)}`);
      else exchange.onReply?.(reply);
    } else if (outcome === 'answered') {
      const answer = line.isResp3 ? asResp2(call.request.action, reply) : reply;
      oracle.onAnswer(call, answer);
    } else if (outcome === 'unknown' || call.isRepeated) {
      oracle.onUnknown(call);
      if (outcome !== 'no-session') this.#repeatLater(exchange);
    } else {
      oracle.onRefused(call, describe(reply));
    }
  }

  #repeatLater(exchange: Exchange): void {
    if (exchange.call?.isOnce !== true) return;
    exchange.call.isRepeated = true;
    this.#toRepeat.push(exchange);
  }

  #think(): void {
    this.#dueAtMs = this.#audit.world.scheduler.nowUs / 1000 + this.#random.below(this.#thinkMsMax);
  }
}
