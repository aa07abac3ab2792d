/** Parses `kafka[+tls]://[user[:password]@]host[:port][,...]/topic`. No message repeats the URL, since it may hold a password. */
import { type Address, type Parsed, parseAddresses } from '../../base/address.ts';
import type { AccessOptions } from '../../client/seams.ts';

export interface KafkaPlace {
  /** Any brokers of the cluster. */
  readonly brokers: readonly Address[];
  readonly topic: string;
  readonly access: AccessOptions;
}

const DEFAULT_PORT = 9092;
const URL_FORM = /^kafka(\+tls)?:\/\/(?:([^:/]+)(?::([^/]*))?@)?([^/@]+)\/([\w.-]{1,249})$/i;
const EXPECTED =
  'expected kafka://[user:password@]host[:port][,host[:port]]/topic or kafka+tls://...; a topic has letters, digits and . _ -; in a password, write / and % as %2F and %25';

export function parseKafkaUrl(text: string): Parsed<KafkaPlace> {
  const [, tls, user, password, hosts, topic] = URL_FORM.exec(text.trim()) ?? [];
  if (topic === undefined) return { ok: false, why: EXPECTED };
  const withPorts = hosts.split(',').map((host) => (/:\d+$/.test(host) ? host : `${host}:${DEFAULT_PORT}`));
  const brokers = parseAddresses(withPorts.join());
  if (!brokers.ok) return { ok: false, why: EXPECTED };
  try {
    const access = {
      ...(user && { user: decodeURIComponent(user) }),
      ...(password && { password: decodeURIComponent(password) }),
      ...(tls && { tls: {} }),
    };
    return { ok: true, value: { brokers: brokers.value, topic, access } };
  } catch {
    return { ok: false, why: EXPECTED };
  }
}
