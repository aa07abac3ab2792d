/** The network and clock of clients: the real ones, unless the simulator supplies its own. */
import type { ConnectionOptions } from 'node:tls';
import type { Clock } from '../io/clock.ts';
import type { Network } from '../io/network.ts';
import { NodeClock } from '../io/node/clock.ts';
import { NodeNetwork } from '../io/node/network.ts';

export interface ClientSeams {
  readonly network: Pick<Network, 'connect'>;
  readonly clock: Pick<Clock, 'after' | 'later' | 'monotonicMs'>;
  /** Each connection sends AUTH with these before it counts as open. */
  readonly login?: Login | (() => Login);
}

type Login = readonly [user: string, password: string];

/** Login and TLS settings of a client. */
export interface AccessOptions {
  /** Defaults to the user `default`. */
  readonly user?: string;
  readonly password?: string;
  /** Enables TLS. Values are PEM text or bytes. Without `ca`, the system's authorities are trusted. */
  readonly tls?: Readonly<Partial<Record<'ca' | 'cert' | 'key', string | Uint8Array | undefined>>> & {
    readonly servername?: string;
  };
}

export const NODE_SEAMS: ClientSeams = { network: new NodeNetwork(), clock: new NodeClock() };

/** @throws TypeError for a user without a password. */
export function seamsFor({ user, password, tls }: AccessOptions): ClientSeams {
  if (user !== undefined && password === undefined) throw new TypeError('a user needs a password');
  return {
    ...NODE_SEAMS,
    ...(tls && { network: new NodeNetwork({ dialTls: () => tls as ConnectionOptions }) }),
    ...(password !== undefined && { login: [user ?? 'default', password] as const }),
  };
}

/** For a program that runs for long. Each connection has the password and the certificates that `read` returns then. */
export function renewedSeams(read: () => AccessOptions): ClientSeams {
  let access = read();
  const current = (): AccessOptions => {
    try {
      access = read();
    } catch {
      // A file is being replaced.
    }
    return access;
  };
  const login = (): Login => {
    const { user = 'default', password = '' } = current();
    return [user, password];
  };
  return {
    ...seamsFor(access),
    ...(access.tls && { network: new NodeNetwork({ dialTls: () => current().tls as ConnectionOptions }) }),
    ...(access.password !== undefined && { login }),
  };
}
