/** The address at which a client reaches a member. */
import { type Address, parseAddress } from '../../base/address.ts';
import type { Connection } from '../../io/network.ts';

/** Matches 0.0.0.0 and ::. Such a member runs on this machine, so it has the address that the client dialled. */
const WILDCARD = /^[0.:]+$/;

/** Null if the configuration's address is malformed. @param ownPort Replaces port 0, which a standalone server may have. */
export function memberAddress(stored: string, { localHost }: Connection, ownPort: number): Address | null {
  const parsed = parseAddress(stored.replace(/:0$/, `:${ownPort}`));
  if (!parsed.ok) return null;
  const { host, port } = parsed.value;
  return { host: WILDCARD.test(host) ? (localHost ?? host) : host, port };
}
