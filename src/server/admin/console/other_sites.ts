/** Keeps other web sites from using the console through an operator's browser. */
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';

/** Scripts and styles come from the node alone, no string becomes markup, and no other page may frame or embed an answer. */
export const PROTECTIVE_HEADERS = {
  'content-security-policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; " +
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  'cross-origin-resource-policy': 'same-origin',
  'cross-origin-opener-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'cache-control': 'no-store',
} as const;

export const UNKNOWN_HOST = [
  403,
  'the admin port does not answer to this host name: use an address, or add the name to --admin-names',
] as const;

/**
 * Against DNS rebinding: a site can point its own name at this port, and is then of the console's origin. The browser still
 * sends that name. Nobody can rebind an address or `localhost`.
 */
export function isKnownHost({ host = '' }: IncomingHttpHeaders, names: readonly string[]): boolean {
  const [, inBrackets, plain] = /^(?:\[(.+)\]|([^:]+))(?::\d+)?$/.exec(host.toLowerCase()) ?? [];
  const name = inBrackets ?? plain ?? '';
  return isIP(name) !== 0 || ['localhost', ...names].some((known) => known.toLowerCase() === name);
}

/**
 * Against forged requests. A browser sends JSON to another origin only after a preflight, which this port refuses. It also
 * says where a request comes from, and a page cannot change that.
 */
export function isFromOwnPage(headers: IncomingHttpHeaders): boolean {
  const { origin, host, 'sec-fetch-site': site, 'content-type': type } = headers;
  if (type !== 'application/json') return false;
  if (site !== undefined) return site === 'same-origin';
  return origin === undefined || origin === `http://${host}` || origin === `https://${host}`;
}
