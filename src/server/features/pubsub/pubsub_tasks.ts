/** The handlers of SUBSCRIBE, UNSUBSCRIBE and their variants, and of PUBSUB. */

import { describeDenial } from '../../../access/rights.ts';
import { nameOf } from '../../../kv/records/key_name.ts';
import { bytesOf, countOf, itemsOf } from '../../../kv/requests/division.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { replyOrDefect } from '../../../protocol/defects.ts';
import { codedReply, errorReply, failureReply, type Reply, replyOf } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Clients } from '../../clients/clients.ts';
import { MEMORY_FULL } from '../../connection/client_memory.ts';
import { NO_AUTH } from '../../connection/hello.ts';
import { ALLOWANCE_BYTES } from '../../connection/read_admission.ts';
import type { Scope } from '../../connection/subscriber.ts';
import { Subscriber } from '../../connection/subscriber.ts';
import type { TaskHandler } from '../feature.ts';
import type { Notifications } from './notifications.ts';
import type { PubSub } from './pubsub.ts';
import type { Question } from './question.ts';
import { bytesOfSubscription } from './subscriptions.ts';

export interface PubSubParts {
  readonly pubsub: PubSub;
  readonly notifications: Notifications;
  readonly clients: Clients;
}

export const SUBSCRIPTION_BYTES_MAX = 16 * 1024 * 1024;
export const TOO_MANY = errorReply(
  `the subscriptions of a connection take at most ${SUBSCRIPTION_BYTES_MAX} bytes (max subscription bytes)`,
);
/** A peer's answer is decoded in one turn, so many channels are counted by several questions. */
const COUNTED_AT_ONCE = 4096;

function subscribe(scope: Scope): TaskHandler<PubSubParts> {
  const add = addSubscriptions(scope);
  return (names, client, parts, answer) => {
    const done = (reply: Reply): void => {
      if (scope !== 'shard') parts.pubsub.onSubscribed(client.connection);
      answer(reply);
    };
    // The cluster port's events come from this node alone, so it waits for no leader.
    if (client.share !== null) return add(names, client, parts, done);
    // Far too many names would hold the event loop in `prepare`.
    if (bytesWith(client.subscriber, scope, names) > SUBSCRIPTION_BYTES_MAX) return done(TOO_MANY);
    parts.notifications.prepare(scope, names, (failure) => {
      // The user may have been changed meanwhile.
      const denial =
        scope === 'pattern' ? client.rights?.checkPatterns(names) : client.rights?.checkChannels(names);
      if (failure !== null) done(plainAnswer(failure));
      else if (denial === null) add(names, client, parts, done);
      else done(denial === undefined ? NO_AUTH : codedReply('NOPERM', describeDenial(denial)));
    });
  };
}

/** Subscribes to all names or to none. The reply is written in the same turn, so no message precedes it. */
function addSubscriptions(scope: Scope): TaskHandler<PubSubParts> {
  return (names, client, { clients: { sessions, memory }, pubsub }, done) => {
    const session = sessions.get(client);
    if (session === undefined) return done(errorReply('the connection is closed'));
    client.subscriber ??= new Subscriber(client, session, client.share === null ? 'first' : 'cluster');
    const { subscriber } = client;
    const bytes = bytesWith(subscriber, scope, names);
    if (bytes > SUBSCRIPTION_BYTES_MAX) return done(TOO_MANY);
    if (memory.isFull && bytes > Math.max(ALLOWANCE_BYTES, subscriber.bytes))
      return done(failureReply('overloaded', MEMORY_FULL));
    done(pubsub.subscriptions.subscribe(subscriber, scope, names));
  };
}

/** The memory of the connection's subscriptions with these names added. It stops counting above the limit. */
function bytesWith(subscriber: Subscriber | null, scope: Scope, names: readonly Uint8Array[]): number {
  const known = subscriber?.names[scope];
  let bytes = subscriber?.bytes ?? 0;
  for (const name of names) {
    if (!(known?.size && known.has(nameOf(name)))) bytes += bytesOfSubscription(scope, name);
    if (bytes > SUBSCRIPTION_BYTES_MAX) break;
  }
  return bytes;
}

function unsubscribe(scope: Scope): TaskHandler<PubSubParts> {
  return (names, { subscriber }, { pubsub }, done) =>
    done(pubsub.subscriptions.unsubscribe(subscriber, scope, names));
}

/** At the cluster port only this node answers, since cluster clients ask every node and add up. */
function ask(
  pubsub: PubSub,
  { share }: ClientState,
  question: Question,
  done: (answers: readonly Result[]) => void,
): void {
  if (share === null) pubsub.ask(question, done);
  else pubsub.delivery.add(question, (answer) => done([answer]));
}

/** The first error among the answers is the reply. */
function replyTo(answers: readonly Result[], makeReply: () => Reply): Reply {
  return replyOrDefect(() => {
    const error = answers.find(({ type }) => type === 'error');
    return error === undefined ? makeReply() : plainAnswer(error);
  });
}

function countSubscribers(scope: Scope): TaskHandler<PubSubParts> {
  return (names, client, { pubsub }, done) => {
    const items: Reply[] = [];
    const countFrom = (first: number): void => {
      const some = names.slice(first, first + COUNTED_AT_ONCE);
      ask(pubsub, client, { type: 'count', scope, names: some }, (answers) => {
        const reply = replyTo(answers, () => {
          for (const [at, name] of some.entries())
            items.push(
              replyOf(name),
              replyOf(answers.reduce((sum, one) => sum + countOf(itemsOf(one)[at]), 0)),
            );
          return { type: 'array', items };
        });
        if (reply.type !== 'error' && first + some.length < names.length) countFrom(first + some.length);
        else done(reply);
      });
    };
    countFrom(0);
  };
}

function listNames(scope: Scope, reply: (names: Uint8Array[]) => Reply): TaskHandler<PubSubParts> {
  return ([pattern = null], client, { pubsub }, done) =>
    ask(pubsub, client, { type: 'list', scope, pattern }, (answers) =>
      done(replyTo(answers, () => reply(distinctNames(answers)))),
    );
}

function distinctNames(answers: readonly Result[]): Uint8Array[] {
  const names = new Map<string, Uint8Array>();
  for (const item of answers.flatMap(itemsOf)) {
    const bytes = bytesOf(item);
    if (bytes !== null) names.set(nameOf(bytes), bytes);
  }
  return [...names.values()];
}

export const PUBSUB_TASKS: Readonly<Record<string, TaskHandler<PubSubParts>>> = {
  subscribe: subscribe('channel'),
  psubscribe: subscribe('pattern'),
  ssubscribe: subscribe('shard'),
  unsubscribe: unsubscribe('channel'),
  punsubscribe: unsubscribe('pattern'),
  sunsubscribe: unsubscribe('shard'),
  'pubsub|numsub': countSubscribers('channel'),
  'pubsub|shardnumsub': countSubscribers('shard'),
  'pubsub|channels': listNames('channel', replyOf),
  'pubsub|shardchannels': listNames('shard', replyOf),
  'pubsub|numpat': listNames('pattern', ({ length }) => replyOf(length)),
};
