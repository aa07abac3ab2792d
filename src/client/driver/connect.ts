/** Makes a client from a URL. This is the only part of the driver that chooses the real network, clock and randomness. */
import { readFileSync } from 'node:fs';
import { createSecureContext, type SecureContextOptions } from 'node:tls';
import { onAbort } from '../../base/abort.ts';
import { toError } from '../../base/errors.ts';
import { NodeClock } from '../../io/node/clock.ts';
import { NodeNetwork } from '../../io/node/network.ts';
import { NodeRandom } from '../../io/node/random.ts';
import { Caller } from './caller.ts';
import { Cluster } from './cluster.ts';
import { DriverError } from './driver_error.ts';
import { Engine } from './engine/engine.ts';
import { KnownCluster } from './engine/known_cluster.ts';
import { UINT32_MAX } from './engine/requests.ts';
import type { DriverSeams } from './engine/seams.ts';
import { type Bytes, bytesOf } from './key_space.ts';
import {
  CALL_FIELDS,
  type CallOptions,
  checkOptions,
  fieldsOf,
  invalid,
  NO_OPTIONS,
  wholeNumber,
} from './options.ts';
import { parseUrl, type TlsFiles } from './url.ts';

/** `timeoutMs` becomes the default of all calls, which is otherwise 30 s. `signal` aborts only the connecting. */
export interface ClusterOptions extends CallOptions {
  /** These two replace the URL's. */
  readonly user?: string | undefined;
  readonly password?: Bytes | undefined;
  /** PEM text or bytes, in place of the files that an `envelopedbs://` URL names. */
  readonly tls?: Readonly<Partial<Record<'ca' | 'cert' | 'key', Bytes | undefined>>> | undefined;
  /** Appears in `CLIENT LIST`: visible ASCII only. */
  readonly name?: string | undefined;
  /** The cluster forgets the client's session after this long without a write: at least 1 s, and 10 minutes by default. */
  readonly sessionIdleMs?: number | undefined;
  /** Replaces the network, the clock and the randomness, for a simulation. TLS is then up to that network. */
  readonly seams?: DriverSeams | undefined;
}

const TIMEOUT_MS = 30_000;
const SESSION_IDLE_MS_MIN = 1000;
const FIELDS = fieldsOf(CALL_FIELDS, 'user', 'password', 'tls', 'name', 'sessionIdleMs', 'seams');

/**
 * Connects to a cluster through any of the URL's nodes.
 * @param url `envelopedb://user:password@host1:9001,host2/bucket`, or `envelopedbs://...?ca=FILE&cert=FILE&key=FILE`.
 * @throws DriverError `INVALID`, `CONNECTION`, `UNAUTHENTICATED`, `PROTOCOL` or `TIMEOUT`
 */
export async function connect(url: string, options: ClusterOptions = NO_OPTIONS): Promise<Cluster> {
  checkOptions('connect', options, FIELDS);
  const parsed = parseUrl(url);
  const { user = parsed.user, password = parsed.password, name = '', sessionIdleMs, signal } = options;
  if (parsed.tls === null && options.tls !== undefined)
    throw invalid('the option tls needs an envelopedbs:// URL');
  if (typeof user !== 'string' || typeof name !== 'string') throw invalid('user and name are strings');
  signal?.throwIfAborted();
  const settings = {
    addresses: parsed.addresses,
    login: { user, password: password === null ? undefined : bytesOf(password), clientName: name },
    sessionIdleMs:
      sessionIdleMs === undefined
        ? 0
        : Math.min(wholeNumber('sessionIdleMs', sessionIdleMs, SESSION_IDLE_MS_MIN), UINT32_MAX),
  };
  const seams = options.seams ?? {
    network: networkOf(parsed.tls, options),
    clock: new NodeClock(),
    random: new NodeRandom(),
  };
  const caller = new Caller(
    new Engine({ ...settings, cluster: new KnownCluster(parsed.addresses) }, seams),
    seams,
    options.timeoutMs ?? TIMEOUT_MS,
  );
  try {
    await firstConnection(caller, options);
  } catch (error) {
    await caller.close();
    throw error;
  }
  return new Cluster(caller, parsed.bucket);
}

function firstConnection({ engine, seams, timeoutMs }: Caller, { signal }: CallOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    const end = (error: unknown): void => {
      timer?.cancel();
      stopListening?.();
      if (error === null) resolve();
      else reject(error);
    };
    const onTimeout = (): void => end(new DriverError('TIMEOUT', `no node answered within ${timeoutMs} ms`));
    const timer = Number.isFinite(timeoutMs) ? seams.clock.after(timeoutMs, onTimeout) : null;
    const stopListening = signal && onAbort(signal, () => end(signal.reason ?? undefined));
    engine.connect(end);
  });
}

function networkOf(files: TlsFiles | null, { tls }: ClusterOptions): NodeNetwork {
  if (files === null) return new NodeNetwork();
  try {
    const [ca, cert, key] = (['ca', 'cert', 'key'] as const).map((part) => {
      const path = files[part];
      return tls?.[part] ?? (path === undefined ? undefined : readFileSync(path));
    });
    if ((cert === undefined) !== (key === undefined)) throw new Error('cert and key go together');
    const secureContext = createSecureContext({ ca, cert, key } as SecureContextOptions);
    return new NodeNetwork({ dialTls: () => ({ secureContext }) });
  } catch (error) {
    throw invalid(`cannot set up TLS: ${toError(error).message}`);
  }
}
