/**
 * Checks that a certificate, its key and the authorities can be used now, and says why not. OpenSSL loads expired and unrelated
 * files without complaint, and only the other side of a handshake refuses them.
 *
 * These checks name the usual causes. `trial_handshake.ts` lets OpenSSL find the rare ones.
 */
import type { X509Certificate } from 'node:crypto';
import { toError } from '../../base/errors.ts';
import { wallMs } from './timers.ts';

/** PEM text. Without `ca`, peers are not asked for certificates. */
export interface Credentials {
  readonly cert: string;
  readonly key: string;
  readonly ca: string | undefined;
}

/** Extended key usages (RFC 5280, 4.2.1.12). */
const PURPOSES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;

export interface Requirements {
  readonly purposes: readonly (keyof typeof PURPOSES)[];
  /** The certificate must come from one of the authorities in `ca`. */
  readonly needsAuthority: boolean;
}

export class Certificates {
  /** A chain leads from the certificate to a root in `ca`. */
  readonly hasAuthority: boolean;
  readonly #key: string;
  /** The certificate, then its issuers. */
  readonly #chain: readonly X509Certificate[];
  /** The certificates that must be valid for handshakes to succeed: the chain, plus the longest-lived authority. */
  readonly #needed: readonly X509Certificate[];

  /** @throws Error when a certificate cannot be parsed. */
  constructor({ cert, key, ca }: Credentials) {
    const [leaf, ...intermediates] = parse(cert, 'the certificate file');
    const authorities = ca === undefined ? [] : parse(ca, 'the file of authorities');
    const best = (chains: X509Certificate[][]): X509Certificate[] | undefined =>
      chains.toSorted((a, b) => rank(b) - rank(a))[0];
    const chains = chainsFrom([leaf], [...authorities, ...intermediates]);
    const trusted = best(chains.filter((chain) => isRoot(chain[chain.length - 1], authorities)));
    this.hasAuthority = trusted !== undefined;
    this.#key = key;
    // Without a trusted chain, only the certificate and its direct issuer count. Clients may trust another root, and never
    // use the rest of the file, such as an expired cross-signature.
    this.#chain = trusted ?? best(chains.filter(({ length }) => length === 2)) ?? [leaf];
    this.#needed = [...this.#chain, ...(best(authorities.map((one) => [one])) ?? [])];
  }

  get commonName(): string {
    return String(this.#chain[0].toLegacyObject().subject?.CN);
  }

  /** The earliest expiry among the certificates that handshakes depend on. */
  get expiresAtMs(): number {
    return expiryOf(this.#needed);
  }

  problem({ purposes, needsAuthority }: Requirements): string | null {
    const [leaf] = this.#chain;
    const name = (one: X509Certificate): string =>
      `${one === leaf ? 'the certificate' : 'the authority'} '${oneLine(one.subject)}'`;
    for (const one of this.#needed) {
      const problem = dateProblem(one);
      if (problem !== null) return `${name(one)} ${problem}`;
    }
    for (const one of this.#chain) {
      // Node's `keyUsage` is the extended key usage. A certificate without one is good for all purposes.
      const lacking = purposes.find((purpose) => one.keyUsage?.includes(PURPOSES[purpose]) === false);
      if (lacking !== undefined)
        return `${name(one)} has the wrong purpose: its extendedKeyUsage lacks ${lacking}`;
    }
    if (needsAuthority && !this.hasAuthority)
      return `${name(leaf)} is issued by '${oneLine(leaf.issuer)}', and no chain leads from there to a root authority in --tls-ca`;
    return keyProblem(this.#key, leaf);
  }
}

/** Every tool imports this file, and most runs have no certificate. */
function crypto(): typeof import('node:crypto') {
  return process.getBuiltinModule('node:crypto');
}

function parse(pem: string, file: string): X509Certificate[] {
  const blocks = pem.split(/(?=-----BEGIN )/).filter((block) => /^-----BEGIN [\w ]*CERTIFICATE-/.test(block));
  if (blocks.length === 0) throw new Error(`${file} holds no certificate`);
  return blocks.map((block, at) => {
    try {
      return new (crypto().X509Certificate)(block);
    } catch (error) {
      throw new Error(`certificate ${at + 1} in ${file} is damaged: ${toError(error).message}`);
    }
  });
}

/** Returns this chain and all its extensions. No chain repeats a subject and key, so the recursion ends. */
function chainsFrom(chain: X509Certificate[], pool: readonly X509Certificate[]): X509Certificate[][] {
  const last = chain[chain.length - 1];
  const issuers = pool.filter(
    (one) =>
      last.checkIssued(one) &&
      last.verify(one.publicKey) &&
      !chain.some(({ subject, publicKey }) => subject === one.subject && publicKey.equals(one.publicKey)),
  );
  return [chain, ...issuers.flatMap((issuer) => chainsFrom([...chain, issuer], pool))];
}

/** OpenSSL trusts a chain only if it ends in a self-signed certificate. */
function isRoot(one: X509Certificate, authorities: readonly X509Certificate[]): boolean {
  return one.subject === one.issuer && authorities.some(({ raw }) => raw.equals(one.raw));
}

/** Scores a certificate chain: its expiry time if it is valid now, otherwise 0. The highest score is preferred. */
function rank(chain: readonly X509Certificate[]): number {
  return chain.every((one) => dateProblem(one) === null) ? expiryOf(chain) : 0;
}

function expiryOf(chain: readonly X509Certificate[]): number {
  return Math.min(...chain.map(({ validTo }) => parseCertificateDate(validTo)));
}

function dateProblem({ validFrom, validTo }: X509Certificate): string | null {
  if (wallMs() >= parseCertificateDate(validTo)) return `expired on ${validTo}`;
  return wallMs() < parseCertificateDate(validFrom) ? `is not valid before ${validFrom}` : null;
}

/** @param date As OpenSSL prints it: `Mar  1 12:00:00 2027 GMT`. */
function parseCertificateDate(date: string): number {
  // biome-ignore lint/style/noRestrictedGlobals: parsing reads no clock, so a faked Date does no harm
  return Date.parse(date);
}

function keyProblem(key: string, certificate: X509Certificate): string | null {
  try {
    return certificate.checkPrivateKey(crypto().createPrivateKey(key))
      ? null
      : 'the key does not match the certificate';
  } catch (error) {
    return key.includes('ENCRYPTED')
      ? 'the key has a passphrase: remove it with openssl pkey'
      : `the key cannot be read: ${toError(error).message}`;
  }
}

/** Node gives no name for a certificate that has only alternative names. */
function oneLine(name: string | undefined): string {
  return name?.replaceAll('\n', ', ') ?? '';
}
