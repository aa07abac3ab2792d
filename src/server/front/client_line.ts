/** A client as CLIENT LIST shows it, at a node or at a proxy. */
import type { Scope } from '../pubsub/question.ts';
import type { ClientState } from './client_state.ts';

export interface ListedClient
  extends Pick<
    ClientState,
    | 'id'
    | 'connection'
    | 'parser'
    | 'connectedAtMs'
    | 'heardAtMs'
    | 'protocol'
    | 'name'
    | 'libraryName'
    | 'libraryVersion'
    | 'lastCommand'
    | 'userName'
    | 'isSubscribed'
    | 'tracker'
  > {
  readonly subscriber: { readonly names: Readonly<Record<Scope, { readonly size: number }>> } | null;
}

export function clientLine(
  client: ListedClient,
  nowMs: number,
  { localAddress, isBlocked }: { localAddress: string; isBlocked: boolean },
): string {
  const names = client.subscriber?.names;
  const { bucket, unreadBytes } = client.parser;
  const secondsSince = (atMs: number): number => Math.floor((nowMs - atMs) / 1000);
  const fields = {
    id: client.id,
    addr: client.connection.remote,
    laddr: localAddress,
    name: client.name,
    age: secondsSince(client.connectedAtMs),
    idle: secondsSince(Math.max(client.heardAtMs, client.connectedAtMs)),
    flags: `${client.isSubscribed ? 'P' : ''}${isBlocked ? 'b' : ''}` || 'N',
    db: /^db(\d+)$/.exec(bucket)?.[1] ?? 0,
    sub: names?.channel.size ?? 0,
    psub: names?.pattern.size ?? 0,
    ssub: names?.shard.size ?? 0,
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
