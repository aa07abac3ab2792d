/** The conditions on which a node takes a connection, and how nodes prove to each other that they hold the cluster's secret. */
import type { Connection } from '../io/network.ts';
import type { Secrets } from '../io/secrets.ts';
import type { NodeId } from '../raft/message.ts';

/**
 * Steps by which a running cluster turns a proof on, one rolling restart each. `accept`: takes it from peers; `send`: also gives it;
 * `require`: also refuses peers without it.
 */
export const STAGES = ['accept', 'send', 'require'] as const;
export type Stage = (typeof STAGES)[number];

/** TLS itself, also that with which a node dials, is a matter of its `Network`. */
export interface SecurityOptions {
  /** What a client must come with; `nothing` unless said. */
  readonly clientsNeed?: 'nothing' | 'tls' | 'certificate';
  readonly peersNeed?: 'nothing' | 'certificate';
  readonly clusterSecret?: { readonly secret: string; readonly stage: Stage };
  /** A second port, at which clients need TLS. */
  readonly tlsPort?: number;
}

/** Bytes that a connection may send, and the time that it may take, before it has said who it is. */
export const STRANGER_BYTES_MAX = 16 * 1024;
export const STRANGER_MS = 10_000;

const NONCE_BYTES = 16;

/** Why a client is not served; null: it is. */
export function clientRefusal(
  { tls }: Pick<Connection, 'tls'>,
  { clientsNeed = 'nothing' }: SecurityOptions,
): string | null {
  if (clientsNeed === 'nothing') return null;
  if (tls === undefined) return 'TLS is required on this port';
  return clientsNeed === 'certificate' && tls.name === null ? 'a client certificate is required' : null;
}

/** Why a peer is not heard; null: it is. */
export function peerRefusal(
  { tls }: Connection,
  secret: 'proved' | 'not-proved',
  { peersNeed, clusterSecret }: SecurityOptions,
): string | null {
  if (peersNeed === 'certificate' && tls?.isNode !== true)
    return "the dialling node has shown no node's certificate: see --tls-peers and --tls-peer-name";
  if (clusterSecret?.stage === 'require' && secret !== 'proved')
    return 'the dialling node has not proved the cluster secret: see --cluster-secret-file';
  return null;
}

/**
 * One side of the exchange on one connection. Both send a nonce; then the dialler signs both, and the acceptor after it, so a stranger
 * who dials gets no signature to try guesses on. A signature names its side and the node dialled: it is of no use elsewhere.
 */
export class SecretExchange {
  readonly nonce: string;
  /** That of the other side; null: it has not come. */
  otherNonce: string | null = null;
  readonly #secrets: Secrets;
  readonly #secret: string;
  readonly #side: 'dialler' | 'acceptor';
  readonly #dialled: NodeId;

  constructor(secrets: Secrets, secret: string, side: 'dialler' | 'acceptor', dialled: NodeId) {
    this.nonce = secrets.random(NONCE_BYTES);
    this.#secrets = secrets;
    this.#secret = secret;
    this.#side = side;
    this.#dialled = dialled;
  }

  get proof(): string {
    return this.#sign(this.#side, this.nonce, this.otherNonce);
  }

  accepts(proof: string): boolean {
    const expected = this.#sign(
      this.#side === 'dialler' ? 'acceptor' : 'dialler',
      this.otherNonce,
      this.nonce,
    );
    return this.otherNonce !== null && this.#secrets.isSame(proof, expected);
  }

  #sign(side: string, own: string | null, other: string | null): string {
    return this.#secrets.sign(this.#secret, JSON.stringify([side, this.#dialled, own, other]));
  }
}
