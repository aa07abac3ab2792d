/**
 * Runs commands as a user, through an ordinary session whose connection never leaves the process. So the console gets
 * exactly the checks, limits and answers that the user would get at the client port.
 */

import type { Rights } from '../../../access/rights.ts';
import { ClientError } from '../../../client/client_error.ts';
import { CommandConnection } from '../../../client/command_connection.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import type { Ask } from '../../../display/replies.ts';
import type { Connection, ConnectionHandler } from '../../../io/network.ts';
import { DEFAULT_BUCKET } from '../../../kv/requests/request.ts';
import type { Commands } from '../../../protocol/command.ts';
import { DATABASES_MAX, databaseOfBucket } from '../../../protocol/databases.ts';
import { USERS } from '../../features/users/index.ts';
import type { Node } from '../../node/node.ts';
import { type Caller, mayRun } from '../caller.ts';

/** Shorter than the life of a connection to the admin port. */
const PATIENCE_MS = 12_000;
const NO_HANDLER: ConnectionHandler = { onData: () => {}, onClose: () => {} };

export interface LocalClient {
  /** Throws for an error reply. */
  readonly ask: Ask;
  readonly send: Ask;
  readonly bucket: () => string;
  /** Changes the bucket. Throws if that is refused. */
  readonly enter: (bucket: string) => Promise<void>;
}

export interface LocalClientOptions {
  readonly node: Pick<Node['internals'], 'options' | 'clients' | 'features' | 'frontends' | 'commands'>;
  readonly caller: Omit<Caller, 'rights'>;
  readonly bucket?: string;
  /** The connection ends when its replies together are longer. */
  readonly replyBytesMax?: number;
}

/** The session ends with `work`, or after `PATIENCE_MS`. @throws ClientError */
export async function withLocalClient<Value>(
  { node, caller, bucket = DEFAULT_BUCKET, replyBytesMax = Number.POSITIVE_INFINITY }: LocalClientOptions,
  work: (client: LocalClient) => Promise<Value>,
): Promise<Value> {
  const { options, clients, features, frontends, commands } = node;
  const { clock } = options;
  const [near, far] = [new PipeEnd(caller), new PipeEnd(caller)];
  [near.other, far.other] = [far, near];
  far.handler = frontends.openSession(far);
  const state = [...clients.sessions.keys()].findLast(({ connection }) => connection === far);
  state?.logIn(caller.login, features.stateOf(USERS).users);
  if (state !== undefined) state.name = 'console';
  let replyBytes = 0;
  const connect = (_address: unknown, handler: ConnectionHandler): Connection => {
    near.handler = {
      onData: (bytes) => {
        replyBytes += bytes.length;
        if (replyBytes > replyBytesMax) connection.close(`the limit of ${replyBytesMax} bytes was reached`);
        else handler.onData(bytes);
      },
      onClose: (error) => handler.onClose(error),
    };
    queueMicrotask(() => handler.onOpen?.());
    return near;
  };
  const seams = { network: { connect }, clock };
  const connection = new CommandConnection(seams, { host: 'console', port: 0 }, PATIENCE_MS, () => {});
  const timer = clock.after(PATIENCE_MS, () => connection.close(`${PATIENCE_MS / 1000} s have passed`));
  const send: Ask = (...parts) =>
    new Promise<ClientReply>((resolve, reject) => {
      connection.ask(parts, (outcome) => (outcome.ok ? resolve(outcome.value) : reject(outcome.error)));
    });
  const ask: Ask = async (...parts) => {
    const reply = await send(...parts);
    if (reply.type === 'error') throw new ClientError('REPLY', reply.text);
    return reply;
  };
  const current = (): string => state?.parser.bucket ?? DEFAULT_BUCKET;
  const enter = async (wanted: string): Promise<void> => {
    // A user of the default bucket may not be allowed to run USE.
    if (wanted !== current()) await ask(...commandToEnter(wanted, state?.rights ?? null, commands));
  };
  try {
    await enter(bucket);
    return await work({ ask, send, bucket: current, enter });
  } finally {
    timer.cancel();
    connection.close();
  }
}

/** A user who may not run USE may still reach a numbered database by SELECT. */
export function commandToEnter(bucket: string, rights: Rights | null, commands: Commands): [string, string] {
  const database = databaseOfBucket(bucket, DATABASES_MAX);
  const selects = database !== null && rights !== null && !mayRun({ rights }, 'use', commands);
  return selects ? ['SELECT', `${database}`] : ['USE', bucket];
}

/** One end of a connection in memory. It needs no back-pressure: one command is in flight at a time. */
class PipeEnd implements Connection {
  readonly remote: string;
  readonly tls: Connection['tls'];
  readonly bufferedBytes = 0;
  handler = NO_HANDLER;
  other: PipeEnd = this;
  #isClosed = false;

  constructor({ remote, certified }: Pick<Caller, 'remote' | 'certified'>) {
    this.remote = remote;
    this.tls = certified === null ? undefined : { name: certified, isNode: false };
  }

  write(bytes: Uint8Array): boolean {
    if (!this.#isClosed) setImmediate(() => this.other.handler.onData(bytes));
    return true;
  }

  pause(): void {}

  resume(): void {}

  close(): void {
    if (this.#isClosed) return;
    for (const end of [this, this.other]) {
      end.#isClosed = true;
      setImmediate(() => end.handler.onClose(null));
    }
  }

  destroy(): void {
    this.close();
  }
}
