/** Declares and interprets the options for TLS, the cluster secret and logins. */

import { readFileSync } from 'node:fs';
import { isLoopback } from '../base/address.ts';
import { EnvelopeError, toError } from '../base/errors.ts';
import type { AccessOptions } from '../client/seams.ts';
import { decodeText } from '../codec/text_encoding.ts';
import { Certificates, type Credentials } from '../io/node/certificates.ts';
import { type SecurityOptions, STAGES, type Stage } from '../server/options/security.ts';
import { UsageError } from './args.ts';
import { givenPath } from './given.ts';
import { choiceOption, port, textOption } from './options.ts';

const SECRET_CHARACTERS_MIN = 16;

export const TLS_FLAGS = {
  'tls-cert': textOption('FILE', 'The certificate to present, with its chain, in PEM'),
  'tls-key': textOption('FILE', 'Its private key, in PEM'),
  'tls-ca': textOption('FILE', 'The authorities whose certificates are trusted, in PEM'),
};

export const LOGIN_FLAGS = {
  user: textOption('NAME', 'The user to log in as', 'default'),
  'password-file': textOption('FILE', 'Holds the password of that user'),
};

/** How `import --from` connects to Redis. */
export const FROM_FLAGS = {
  'from-password-file': textOption('FILE', "Holds Redis' password, which then need not be in the URL"),
  'from-tls-ca': textOption('FILE', "The authorities that sign Redis' certificate, in PEM"),
  'from-tls-cert': textOption('FILE', 'The certificate to present to Redis, in PEM'),
  'from-tls-key': textOption('FILE', 'Its private key, in PEM'),
};

/** How `changes --to` connects to Kafka or Redis. */
export const TO_FLAGS = {
  'to-password-file': textOption('FILE', "Holds the target's password, which then need not be in the URL"),
  'to-tls-ca': textOption('FILE', "The authorities that sign the target's certificate, in PEM"),
  'to-tls-cert': textOption('FILE', 'The certificate to present to the target, in PEM'),
  'to-tls-key': textOption('FILE', 'Its private key, in PEM'),
};

export const SERVING_FLAGS = {
  ...TLS_FLAGS,
  'trusted-network': {
    type: 'flag',
    description:
      'Everybody who reaches this node may use it without a password; otherwise only its own machine may',
  } as const,
  'tls-clients': choiceOption(
    'MODE',
    ['accept', 'require', 'certificate'],
    'Whether clients need TLS, or a certificate too (require; with --tls-port, accept)',
  ),
};

export const PORT_FLAGS = {
  'tls-port': port(0, 0, 65_535, 'A second port, for TLS alone; 0: none'),
  'cluster-port': port(0, 0, 65_535, "A second port, for Redis' cluster clients; 0: none"),
} as const;

export const PEER_FLAGS = {
  'tls-peers': choiceOption('MODE', STAGES, 'Mutual TLS between nodes (with --tls-ca, require)'),
  'tls-peer-name': textOption(
    'NAMES',
    "The common names of nodes' certificates, separated by commas",
    'envelopedb-node',
  ),
  'cluster-secret-file': textOption('FILE', 'Holds a secret by which nodes authenticate each other'),
  'cluster-secret-mode': choiceOption('MODE', STAGES, 'Whether nodes must prove that secret (require)'),
};

type Name =
  | keyof typeof SERVING_FLAGS
  | keyof typeof PORT_FLAGS
  | keyof typeof PEER_FLAGS
  | keyof typeof FROM_FLAGS
  | keyof typeof TO_FLAGS
  | keyof typeof LOGIN_FLAGS;
export type SecurityFlags = Readonly<Partial<Record<Name, string | number | boolean>>>;

/**
 * The first option of each pair is refused without the second, so that a node never runs with less protection than intended.
 */
const NEEDS: readonly (readonly [Name, Name])[] = [
  ['tls-cert', 'tls-key'],
  ['tls-key', 'tls-cert'],
  ['tls-ca', 'tls-cert'],
  ['tls-clients', 'tls-cert'],
  ['tls-port', 'tls-cert'],
  ['tls-peers', 'tls-ca'],
  ['cluster-secret-mode', 'cluster-secret-file'],
];

/**
 * Returns the trimmed text of the file that an option names, or undefined if the option is not set.
 * @throws EnvelopeError `USAGE`
 */
export function readOptionFile(flags: SecurityFlags, name: Name): string | undefined {
  if (!flags[name]) return undefined;
  try {
    const content = decodeText(readFileSync(givenPath(String(flags[name]))))?.trim();
    if (name.includes('tls-') && !content?.includes('-----BEGIN ')) throw new Error('it is not in PEM form');
    if (!content) throw new Error('it is empty, or not text in UTF-8 or UTF-16');
    return content;
  } catch (error) {
    throw new EnvelopeError('USAGE', `--${name} ${flags[name]}: ${toError(error).message}`);
  }
}

export function credentialsOf(flags: SecurityFlags): Credentials {
  return {
    cert: readOptionFile(flags, 'tls-cert') ?? '',
    key: readOptionFile(flags, 'tls-key') ?? '',
    ca: readOptionFile(flags, 'tls-ca'),
  };
}

export function unusableTlsFiles(flags: SecurityFlags, why: string): EnvelopeError {
  return new EnvelopeError(
    'USAGE',
    `--tls-cert ${flags['tls-cert']} with its key and authorities cannot be used: ${why}`,
  );
}

/** @throws EnvelopeError `USAGE`, with the message of whatever `use` throws. */
export function usingTlsFiles<Value>(flags: SecurityFlags, use: () => Value): Value {
  try {
    return use();
  } catch (error) {
    throw unusableTlsFiles(flags, toError(error).message);
  }
}

export function peerTlsStage(flags: SecurityFlags): Stage {
  return flags['tls-ca'] ? ((flags['tls-peers'] || 'require') as Stage) : 'accept';
}

/**
 * Returns null if all is as by default.
 * @throws EnvelopeError `USAGE`
 */
export function securityOf(flags: SecurityFlags): SecurityOptions | null {
  const clients = flags['tls-clients'] || (flags['tls-cert'] && !flags['tls-port'] ? 'require' : 'accept');
  for (const [given, needed] of clients === 'certificate'
    ? [...NEEDS, ['tls-clients', 'tls-ca'] as const]
    : NEEDS)
    if (flags[given] && !flags[needed] && !(given === 'tls-peers' && flags[given] === 'accept'))
      throw new EnvelopeError('USAGE', `--${given} ${flags[given]} needs --${needed}`);
  const secret = readOptionFile(flags, 'cluster-secret-file');
  const trustsNetwork = flags['trusted-network'] === true;
  if (secret === undefined && !flags['tls-cert'] && !trustsNetwork) return null;
  if (secret !== undefined && secret.length < SECRET_CHARACTERS_MIN)
    throw new EnvelopeError(
      'USAGE',
      `--cluster-secret-file: the secret has fewer than ${SECRET_CHARACTERS_MIN} characters; make one with: openssl rand -hex 32`,
    );
  return {
    clientsNeed: clients === 'accept' ? 'nothing' : clients === 'require' ? 'tls' : 'certificate',
    peersNeed: peerTlsStage(flags) === 'require' ? 'certificate' : 'nothing',
    ...(peerTlsStage(flags) === 'send' && { dialsWithTls: true }),
    ...(secret && { clusterSecret: { secret, stage: (flags['cluster-secret-mode'] || 'require') as Stage } }),
    ...(trustsNetwork && { trustsNetwork }),
    ...(flags['tls-port'] ? { tlsPort: Number(flags['tls-port']) } : {}),
  };
}

/**
 * A certificate alone protects only the clients, while the same data passes between the nodes.
 * @param host Under which the other nodes reach this one.
 * @throws EnvelopeError `USAGE`
 */
export function checkPeerTls(flags: SecurityFlags, host: string): void {
  if (!flags['tls-cert'] || flags['tls-ca'] || flags['tls-peers'] || isLoopback(host)) return;
  throw new EnvelopeError(
    'USAGE',
    'without --tls-ca, traffic between the nodes is not encrypted: add --tls-ca, or allow that with --tls-peers accept',
  );
}

/**
 * The login and TLS settings with which a command connects to a node.
 * @throws EnvelopeError `USAGE`
 */
export function accessOf(flags: SecurityFlags): AccessOptions {
  const password = readOptionFile(flags, 'password-file');
  const user = String(flags.user ?? 'default').trim();
  if (password === undefined && user !== 'default')
    throw new EnvelopeError('USAGE', '--user needs --password-file');
  return {
    ...(password && { user, password }),
    ...(flags['tls-ca'] || flags['tls-cert'] ? { tls: clientCredentialsOf(flags) } : {}),
  };
}

/**
 * Adds the files of `--from-...` or `--to-...` to the login and TLS settings of that option's URL.
 * @param tlsScheme How such a URL asks for TLS.
 * @throws UsageError; EnvelopeError `USAGE`
 */
export function accessOfUrl(
  flags: SecurityFlags,
  option: 'from' | 'to',
  inUrl: AccessOptions,
  tlsScheme: string,
): AccessOptions {
  const password = readOptionFile(flags, `${option}-password-file`) ?? inUrl.password;
  if (inUrl.user !== undefined && password === undefined)
    throw new UsageError(
      `--${option} names a user but no password: write user:password@, or :password@, or add --${option}-password-file`,
    );
  const [ca, cert, key] = (['ca', 'cert', 'key'] as const).map((name) =>
    readOptionFile(flags, `${option}-tls-${name}`),
  );
  if (inUrl.tls === undefined && (ca ?? cert ?? key) !== undefined)
    throw new UsageError(`the --${option}-tls options need a URL that begins with ${tlsScheme}://`);
  if ((cert === undefined) !== (key === undefined))
    throw new UsageError(`--${option}-tls-cert and --${option}-tls-key need each other`);
  return {
    ...inUrl,
    ...(password !== undefined && { password }),
    ...(inUrl.tls && { tls: { ca, cert, key } }),
  };
}

/** Checks the client's certificate here, because a node rejects an expired one without giving a reason. */
function clientCredentialsOf(flags: SecurityFlags): Credentials {
  const credentials = credentialsOf(flags);
  if (!flags['tls-cert']) return credentials;
  const problem = usingTlsFiles(flags, () =>
    new Certificates(credentials).problem({ purposes: [], needsAuthority: false }),
  );
  if (problem !== null) throw unusableTlsFiles(flags, problem);
  return credentials;
}
