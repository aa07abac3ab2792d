/** A client as CLIENT LIST shows it, at a node or at a proxy. */

import type { ConnectionState } from '../../connection/connection_state.ts';
import type { Scope } from '../../connection/subscriber.ts';

interface ListedSubscriber {
  readonly isSubscribed: boolean;
  readonly names: Readonly<Record<Scope, { readonly size: number }>>;
}

export interface ListedClient extends ConnectionState {
  readonly userName: string;
  readonly subscriber: ListedSubscriber | null;
  readonly streamSubscribers?: Iterable<ListedSubscriber> | null;
}

function subscribersOf({ subscriber, streamSubscribers }: ListedClient): ListedSubscriber[] {
  return [...(subscriber === null ? [] : [subscriber]), ...(streamSubscribers ?? [])];
}

/** Whether the client's type is `pubsub`. */
export function hasSubscriptions(client: ListedClient): boolean {
  return subscribersOf(client).some(({ isSubscribed }) => isSubscribed);
}

export function clientLine(
  client: ListedClient,
  nowMs: number,
  { localAddress, isBlocked }: { localAddress: string; isBlocked: boolean },
): string {
  const count = (scope: Scope): number =>
    subscribersOf(client).reduce((sum, { names }) => sum + names[scope].size, 0);
  const { bucket, unreadBytes } = client.parser;
  const secondsSince = (atMs: number): number => Math.floor((nowMs - atMs) / 1000);
  const fields = {
    id: client.id,
    addr: client.connection.remote,
    laddr: localAddress,
    name: client.name,
    age: secondsSince(client.connectedAtMs),
    idle: secondsSince(Math.max(client.heardAtMs, client.connectedAtMs)),
    flags: `${hasSubscriptions(client) ? 'P' : ''}${isBlocked ? 'b' : ''}` || 'N',
    db: /^db(\d+)$/.exec(bucket)?.[1] ?? 0,
    sub: count('channel'),
    psub: count('pattern'),
    ssub: count('shard'),
    qbuf: unreadBytes,
    omem: client.connection.bufferedBytes,
    'tot-mem': unreadBytes + client.connection.bufferedBytes,
    // These fields have fixed values. They are here because redis-py 4 fails without them.
    multi: -1,
    'qbuf-free': 0,
    'argv-mem': 0,
    obl: 0,
    oll: 0,
    cmd: client.lastCommand,
    user: client.userName,
    redir: client.tracker?.options.redirect ?? -1,
    resp: client.protocol,
    'lib-name': client.libraryName,
    'lib-ver': client.libraryVersion,
  };
  return Object.entries(fields)
    .map((field) => field.join('='))
    .join(' ');
}
