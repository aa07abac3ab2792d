/** `node:dns`, which knows the hosts of the lab and no others. */
import dns, { type LookupAddress, type LookupOptions } from 'node:dns';
import { isIP } from 'node:net';
import { promisify } from 'node:util';
import type { EventLoop } from './event_loop.ts';
import {
  type Callback,
  callbackOf,
  codedError,
  functionNames,
  overlay,
  refusals,
  withCallback,
} from './overlay.ts';

/** A name of several hosts gives them in a random rotation, as round-robin DNS does. @throws Error `ENOTFOUND` */
export function lookUp({ names, environment }: EventLoop, hostname: string): LookupAddress[] {
  const all = isIP(hostname) === 0 ? names.addressesOf(hostname) : [hostname];
  if (all.length === 0)
    throw Object.assign(codedError('ENOTFOUND', `getaddrinfo ENOTFOUND ${hostname}`), {
      syscall: 'getaddrinfo',
      hostname,
    });
  const first = environment.random.below(all.length);
  return [...all.slice(first), ...all.slice(0, first)].map((address) => ({ address, family: isIP(address) }));
}

export function dnsOf(loop: EventLoop) {
  const find = withCallback(loop, (name, options) => {
    const all = lookUp(loop, String(name));
    return (options as LookupOptions | undefined)?.all ? all : all[0];
  });
  const lookup: Callback = (...args) => {
    const done = callbackOf(args.pop());
    find(...args, (error: unknown, found?: LookupAddress | LookupAddress[]) =>
      found === undefined || Array.isArray(found)
        ? done(error, found)
        : done(null, found.address, found.family),
    );
  };
  const resolve4 = withCallback(loop, (name) => lookUp(loop, String(name)).map(({ address }) => address));
  const rest = {
    ...refusals(loop, 'dns.', functionNames(dns)),
    getDefaultResultOrder: () => 'verbatim',
    setDefaultResultOrder() {},
  };
  return overlay(dns, {
    ...rest,
    lookup: Object.assign(lookup, { [promisify.custom]: promisify(find) }),
    resolve4,
    promises: overlay(dns.promises, { ...rest, lookup: promisify(find), resolve4: promisify(resolve4) }),
  });
}
