/** A Redis client that sends the requests of its steps, and reports each answer to the checks. It connects again when it must. */

import { SimRandom } from '../../../env/random.ts';
import { describe, ErrorReply, matches, Refusal, type Reply } from '../../model/reply.ts';
import { asResp2, commandsIn, declaredKeysIn, hasTrait, isWords, wireOf } from '../../model/request.ts';
import { reworded } from '../../model/reworded.ts';
import { loginOf } from '../../model/rights.ts';
import type { Words } from '../../model/syntax.ts';
import { parse } from '../../model/table.ts';
import { type Outcome, outcomeOf } from '../../world/audit/outcome.ts';
import { spell } from '../../world/audit/wire.ts';
import type { Call } from '../../world/oracle/call.ts';
import { blocks } from '../../world/oracle/call.ts';
import { slotOfKey } from '../../world/oracle/timeline.ts';
import type { Harness } from './harness.ts';
import type { Line } from './line.ts';
import type { Sendable } from './sendable.ts';

/** Refusals that a client's own mistake causes. */
const NEEDS_NO_FAULT =
  /NOSCRIPT|CROSSSLOT|no backup is open|nothing is marked|does not know that history|might delete strings/;

const SESSION_IDLE_MS = '100000';
const ESCAPES: Readonly<Record<string, string | undefined>> = {
  '\x07': 'a',
  '\b': 'b',
  '\t': 't',
  '\n': 'n',
  '\r': 'r',
  '"': '"',
  '\\': '\\',
};
/** Well within the proxy's timeout, even if an earlier command of the pipeline has used some of it. */
const PROXY_PATIENCE_MS = 200;
const CANNOT_BE_REPEATED = /NOSCRIPT|CROSSSLOT|may have taken effect/;
const MONITORED_BYTES_MAX = 1000;

export class RespClient {
  readonly #harness: Harness;
  readonly #name: string;
  readonly #spelling: SimRandom;
  #session: number | null = null;
  #calls = 0;
  #writes = 0;
  /** The writes of its session that have no answer yet, and the connection on which one may still come. */
  readonly #open = new Map<Call, { readonly commands: readonly Words[]; line: Line | null }>();

  constructor(harness: Harness, name: string) {
    this.#harness = harness;
    this.#name = name;
    this.#spelling = harness.state.world.random.fork(name);
  }

  /** Sends one pipeline, as the user of its first request. The result gives the oldest call that has no answer yet. */
  send(requests: readonly Sendable[]): () => Call | undefined {
    const { rules } = requests[0].request;
    const line = this.#connect(rules);
    if (line === null) return () => undefined;
    if (requests.some(({ request }) => request.isOnce)) this.#openSession(line);
    line.order.pipeline = [];
    this.#repeat(line);
    for (const sendable of requests)
      if (`${sendable.request.rules}` === `${rules}`) this.#begin(line, sendable);
    line.flush();
    return () => line.oldestCall;
  }

  #connect(rules: Words | undefined): Line | null {
    let line = this.#harness.lineOf(this.#name);
    if (line.isListening || line.monitor !== null) return null;
    if (
      `${line.rules}` !== `${rules}` &&
      (line.rules !== undefined || line.pending.length + line.order.watches.length > 0 || line.cache)
    ) {
      line.leave();
      line = this.#harness.lineOf(this.#name);
    }
    if (line.name !== line.label) this.#prepare(line, ['CLIENT', 'SETNAME', line.label]);
    if (!line.hasCodes) this.#prepare(line, ['ERRORS', 'CODES']);
    Object.assign(line, { name: line.label, hasCodes: true });
    if (rules !== undefined && line.rules === undefined) {
      const login = loginOf(rules);
      for (const reply of line.ask(login) ?? []) this.#expectSuccess(line, login[1], reply);
      Object.assign(line, { rules, user: login[1][1] });
    }
    return line.isClosed ? null : line;
  }

  #prepare(line: Line, words: Words): void {
    line.add({ commands: [words], onReplies: ([reply]) => this.#expectSuccess(line, words, reply) });
  }

  #expectSuccess(line: Line, words: Words, reply: Reply): void {
    const { world, isDisturbed } = this.#harness.state;
    if (reply === 'OK') return;
    if (!isDisturbed || !(reply instanceof ErrorReply))
      world.fail('wrong answer', `${words.join(' ')} was answered ${describe(reply)}`);
    line.leave();
  }

  /** A session belongs to its user, so only the default user has one. */
  #openSession(line: Line): void {
    if (this.#session !== null || line.user !== 'default' || line.pending.some(({ call }) => call)) return;
    const [reply] = line.ask([['SESSION', 'OPEN', 'PX', SESSION_IDLE_MS]]) ?? [];
    if (typeof reply === 'number') this.#session = reply;
  }

  #repeat(line: Line): void {
    // A repeated MULTI must not meet the watches of another.
    for (const [call, write] of line.order.watches.length === 0 && line.user === 'default'
      ? this.#open
      : []) {
      if (write.line?.isClosed === false) continue;
      call.isRepeated = true;
      write.line = line;
      this.#add(line, call, write.commands);
    }
  }

  #begin(line: Line, { request, wire }: Sendable): void {
    const { action, level } = request;
    const isConditional = 'multi' in action && line.order.watches.length > 0;
    const isOnce =
      request.isOnce === true &&
      this.#session !== null &&
      line.user === 'default' &&
      !isConditional &&
      this.#open.size < OPEN_WRITES_MAX;
    const isPlainRead = isWords(action) && parse(action).row.access === 'read' && !hasTrait(action, 'blocks');
    if (!isPlainRead && line.level !== undefined) {
      this.#prepare(line, ['CONSISTENCY', 'LINEARIZABLE']);
      line.level = undefined;
    }
    const asked = {
      ...request,
      isOnce,
      ...(level === undefined && line.level !== undefined && { level: line.level }),
    };
    const call = this.#harness.state.oracle.begin(`${this.#name}.${++this.#calls}`, asked, line.order);
    const own = commandsIn(wire.action);
    const commands = wireOf(wire, call.minimum === null ? [] : ['MINREV', `${call.minimum.revision}`]).map(
      (words) =>
        own.includes(words) && !request.isText
          ? reworded(words, new SimRandom(words.slice(-4).join().slice(-40)))
          : words,
    );
    if (isOnce) {
      commands.push(['SESSION', 'DO', `${this.#session}`, `${++this.#writes}`, ...(commands.pop() ?? [])]);
      this.#open.set(call, { commands, line });
    }
    this.#add(line, call, commands);
  }

  #add(line: Line, call: Call, commands: readonly Words[]): void {
    const { database, isText } = call.request;
    if (database !== line.database) this.#prepare(line, ['SELECT', `${database}`]);
    line.database = database;
    const opting = line.isOpted ? 'opted' : 'plain';
    const onReplies = (replies: Reply[]): void => {
      const reply = this.#take(
        line,
        call,
        replies.find((one) => one instanceof ErrorReply) ?? replies[replies.length - 1],
      );
      if (reply === undefined) return;
      if (line.cache?.tracking.target.hearsInvalidations) line.cache.onAnswer(call, reply, opting);
      if (!call.hasFailed && isWords(call.request.action) && !isText)
        this.#tellMonitors(line, call, commands[0]);
    };
    line.add(
      { commands, call, onReplies },
      commands.map((words) => spell(words, isText ? 'text' : 'resp', this.#spelling)).join(''),
    );
  }

  /** Returns the answer, unless the cluster has failed the call. */
  #take(line: Line, call: Call, reply: Reply): Reply | undefined {
    const { state, waiting, refusals } = this.#harness;
    const { oracle } = state;
    const outcome = this.#outcomeOf(line, call, reply);
    refusals.onReply(line, call, reply, outcome);
    const write = this.#open.get(call);
    if (outcome === 'unknown' && write !== undefined) write.line = null;
    else this.#open.delete(call);
    if (outcome === 'no-session') this.#session = null;
    if (outcome === 'answered') {
      const answer = line.protocol === 3 ? asResp2(call.request.action, reply) : reply;
      oracle.onAnswer(call, answer);
      if (!line.mayClose) waiting.onAnswer(call, answer);
      return answer;
    }
    if (outcome === 'unknown' || call.isRepeated) oracle.onUnknown(call);
    else oracle.onRefused(call, describe(reply));
    return undefined;
  }

  #outcomeOf(line: Line, call: Call, reply: Reply): Outcome {
    const { state, proxy, unknownOutcomes, obstacles } = this.#harness;
    const { isUnblocked } = line;
    line.isUnblocked = false;
    if (isUnblocked && (reply === null || matches(new Refusal('UNBLOCKED'), reply))) return 'refused';
    if (!(reply instanceof ErrorReply)) return 'answered';
    const [, slot] = /^MOVED (\d+) node\d:\d+$/.exec(reply.text) ?? [];
    const keys = declaredKeysIn(call.request.action);
    if (slot && line.followsMoved && state.hasMasters && keys.every((key) => slotOfKey(key) === Number(slot)))
      return 'refused';
    // A client that was killed looks the same, and must not take an element.
    if (line.isHalfClosed && blocks(call) && reply.text.includes('needs an open connection'))
      return 'refused';
    const outcome = outcomeOf(state, call, reply);
    if (outcome !== 'answered' && !NEEDS_NO_FAULT.test(reply.text) && !obstacles.explain(call.startUs, line))
      state.world.fail('service', `no fault explains '${reply.text}' to ${call}`);
    if ('inert' in call.request.action && call.request.action.answer === null) return 'answered';
    if (!state.hasTrueClocks || line.isStalled || unknownOutcomes.checkLostPieces(call, reply))
      return outcome;
    if (
      line.entrance.way === 'proxy' &&
      outcome !== 'answered' &&
      state.isServing &&
      !CANNOT_BE_REPEATED.test(reply.text)
    )
      state.world.fail(
        'service',
        `the cluster could serve, but the proxy answered '${reply.text}' to ${call}`,
      );
    const isEarly =
      state.nowUs - call.startUs < 1000 * PROXY_PATIENCE_MS &&
      !state.pastFaults.has('setup') &&
      !state.world.atlas.isAnyInjured;
    if (
      line.entrance.way === 'proxy' &&
      isEarly &&
      reply.text.startsWith('UNAVAILABLE') &&
      !line.order.pipeline.some(({ hasFailed }) => hasFailed)
    )
      state.world.fail('service', `the proxy had time left, but answered '${reply.text}' to ${call}`);
    if (line.entrance.way === 'proxy') proxy?.checkError(call, reply);
    else unknownOutcomes.check(call, reply, state.world.machine(line.entrance.node));
    return outcome;
  }

  #tellMonitors({ entrance, endpoint }: Line, { startUs, request }: Call, words: Words): void {
    for (const { monitor, entrance: own } of this.#harness.lines) {
      if (
        monitor === null ||
        own.node !== entrance.node ||
        startUs < monitor.sinceUs ||
        words.join().length > MONITORED_BYTES_MAX
      )
        continue;
      if (words[0] !== 'DROP' && !words.includes('VINDEX'))
        monitor.due.push(
          `[${request.database} ${endpoint.peer?.remote}] ${words.map(quotedAsRedis).join(' ')}`,
        );
    }
  }
}

/** Half of the writes whose answers a session keeps. */
const OPEN_WRITES_MAX = 32;

function quotedAsRedis(word: string): string {
  return `"${word.replaceAll(/[^ -~]|["\\]/g, (byte) => `\\${ESCAPES[byte] ?? `x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`}`)}"`;
}
