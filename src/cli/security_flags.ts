/** The options for TLS, the cluster secret and logins: their help, and what they come to. */
import { readFileSync } from 'node:fs';
import { EnvelopeError, toError } from '../base/errors.ts';
import type { AccessOptions } from '../client/seams.ts';
import { decodeText } from '../codec/text_encoding.ts';
import { Certificates, type Credentials } from '../io/node/certificates.ts';
import { type SecurityOptions, STAGES, type Stage } from '../server/security.ts';
import type { OptionSpec } from './args.ts';
import { givenPath } from './given.ts';

const SECRET_CHARACTERS_MIN = 16;

function text(valueName: string, description: string, usual = ''): OptionSpec {
  return { type: 'string', valueName, default: usual, description };
}

function choice(choices: readonly string[], description: string): OptionSpec {
  return { type: 'string', valueName: 'MODE', default: '', choices, description };
}

export const TLS_FLAGS = {
  'tls-cert': text('FILE', 'The certificate to show, with its chain, in PEM'),
  'tls-key': text('FILE', 'Its private key, in PEM'),
  'tls-ca': text('FILE', 'The authorities whose certificates are trusted, in PEM'),
};

export const LOGIN_FLAGS = {
  user: text('NAME', 'The user to log in as at the node that is asked', 'default'),
  'password-file': text('FILE', 'Holds the password of that user'),
};

export const SERVING_FLAGS = {
  ...TLS_FLAGS,
  'tls-clients': choice(
    ['accept', 'require', 'certificate'],
    'Whether clients need TLS, or a certificate too (require; with --tls-port, accept)',
  ),
};

export const PORT_FLAGS = {
  'tls-port': {
    type: 'integer',
    valueName: 'PORT',
    default: 0,
    min: 0,
    max: 65_535,
    description: 'A second port, for TLS alone; 0: none',
  },
} as const;

export const PEER_FLAGS = {
  'tls-peers': choice(STAGES, 'Mutual TLS between nodes (with --tls-ca, require)'),
  'tls-peer-name': text(
    'NAMES',
    "The common names of nodes' certificates, separated by commas",
    'envelopedb-node',
  ),
  'cluster-secret-file': text('FILE', 'Holds a secret by which nodes know each other'),
  'cluster-secret-mode': choice(STAGES, 'The proof of that secret (require)'),
};

type Name =
  | keyof typeof SERVING_FLAGS
  | keyof typeof PORT_FLAGS
  | keyof typeof PEER_FLAGS
  | keyof typeof LOGIN_FLAGS;
export type SecurityFlags = Readonly<Partial<Record<Name, string | number | boolean>>>;

/** An option that means nothing without another is refused: a node must not run with less protection than was meant. */
const NEEDS: readonly (readonly [Name, Name])[] = [
  ['tls-cert', 'tls-key'],
  ['tls-key', 'tls-cert'],
  ['tls-ca', 'tls-cert'],
  ['tls-clients', 'tls-cert'],
  ['tls-port', 'tls-cert'],
  ['tls-peers', 'tls-ca'],
  ['cluster-secret-mode', 'cluster-secret-file'],
];

/** The text in a file, without the blanks around it; undefined: the option is not given. @throws EnvelopeError `USAGE` */
export function readGiven(flags: SecurityFlags, name: Name): string | undefined {
  if (!flags[name]) return undefined;
  try {
    const content = decodeText(readFileSync(givenPath(String(flags[name]))))?.trim();
    if (name.startsWith('tls-') && !content?.includes('-----BEGIN '))
      throw new Error('it is not in PEM form');
    if (!content) throw new Error('it is empty, or not text in UTF-8 or UTF-16');
    return content;
  } catch (error) {
    throw new EnvelopeError('USAGE', `--${name} ${flags[name]}: ${toError(error).message}`);
  }
}

export function credentialsOf(flags: SecurityFlags): Credentials {
  return {
    cert: readGiven(flags, 'tls-cert') ?? '',
    key: readGiven(flags, 'tls-key') ?? '',
    ca: readGiven(flags, 'tls-ca'),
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

/** Null: nothing is asked of anybody. @throws EnvelopeError `USAGE` */
export function securityOf(flags: SecurityFlags): SecurityOptions | null {
  const clients = flags['tls-clients'] || (flags['tls-cert'] && !flags['tls-port'] ? 'require' : 'accept');
  for (const [given, needed] of clients === 'certificate'
    ? [...NEEDS, ['tls-clients', 'tls-ca'] as const]
    : NEEDS)
    if (flags[given] && !flags[needed])
      throw new EnvelopeError('USAGE', `--${given} ${flags[given]} needs --${needed}`);
  const secret = readGiven(flags, 'cluster-secret-file');
  if (secret === undefined && !flags['tls-cert']) return null;
  if (secret !== undefined && secret.length < SECRET_CHARACTERS_MIN)
    throw new EnvelopeError(
      'USAGE',
      `--cluster-secret-file: the secret has fewer than ${SECRET_CHARACTERS_MIN} characters; make one with: openssl rand -hex 32`,
    );
  return {
    clientsNeed: clients === 'accept' ? 'nothing' : clients === 'require' ? 'tls' : 'certificate',
    peersNeed: peerTlsStage(flags) === 'require' ? 'certificate' : 'nothing',
    ...(secret && { clusterSecret: { secret, stage: (flags['cluster-secret-mode'] || 'require') as Stage } }),
    ...(flags['tls-port'] ? { tlsPort: Number(flags['tls-port']) } : {}),
  };
}

/** How a command reaches a node as its client. @throws EnvelopeError `USAGE` */
export function accessOf(flags: SecurityFlags): AccessOptions {
  const password = readGiven(flags, 'password-file');
  const user = String(flags.user ?? 'default').trim();
  if (password === undefined && user !== 'default')
    throw new EnvelopeError('USAGE', '--user needs --password-file');
  return {
    ...(password && { user, password }),
    ...(flags['tls-ca'] || flags['tls-cert'] ? { tls: clientCredentialsOf(flags) } : {}),
  };
}

/** A node closes the connection of an expired certificate without saying why, so the cause is found here. */
function clientCredentialsOf(flags: SecurityFlags): Credentials {
  const credentials = credentialsOf(flags);
  if (!flags['tls-cert']) return credentials;
  const problem = usingTlsFiles(flags, () =>
    new Certificates(credentials).problem({ purposes: [], needsAuthority: false }),
  );
  if (problem !== null) throw unusableTlsFiles(flags, problem);
  return credentials;
}
