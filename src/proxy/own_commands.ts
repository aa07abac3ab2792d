/** The commands that the proxy executes itself, because they are about the client's connection: logins, subscriptions, tracking, CLIENT. */

import { assert } from '../base/assert.ts';
import type { Failure } from '../client/driver/driver_error.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import { isWord } from '../protocol/arguments.ts';
import type { ClientCommand } from '../protocol/command.ts';
import { errorReply, failureReply, OK, type Reply, replyOf, SYNTAX_ERROR } from '../protocol/reply.ts';
import { DEFAULT_SENTINEL_NAMES, sentinelReply } from '../protocol/sentinel_command.ts';
import { helloReply, NO_AUTH, parseHello, WRONG_PASSWORD } from '../server/connection/hello.ts';
import type { TrackingOptions } from '../server/connection/tracker.ts';
import { CLIENT_HANDLERS } from '../server/features/client_list/client_commands.ts';
import { askedTracking, TRACKING_HANDLERS } from '../server/features/tracking/tracking_commands.ts';
import type { Parsed } from './command_input.ts';
import { ANONYMOUS, type Credentials, failureOf, type Login } from './logins.ts';
import { isError } from './proxy_batch.ts';
import type { ProxyClient } from './proxy_client.ts';
import type { ProxyParts } from './proxy_parts.ts';
import { Subscriptions } from './subscriptions.ts';
import { TrackingFeed } from './tracking_feed.ts';

type Answer = (reply: Reply | Uint8Array) => void;

const OWN = /^(hello|auth|[ps]?(un)?subscribe|sentinel|client\|.*|script\|(exists|flush))$/;
/** These affect other clients, so a node checks the user's rights first. */
const CHECKED = /^(client\|(list|kill|unblock)|script\|(exists|flush))$/;

export interface OwnCommandsHost {
  /** Takes a push in RESP3. */
  onMessage(push: Uint8Array): void;
  /** Closes the connection at once. */
  evict(): void;
}

export function isOwn(command: ClientCommand): boolean {
  return (command.verb === 'task' || command.verb === 'node') && OWN.test(command.name);
}

export class OwnCommands {
  readonly #client: ProxyClient;
  readonly #parts: ProxyParts;
  readonly #host: OwnCommandsHost;
  #subscriberLogin: Login | null = null;
  /** Null unless the client tracks. */
  #tracking: { readonly feed: TrackingFeed; readonly target: ProxyClient } | null = null;
  #isClosed = false;

  constructor(client: ProxyClient, parts: ProxyParts, host: OwnCommandsHost) {
    this.#client = client;
    this.#parts = parts;
    this.#host = host;
  }

  /** Makes sure that a node accepts the client as it is. `done` gets the error if none does. */
  confirm(done: (refusal: Reply | null) => void): void {
    this.#logIn(this.#client.login?.credentials ?? ANONYMOUS, NO_AUTH, done);
  }

  /** `done` is called once, possibly before this returns. */
  execute({ command, bytes }: Parsed, done: Answer): void {
    if (command.verb !== 'task' && command.verb !== 'node') return;
    const { name, args } = command;
    if (name === 'hello') this.#hello(args, done);
    else if (name === 'auth')
      this.#logIn(credentialsOf(args), WRONG_PASSWORD, (refusal) => done(refusal ?? OK));
    else if (name.endsWith('subscribe')) this.#subscribe(name, args, bytes, done);
    else if (name === 'client|tracking') this.#changeTracking(args, done);
    else if (!CHECKED.test(name)) done(this.#answer(name, args));
    else this.#check(bytes, (refusal) => done(refusal ?? this.#answer(name, args)));
  }

  /** Ends the client's subscriptions, its tracking and its login. */
  reset(): void {
    const client = this.#client;
    this.#endSubscriptions();
    this.#endTracking();
    if (client.login !== null) this.#parts.logins.release(client.login);
    client.login = null;
  }

  close(): void {
    this.#isClosed = true;
    this.reset();
  }

  #endSubscriptions(): void {
    this.#client.subscriber?.close();
    this.#client.subscriber = null;
  }

  /** Subscriptions stay with the login that has made the first of them. After another AUTH, both must allow a new one. */
  #subscribe(name: string, args: readonly Uint8Array[], input: Uint8Array, done: Answer): void {
    const client = this.#client;
    const change = (): void => this.#subscriptions().change(name, args, { input, ...client.state }, done);
    if (!client.isSubscribed && this.#subscriberLogin !== client.login) {
      this.#endSubscriptions();
      this.#subscriberLogin = client.login;
    }
    if (this.#subscriberLogin === client.login) change();
    else this.#check(input, (refusal) => (refusal !== null ? done(refusal) : this.#isClosed || change()));
  }

  #endTracking(): void {
    this.#tracking?.feed.turnOff(this.#client);
    this.#tracking = null;
  }

  #changeTracking(args: readonly Uint8Array[], done: Answer): void {
    const asked = askedTracking(args, this.#client, () => this.#parts.listedClients);
    if (asked === 'off') {
      this.#endTracking();
      done(OK);
    } else if ('type' in asked) done(asked);
    else this.#track(asked.options, asked.target, (refusal) => done(refusal ?? OK));
  }

  #track(
    options: TrackingOptions,
    target: ProxyClient,
    done: (refusal: Reply | Uint8Array | null) => void,
  ): void {
    const client = this.#client;
    const { login } = client;
    const { feeds } = this.#parts;
    assert(login !== null, 'a client has a login before it tracks');
    const feed = feeds.get(login) ?? new TrackingFeed(login, this.#parts, () => feeds.delete(login));
    const wasTracking = client.tracker !== null;
    feeds.set(login, feed);
    this.#tracking = { feed, target };
    feed.turnOn(client, options, target, (refusal) => {
      // The feed closes a client that may have cached keys.
      if (refusal !== null && !wasTracking) this.#endTracking();
      done(refusal);
    });
  }

  /** Another user may read other keys, so the client moves to the feed of its new login, with an empty cache. */
  #moveTracking(done: () => void): void {
    const client = this.#client;
    const [options, target] = [client.tracker?.options, this.#tracking?.target];
    if (options === undefined || target === undefined) {
      done();
      return;
    }
    client.tracker?.invalidateAll();
    this.#endTracking();
    if (this.#isClosed) return;
    this.#track(options, target, (refusal) => {
      if (refusal === null) client.tracker?.invalidateAll();
      else for (const one of new Set([client, target])) this.#parts.evict(one);
      done();
    });
  }

  #logIn(credentials: Credentials, wrong: Reply, done: (refusal: Reply | null) => void): void {
    const client = this.#client;
    const { logins } = this.#parts;
    const login = logins.acquire(credentials);
    const finish = (failure: Failure | null): void => {
      const spare = failure === null && !this.#isClosed ? client.login : login;
      if (failure === null && !this.#isClosed) client.login = login;
      if (spare !== null) logins.release(spare);
      if (failure === null && spare !== login) this.#moveTracking(() => done(null));
      else if (failure === null) done(null);
      else done(failure.code === 'UNAUTHENTICATED' ? wrong : failureReply('unavailable', failure.message));
    };
    // A password may have been removed since it was last accepted.
    if (login.isConfirmed && credentials === ANONYMOUS) finish(null);
    else logins.confirm(login, finish);
  }

  #hello(args: readonly Uint8Array[], done: Answer): void {
    const client = this.#client;
    const asked = parseHello(args);
    if ('type' in asked) {
      done(asked);
      return;
    }
    const greet = (refusal: Reply | null): void => {
      if (refusal === null) {
        client.protocol = asked.protocol ?? client.protocol;
        client.name = asked.name ?? client.name;
      }
      done(refusal ?? helloReply(client, 'standalone'));
    };
    if (asked.login !== undefined) this.#logIn(credentialsOf(asked.login), WRONG_PASSWORD, greet);
    else if (client.login === null) this.confirm(greet);
    else greet(null);
  }

  #check(input: Uint8Array, done: (refusal: Reply | Uint8Array | null) => void): void {
    const body = { case: 'relay', value: { input, checksOnly: true, ...this.#client.state } } as const;
    this.#client.login?.engine.call(
      body,
      { timeoutMs: this.#parts.timeoutMs, onlyReads: true },
      (outcome) => {
        if (!outcome.ok) done(failureReply('unavailable', failureOf(outcome.error).message));
        else done(outcome.value.replies.find(isError) ?? null);
      },
    );
  }

  #answer(name: string, args: readonly Uint8Array[]): Reply {
    const parts = this.#parts;
    const { scripts, options } = parts;
    if (name in CLIENT_HANDLERS)
      return CLIENT_HANDLERS[name as keyof typeof CLIENT_HANDLERS](args, this.#client, { registry: parts });
    if (name in TRACKING_HANDLERS)
      return TRACKING_HANDLERS[name as keyof typeof TRACKING_HANDLERS](args, this.#client);
    if (name.startsWith('client|'))
      return errorReply(`'${name}' does not work through the proxy: connect to a node`);
    if (name === 'script|exists') return replyOf(args.map((digest) => Number(scripts.find(digest) !== null)));
    if (name === 'script|flush') {
      if (args.some((how) => !isWord(how, 'ASYNC') && !isWord(how, 'SYNC'))) return SYNTAX_ERROR;
      scripts.clear();
      return OK;
    }
    const master = parts.addressOf(this.#client);
    if (master.port === 0)
      return errorReply('SENTINEL needs a port, and this connection came to a Unix socket');
    return sentinelReply(args, {
      names: options.sentinelNames ?? DEFAULT_SENTINEL_NAMES,
      master,
      replicas: [],
      sentinels: [],
    });
  }

  #subscriptions(): Subscriptions {
    const client = this.#client;
    const { logins, options, timeoutMs, counts } = this.#parts;
    client.subscriber ??= new Subscriptions({
      logins,
      credentials: client.login?.credentials ?? ANONYMOUS,
      clock: options.clock,
      random: options.random,
      seen: this.#parts.seenMessages,
      timeoutMs,
      onMessage: (push) => this.#host.onMessage(push),
      onGap: (why) => {
        counts.closedSubscribers++;
        options.logger.log('warn', 'subscribers-closed', { subscribers: 1, why });
        this.#host.evict();
      },
    });
    return client.subscriber;
  }
}

function credentialsOf(args: readonly Uint8Array[]): Credentials {
  return {
    user: args.length === 1 ? '' : fromUtf8(args[0]),
    password: new Uint8Array(args[args.length - 1]),
  };
}
