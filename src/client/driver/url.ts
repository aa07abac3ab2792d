/** Parses `envelopedb://user:password@host1:9001,host2/bucket`. No message quotes the URL, which may hold a password. */
import { type Address, parseAddress } from '../../base/address.ts';
import { DriverError } from './driver_error.ts';

const DEFAULT_PORT = 9001;
const FORM = /^envelopedb(s?):\/\/(?:([^/?#]*)@)?([^/?#]*)(?:\/([^/?#]*))?(?:\?([^#]*))?$/i;

export type TlsFiles = Partial<Record<'ca' | 'cert' | 'key', string>>;

export interface ParsedUrl {
  readonly addresses: readonly Address[];
  /** Empty for the user `default`. */
  readonly user: string;
  readonly password: string | null;
  readonly bucket: string;
  /** Null without TLS. */
  readonly tls: TlsFiles | null;
}

/** @throws DriverError `INVALID` */
export function parseUrl(url: string): ParsedUrl {
  const match = FORM.exec(url);
  if (match === null) {
    throw invalid('is not envelopedb://user:password@host1,host2/bucket, or envelopedbs://... for TLS');
  }
  const [, secure, login = '', hosts, bucket = '', query = ''] = match;
  if (secure === '' && query !== '') throw invalid('has parameters, which only envelopedbs:// takes');
  const colon = login.indexOf(':');
  return {
    addresses: hosts.split(',').map(addressOf),
    user: decoded(colon < 0 ? login : login.slice(0, colon)),
    password: colon < 0 ? null : decoded(login.slice(colon + 1)),
    bucket: decoded(bucket) || 'default',
    tls: secure === '' ? null : tlsFilesOf(query),
  };
}

function addressOf(text: string, at: number): Address {
  const form = /^(\[.*\]|[^:]*)(?::(.*))?$/.exec(text);
  const parsed = parseAddress(`${form?.[1]}:${form?.[2] ?? DEFAULT_PORT}`);
  if (form !== null && parsed.ok && !parsed.value.host.includes(':') !== text.startsWith('['))
    return parsed.value;
  throw invalid(`has a bad address at position ${at + 1}: write host, host:9001 or [::1]:9001`);
}

function tlsFilesOf(query: string): TlsFiles {
  const files: TlsFiles = {};
  for (const parameter of query === '' ? [] : query.split('&')) {
    const match = /^(ca|cert|key)=(.+)$/.exec(parameter);
    if (match === null) throw invalid('has a parameter other than ca=FILE, cert=FILE and key=FILE');
    files[match[1] as keyof TlsFiles] = decoded(match[2]);
  }
  return files;
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalid('has a % that does not encode UTF-8: write %25 for the sign itself');
  }
}

function invalid(problem: string): DriverError {
  return new DriverError('INVALID', `the URL ${problem}`);
}
