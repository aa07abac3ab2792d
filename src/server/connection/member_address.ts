/** The address at which a client reaches a member. */
import { type Address, isWildcard, parseAddress } from '../../base/address.ts';
import type { Connection } from '../../io/network.ts';

/** Null if the configuration's address is malformed. @param ownPort Replaces port 0, which a standalone server may have. */
export function memberAddress(stored: string, { localHost }: Connection, ownPort: number): Address | null {
  const parsed = parseAddress(stored.replace(/:0$/, `:${ownPort}`));
  if (!parsed.ok) return null;
  const { host, port } = parsed.value;
  // Such a member runs on this machine, so it has the address that the client dialled.
  return { host: isWildcard(host) ? (localHost ?? host) : host, port };
}
