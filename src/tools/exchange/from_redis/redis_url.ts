/** Parses `redis[s]://[[user]:password@]host[:port][/database]`. No message repeats the URL, since it may hold a password. */

import type { Address, Parsed } from '../../../base/address.ts';
import type { AccessOptions } from '../../../client/seams.ts';

export interface RedisPlace {
  readonly address: Address;
  readonly access: AccessOptions;
  /** Null: all that hold keys. */
  readonly database: number | null;
  /** Which of a Sentinel's masters to copy, if it has several. */
  readonly masterName?: string;
}

const DEFAULT_PORT = 6379;
const EXPECTED =
  'expected redis://[user:password@]host[:port][/database] or rediss://...; in a password, write / ? # % as %2F %3F %23 %25';

export function parseRedisUrl(text: string): Parsed<RedisPlace> {
  try {
    const { protocol, username, password, hostname, port, pathname, search, hash } = new URL(text);
    const path = /^(?:\/(\d{1,6})?)?$/.exec(pathname);
    if (!/^rediss?:$/.test(protocol) || hostname === '' || path === null || search + hash !== '')
      return { ok: false, why: EXPECTED };
    const address = { host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || DEFAULT_PORT) };
    const access = {
      ...(username !== '' && { user: decodeURIComponent(username) }),
      ...(password !== '' && { password: decodeURIComponent(password) }),
      ...(protocol === 'rediss:' && { tls: {} }),
    };
    return { ok: true, value: { address, access, database: path[1] === undefined ? null : Number(path[1]) } };
  } catch {
    return { ok: false, why: EXPECTED };
  }
}
