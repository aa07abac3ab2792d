/** One connection of a Redis client, and what its commands have made of it. It pairs replies with commands, and hands pushes to the checks. */

import type { Endpoint } from '../../../env/network/endpoint.ts';
import { bytesOf, describe, ErrorReply, type Reply } from '../../model/reply.ts';
import type { Request } from '../../model/request.ts';
import type { Words } from '../../model/syntax.ts';
import { PROXY_HOST } from '../../world/audit/sim_proxy.ts';
import { encode } from '../../world/audit/wire.ts';
import { hostOf } from '../../world/faults/faults.ts';
import { blocks, type Call, Connection } from '../../world/oracle/call.ts';
import type { ClientCache } from '../checks/client_cache.ts';
import type { Deliveries, Scope, Subscription } from '../checks/deliveries.ts';
import { replyTypeOf } from '../checks/reply_types.ts';
import type { Entrance } from '../short_scenario.ts';
import { type Received, RespReader } from './resp_reader.ts';
import { PORTS } from './settings.ts';
import type { RunState } from './state.ts';
import { CLIENT_LINK } from './state.ts';

/** Commands that are sent and answered together. */
export interface Exchange {
  readonly commands: readonly Words[];
  /** Default: one for each command. */
  readonly replies?: number;
  readonly call?: Call;
  readonly onReplies: (replies: Reply[]) => void;
}

export const INVALIDATIONS = '__redis__:invalidate';
const SCOPES: Readonly<Record<string, Scope | undefined>> = {
  message: 'channel',
  pmessage: 'pattern',
  smessage: 'shard',
};

export class Line {
  /** The name under which the oracle follows its commands. */
  readonly label: string;
  readonly entrance: Entrance;
  readonly order = new Connection();
  readonly pending: Exchange[] = [];
  protocol = 2;
  name = '';
  user = 'default';
  /** Those of its user, if the generator has drawn that. */
  rules: Words | undefined;
  database = 0;
  level: Request['level'];
  hasCodes = false;
  /** It has asked for the map of slots, so it may get MOVED. */
  followsMoved: boolean;
  subscriptions: Subscription[] = [];
  cache: ClientCache | null = null;
  /** The caches whose invalidations arrive here. */
  readonly caches = new Set<ClientCache>();
  /** The last command was CLIENT CACHING. */
  isOpted = false;
  /** After MONITOR: the lines that have arrived, and the commands that they must show. */
  monitor: { readonly sinceUs: number; readonly shown: string[]; readonly due: string[] } | null = null;
  /** CLIENT UNBLOCK may end its oldest call. */
  isUnblocked = false;
  /** Its client has given the other end a reason to close it. */
  mayClose = false;
  isClosed = false;
  closedAtUs = Number.POSITIVE_INFINITY;
  isStalled = false;
  readonly endpoint: Endpoint;
  readonly #state: RunState;
  readonly #deliveries: Deliveries;
  readonly #reader = new RespReader();
  readonly #replies: Reply[] = [];
  /** By the number of their last command. */
  readonly #calls = new Map<number, Call>();
  #commands = 0;
  #unsent = '';
  isHalfClosed = false;
  #hasSeenError = false;
  /** That of the process at the other end, once it has answered. */
  #generation = 0;

  constructor(state: RunState, deliveries: Deliveries, label: string, entrance: Entrance) {
    const { way, node } = entrance;
    this.#state = state;
    this.#deliveries = deliveries;
    this.label = label;
    this.entrance = entrance;
    this.followsMoved = way === 'cluster';
    this.order.isToProxy = way === 'proxy';
    this.order.isToClusterPort = way === 'cluster';
    state.oracle.commitOrder.senders.set(label, this.#calls);
    const address = { host: way === 'proxy' ? PROXY_HOST : hostOf(node), port: PORTS[way] };
    const onClose = (): void => this.#onClose();
    this.endpoint = state.outside.connect(address, {
      onData: (bytes) => this.#onData(bytes),
      onEnd: onClose,
      onClose,
    }) as Endpoint;
  }

  /** RESP2 cannot tell a reply from a message, so it takes only a few commands now. */
  get isListening(): boolean {
    return this.protocol === 2 && this.subscriptions.length > 0;
  }

  get hearsInvalidations(): boolean {
    return (
      !this.isClosed &&
      (this.protocol === 3 ||
        this.subscriptions.some(({ name, hasEnded }) => name === INVALIDATIONS && !hasEnded))
    );
  }

  /** The oldest call that may still be answered. */
  get oldestCall(): Call | undefined {
    return this.isClosed ? undefined : this.pending.find(({ call }) => call)?.call;
  }

  /** Its node has left the cluster, the other end has died silently, or the rest of a reply may lie on a node that is down. */
  get isStranded(): boolean {
    const { node } = this.entrance;
    const members = this.#state.world.inService();
    if (this.endpoint.peer?.isClosed || (node !== 0 && !members.some(({ id }) => id === node))) return true;
    return this.#reader.isMidReply && this.#state.world.machines.some(({ process }) => !process.alive);
  }

  /** `flush` sends it. */
  add(exchange: Exchange, text = encode(exchange.commands)): void {
    this.pending.push(exchange);
    this.#state.isReconfigured ||= exchange.commands.some(([verb, sub]) =>
      /^(config set|acl .*)$/i.test(`${verb} ${sub}`),
    );
    this.#commands += exchange.commands.length;
    if (exchange.call !== undefined) this.#calls.set(this.#commands - 1, exchange.call);
    this.#unsent += text;
    this.isOpted = false;
  }

  flush(): void {
    this.endpoint.write(bytesOf(this.#unsent));
    this.#unsent = '';
  }

  /** Sends the commands, and runs the world until they are answered. Null if they are not: the connection is then given up. */
  ask(commands: readonly Words[], replies = commands.length): Reply[] | null {
    const { world } = this.#state;
    const answers: Reply[][] = [];
    this.add({ commands, replies, onReplies: (all) => answers.push(all) });
    this.flush();
    if (
      !this.#state.runUntil(
        ANSWER_MS + COMMAND_MS * commands.length,
        () => answers.length > 0 || this.isClosed,
      ) &&
      this.#state.isCalm
    )
      world.fail('waiting', `${this.label} has no answer to ${describe(commands)}`);
    if (answers.length === 0) this.leave();
    return answers[0] ?? null;
  }

  /** What it has sent must still be answered, up to a command that blocks. */
  halfClose(): void {
    this.mayClose = true;
    this.isHalfClosed = true;
    this.endpoint.endSending();
  }

  leave(): void {
    this.isClosed = true;
    this.closedAtUs = this.#state.nowUs;
    this.endpoint.destroy();
    for (const subscription of this.subscriptions) subscription.hasEnded = true;
  }

  #onClose(): void {
    const lostTarget = this.cache?.tracking.target.hearsInvalidations === false;
    const isOwed =
      this.isHalfClosed &&
      this.oldestCall !== undefined &&
      !this.order.pipeline.some(blocks) &&
      !blocks(this.oldestCall);
    if (!this.isClosed && (!this.mayClose || isOwed) && !lostTarget && !this.#mayBreak())
      this.#fail('was closed without a cause');
    this.leave();
  }

  /** Amid faults, a connection still lasts as long as its node, unless it would miss a push or the rest of an answer. */
  #mayBreak(): boolean {
    const { isDisturbed, pastFaults } = this.#state;
    const isPushedTo = this.subscriptions.length + this.caches.size > 0 || this.cache !== null;
    const hasEnded =
      this.endpoint.peer?.process.generation !== this.#generation || this.#state.world.atlas.isAnyInjured;
    const mayLoseAnswer = this.pending.length > 0 && !this.#state.keepsLongAnswers;
    const isAtRisk = isPushedTo || hasEnded || this.#hasSeenError || mayLoseAnswer || this.user !== 'default';
    return (
      isDisturbed &&
      (isAtRisk || [CLIENT_LINK, 'setup', 'stop', 'member'].some((kind) => pastFaults.has(kind)))
    );
  }

  #onData(bytes: Uint8Array): void {
    this.#generation ||=
      this.endpoint.peer?.process.alive && !this.endpoint.peer.isClosed
        ? this.endpoint.peer.process.generation
        : -1;
    this.#reader.push(bytes);
    for (let next = this.#reader.next(); next !== null && !this.isClosed; next = this.#reader.next()) {
      const { reply, type, needsResp3 } = next;
      const exchange = this.pending.at(0);
      if (needsResp3 && this.protocol === 2 && exchange?.commands[0][0] !== 'HELLO')
        this.#fail(`speaks RESP2, and has got RESP3: ${describe(reply)}`);
      if (this.monitor !== null && typeof reply === 'string' && /^\d+\.\d{6} \[/.test(reply))
        this.monitor.shown.push(reply);
      else if (
        Array.isArray(reply) &&
        (type === '>' || this.isListening) &&
        /^(.?message|invalidate|tracking-redir-broken)$/.test(reply[0])
      )
        this.#onPush(reply);
      else if (exchange === undefined) {
        // A server may say why it closes a connection.
        if (!(reply instanceof ErrorReply && (this.mayClose || this.#state.isDisturbed)))
          this.#fail(`has got ${describe(reply)} unasked`);
      } else this.#onReply(exchange, next);
    }
  }

  #onReply(
    { commands, replies = commands.length, call, onReplies }: Exchange,
    { reply, type }: Received,
  ): void {
    const right = (call && !this.isUnblocked && replyTypeOf(call.request, reply, this.protocol)) || type;
    if (type !== right) this.#fail(`has got a reply of type ${type}, and not ${right}, to ${call}`);
    this.#hasSeenError ||= reply instanceof ErrorReply;
    // One error stands for all confirmations of a subscription.
    if (this.#replies.push(reply) < replies && !(reply instanceof ErrorReply && commands.length === 1))
      return;
    this.pending.shift();
    onReplies(this.#replies.splice(0));
  }

  #onPush(push: readonly Reply[]): void {
    const [kind, name] = push as string[];
    if (kind === 'tracking-redir-broken') return;
    if (kind === 'invalidate' || name === INVALIDATIONS) {
      for (const cache of this.caches) cache.invalidate(push.at(-1) as string[] | null);
      return;
    }
    const subscription = this.subscriptions.find((one) => one.scope === SCOPES[kind] && one.name === name);
    if (subscription === undefined) this.#fail(`has not subscribed to ${describe(push)}`);
    else this.#deliveries.onReceived(subscription, String(push.at(-2)), String(push.at(-1)));
  }

  #fail(what: string): void {
    this.#state.world.fail('connection', `${this.label} ${what}`);
  }
}

const ANSWER_MS = 3500;
/** With tiny sizes, each command of a pipeline may need a commit of its own. */
const COMMAND_MS = 10;
