/** A client's connection as commands see it: its user, its name, and what it has chosen. */
import type { Rights } from '../../access/rights.ts';
import { DEFAULT_USER } from '../../access/user.ts';
import type { Connection } from '../../io/network.ts';
import type { ReadTerms } from '../../kv/request.ts';
import type { CommandParser } from '../../protocol/client_codec.ts';
import type { Protocol } from '../../protocol/reply_writer.ts';
import type { HostedGroup } from '../hosted_group.ts';
import type { LeaderWait } from './leader_wait.ts';
import type { Users } from './users.ts';

export interface Login {
  readonly name: string;
  /** The stored password that it has matched; null: none was needed. */
  readonly hash: string | null;
}

export class ClientState {
  readonly id: number;
  readonly connection: Connection;
  readonly parser: CommandParser;
  readonly wait: LeaderWait;
  /** Monotonic. */
  readonly connectedAtMs: number;
  heardAtMs = Number.NEGATIVE_INFINITY;
  group: HostedGroup;
  protocol: Protocol = 2;
  usesCodes = false;
  /** The terms of reads that name none; undefined: linearizable. */
  terms: ReadTerms | undefined;
  name = '';
  libraryName = '';
  libraryVersion = '';
  lastCommand = 'NULL';
  hasAskedInfo = false;
  /** Null: it has to log in. */
  rights: Rights | null = null;
  login: Login | null = null;

  constructor(
    id: number,
    connection: Connection,
    parser: CommandParser,
    wait: LeaderWait,
    group: HostedGroup,
    nowMs: number,
  ) {
    this.id = id;
    this.connection = connection;
    this.parser = parser;
    this.wait = wait;
    this.group = group;
    this.connectedAtMs = nowMs;
  }

  get userName(): string {
    return this.rights?.user.name ?? DEFAULT_USER;
  }

  /** @param login Null: logs out. */
  logIn(login: Login | null, users: Users): void {
    this.login = login;
    this.review(users);
  }

  /** Finds its rights: by its login, else by its certificate, else those of `default` if that needs no password. */
  review(users: Users): void {
    const certified = this.connection.tls?.name ?? null;
    if (this.login === null && certified !== null && users.table.has(certified)) {
      this.rights = users.rightsOf(certified);
      return;
    }
    const rights = users.rightsOf(this.login?.name ?? DEFAULT_USER);
    // A login lasts as long as it would succeed: it may have been made by users that were out of date.
    const hashes = rights?.user.hashes;
    this.rights = hashes === null || hashes?.includes(this.login?.hash ?? '') === true ? rights : null;
  }

  /** The line of CLIENT LIST. */
  describe(nowMs: number): string {
    const { bucket, unreadBytes } = this.parser;
    const secondsSince = (atMs: number): number => Math.floor((nowMs - atMs) / 1000);
    const fields = {
      id: this.id,
      addr: this.connection.remote,
      name: this.name,
      age: secondsSince(this.connectedAtMs),
      idle: secondsSince(Math.max(this.heardAtMs, this.connectedAtMs)),
      flags: 'N',
      db: /^db(\d+)$/.exec(bucket)?.[1] ?? 0,
      sub: 0,
      psub: 0,
      qbuf: unreadBytes,
      omem: this.connection.bufferedBytes,
      'tot-mem': unreadBytes + this.connection.bufferedBytes,
      // Not kept here, but redis-py 4 fails without them.
      multi: -1,
      'qbuf-free': 0,
      'argv-mem': 0,
      obl: 0,
      oll: 0,
      cmd: this.lastCommand,
      user: this.userName,
      resp: this.protocol,
      'lib-name': this.libraryName,
      'lib-ver': this.libraryVersion,
    };
    return Object.entries(fields)
      .map((field) => field.join('='))
      .join(' ');
  }
}
