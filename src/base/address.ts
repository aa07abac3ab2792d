/**
 * Parses and formats addresses, for the command line, group configurations and messages between nodes.
 *
 * Input may have surrounding spaces, and IPv6 with or without brackets. `formatAddress` is for people. `storedAddress` is
 * for files and other nodes, and must never change, because the cluster id is a checksum of it. It adds no brackets and
 * keeps letter case.
 */

export interface Address {
  /** A name, or an IP address without brackets. */
  readonly host: string;
  readonly port: number;
}

/** `why` quotes the text and says what is wrong with it. */
export type Parsed<Value> =
  { readonly ok: true; readonly value: Value } | { readonly ok: false; readonly why: string };

const PORT_MAX = 65_535;
/** The maximum length of a DNS name. */
const HOST_CHARACTERS_MAX = 253;
const SHOWN_CHARACTERS_MAX = 80;
const EXAMPLES = 'such as 10.0.0.1:9001, db-1:9001 or [::1]:9001';
const BETWEEN = /[\s,]+/;
/** Brackets, colons and `%` are allowed for IPv6. */
const NAME_CHARACTER = /^[\p{L}\p{M}\p{Nd}._:%[\]-]$/u;
const ASCII = /^[!-~]$/;
const UNSEEN = /^[\p{Z}\p{C}]$/u;

export function parseAddress(text: string): Parsed<Address> {
  const trimmed = text.trim();
  const refused = (why: string): Parsed<Address> => ({ ok: false, why: `${quoted(trimmed)} ${why}` });
  const invalid = invalidCharacter(trimmed);
  if (invalid !== null) return refused(`has ${invalid}: an address is host:port, ${EXAMPLES}`);
  const colon = trimmed.lastIndexOf(':');
  if (colon < 1 || colon === trimmed.length - 1 || trimmed.endsWith(']')) {
    return refused(`is not host:port, ${EXAMPLES}`);
  }
  const host = parseHost(trimmed.slice(0, colon));
  if (!host.ok) return refused(`is not host:port: ${host.why}`);
  const port = parsePort(trimmed.slice(colon + 1));
  if (!port.ok) return refused(`is not host:port: ${port.why}`);
  return { ok: true, value: { host: host.value, port: port.value } };
}

/** Parses addresses separated by commas or whitespace. Duplicates are an error. */
export function parseAddresses(text: string): Parsed<readonly Address[]> {
  const addresses: Address[] = [];
  for (const word of text.split(BETWEEN)) {
    if (word === '') continue;
    const parsed = parseAddress(word);
    if (!parsed.ok) return parsed;
    const { value } = parsed;
    if (addresses.some((other) => isSameAddress(other, value))) {
      return { ok: false, why: `${formatAddress(value)} is there twice` };
    }
    addresses.push(value);
  }
  return addresses.length === 0
    ? { ok: false, why: 'there is no address in it' }
    : { ok: true, value: addresses };
}

/** A host without a port, IPv6 with brackets or without. */
export function parseHost(text: string): Parsed<string> {
  const trimmed = text.trim();
  const refused = (why: string): Parsed<string> => ({ ok: false, why: `${quoted(trimmed)} ${why}` });
  const invalid = invalidCharacter(trimmed);
  if (invalid !== null) return refused(`has ${invalid}`);
  const inner = /^\[(.*)\]$/.exec(trimmed)?.[1];
  const host = inner ?? trimmed;
  if (host === '') return refused('names no host');
  if (inner !== undefined || host.includes(':')) {
    if (isIpv6(host)) return { ok: true, value: host };
    return refused('is not an IPv6 address, which stands in brackets before a port: [2001:db8::1]:9001');
  }
  if (/[[\]%]/.test(host)) return refused('has brackets or a % that belong to IPv6 addresses only');
  if (host.length > HOST_CHARACTERS_MAX) return refused(`has more than ${HOST_CHARACTERS_MAX} characters`);
  return { ok: true, value: host };
}

export function parsePort(text: string): Parsed<number> {
  const trimmed = text.trim();
  const port = Number(trimmed);
  if (/^\d+$/.test(trimmed) && port >= 1 && port <= PORT_MAX) return { ok: true, value: port };
  return { ok: false, why: `${quoted(trimmed)} is not a port, a number from 1 to ${PORT_MAX}` };
}

export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** The stable form for files and for other nodes, of any version. */
export function storedAddress({ host, port }: Address): string {
  return `${host}:${port}`;
}

/** Formats a `storedAddress` for people. */
export function describeStored(stored: string): string {
  const parsed = parseAddress(stored);
  return parsed.ok ? formatAddress(parsed.value) : stored;
}

/** Whether both name the same host and port. Host names are not resolved. */
export function isSameAddress(a: Address, b: Address): boolean {
  return a.port === b.port && canonicalHost(a.host) === canonicalHost(b.host);
}

/** Like `isSameAddress`, for stored addresses. */
export function isSameStored(a: string, b: string): boolean {
  if (a === b) return true;
  const [left, right] = [parseAddress(a), parseAddress(b)];
  return left.ok && right.ok && isSameAddress(left.value, right.value);
}

/** Whether the host is reachable only from this machine. */
export function isLoopback(host: string): boolean {
  return /^(localhost|127\.[\d.]+|\[::1\])$/.test(canonicalHost(host));
}

/** Whether an accepted socket comes from another machine. A program here that dials a local address has that address itself. */
export function isForeign(socket: {
  readonly remoteAddress?: string | undefined;
  readonly localAddress?: string | undefined;
}): boolean {
  const { remoteAddress = 'unknown', localAddress } = socket;
  // A socket that listens on `::` shows IPv4 addresses with this prefix.
  return remoteAddress !== localAddress && !/^(::1|(::ffff:)?127\.[\d.]+)$/.test(remoteAddress);
}

/** Normalizes letter case and IP notation, as URLs do. */
function canonicalHost(host: string): string {
  const [address = '', zone] = host.toLowerCase().split('%');
  const inUrl = host.includes(':') ? `[${address}]` : address;
  const canonical = URL.canParse(`http://${inUrl}`) ? new URL(`http://${inUrl}`).hostname : inUrl;
  return zone === undefined ? canonical : `${canonical}%${zone}`;
}

function isIpv6(host: string): boolean {
  const [address = '', ...zones] = host.split('%');
  return address.includes(':') && zones.length < 2 && URL.canParse(`http://[${address}]`);
}

/** Quotes and shortens the text, and replaces control characters that a terminal might interpret. A URL's login is hidden. */
function quoted(given: string): string {
  const text = given.replace(/^(\w+:\/\/)?(?!\[).*:.*@(?!\d*$)/s, '$1...@');
  const shown = text.length > SHOWN_CHARACTERS_MAX ? `${text.slice(0, SHOWN_CHARACTERS_MAX)}...` : text;
  return `'${shown.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, '?')}'`;
}

/**
 * Describes the first character that no address may contain, or returns null. Letters of any script are allowed. Look-alikes
 * such as full-width digits are not: they usually come from an editor or an input method.
 */
function invalidCharacter(text: string): string | null {
  for (const character of text) {
    const plain = character.normalize('NFKC');
    if (NAME_CHARACTER.test(character) && plain === character) continue;
    if (character === ' ') return 'a blank';
    if (ASCII.test(character)) return `'${character}'`;
    const code = `U+${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`;
    if (ASCII.test(plain)) return `'${character}' (${code}) in the place of '${plain}'`;
    return UNSEEN.test(character) ? `the invisible character ${code}` : `'${character}' (${code})`;
  }
  return null;
}

/** Whether a server that listens there does so on all addresses. */
export function isWildcard(host: string): boolean {
  return /^[0.:]+$/.test(host);
}
