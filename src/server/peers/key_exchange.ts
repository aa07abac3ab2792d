/**
 * The exchange by which two nodes show each other that they own their keys. The dialler's hello or inquiry carries its
 * **offer**. The acceptor answers with its own offer and a proof, and the dialler with a proof. A proof signs both offers with
 * the secret on which the two keys agree (Diffie-Hellman). It also signs its side and the dialled node, so that it cannot be
 * replayed elsewhere.
 */
import type { Secrets } from '../../io/secrets.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { NodeId } from '../../raft/message.ts';
import type { Dialled } from '../options/security.ts';

export interface Offer {
  /** The sender's public key. */
  readonly key: string;
  readonly nonce: string;
  /** For a receiver that has not recorded that key: see `peer_trust.ts`. */
  readonly vouchers: readonly string[];
}

/** What the other end of a connection has proved. */
export interface Proved {
  /** The cluster secret, or a node's certificate. */
  readonly isNode: boolean;
  /** The offer whose key it owns, or null. */
  readonly offer: Offer | null;
}

export type MemberKeys = readonly (readonly [id: NodeId, key: string])[];

export const MEMBER_KEYS: field.Codec<MemberKeys> = field.list({
  encode: (row) => row,
  decode(raw) {
    const [id, key] = field.decodeList(raw);
    return [field.decodeNumber(id), field.decodeText(key)] as const;
  },
});

type Side = 'dialler' | 'acceptor';

const NONCE_BYTES = 16;

export class KeyExchange {
  readonly offer: Offer;
  readonly #secrets: Secrets;
  readonly #privateKey: string;
  readonly #side: Side;
  readonly #dialled: Dialled;
  #other: { readonly offer: Offer; readonly secret: string } | null = null;

  constructor(
    secrets: Secrets,
    { privateKey, key, vouchers }: Omit<Offer, 'nonce'> & { readonly privateKey: string },
    side: Side,
    dialled: Dialled,
  ) {
    this.offer = { key, nonce: secrets.random(NONCE_BYTES), vouchers };
    this.#secrets = secrets;
    this.#privateKey = privateKey;
    this.#side = side;
    this.#dialled = dialled;
  }

  /** Takes the other side's offer. Returns this side's proof, or null if the offer has no valid key. */
  answer(offer: Offer): string | null {
    const secret = this.#secrets.agree(this.#privateKey, offer.key);
    this.#other = secret === null ? null : { offer, secret };
    return this.#sign(this.#side);
  }

  /** Whether the other side owns the key of the offer that `answer` took. */
  accepts(proof: string): boolean {
    const expected = this.#sign(this.#side === 'dialler' ? 'acceptor' : 'dialler');
    return expected !== null && this.#secrets.isSame(proof, expected);
  }

  #sign(side: Side): string | null {
    if (this.#other === null) return null;
    const { offer, secret } = this.#other;
    const offers = side === this.#side ? [this.offer, offer] : [offer, this.offer];
    return this.#secrets.sign(
      secret,
      JSON.stringify([side, this.#dialled, ...offers.flatMap(({ key, nonce }) => [key, nonce])]),
    );
  }
}
