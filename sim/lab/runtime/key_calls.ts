/** The synchronous calls of `node:crypto` that make keys, sign or pad. Node checks their arguments, and `keys.ts` gives the result. */
import crypto, { type KeyObject } from 'node:crypto';
import { unwatched } from '../guard.ts';
import type { EventLoop } from './event_loop.ts';
import {
  derOfEcdsa,
  drawPrivateKey,
  encryptOaep,
  hasKnownCurve,
  type KeyShape,
  type RandomBytes,
  signEcdsa,
  signPss,
} from './keys.ts';
import { trusted } from './overlay.ts';

/** A key in any form, or options with a key. */
type GivenKey = Partial<crypto.SigningOptions & Omit<crypto.RsaPrivateKey, 'key'>> & {
  readonly key?: unknown;
};
type PairOptions = KeyShape & { readonly publicKeyEncoding?: object; readonly privateKeyEncoding?: object };

const { RSA_PKCS1_OAEP_PADDING, RSA_PKCS1_PSS_PADDING } = crypto.constants;

export function keyCallsOf(loop: EventLoop, random: RandomBytes) {
  return {
    generateKeySync(type: string, options: object): KeyObject {
      const { symmetricKeySize = 0 } = trusted(crypto, 'generateKeySync')(type, options) as KeyObject;
      return crypto.createSecretKey(random(symmetricKeySize));
    },
    generateKeyPairSync(type: string, options: PairOptions = {}): object {
      const key =
        unwatched(() => drawPrivateKey(type, options, random)) ??
        loop.refuse(`crypto.generateKeyPair for ${options.namedCurve ?? type}`);
      const encoded = (one: KeyObject, encoding?: object): unknown =>
        encoding === undefined ? one : trusted(one, 'export')(encoding);
      return {
        publicKey: encoded(crypto.createPublicKey(key), options.publicKeyEncoding),
        privateKey: encoded(key, options.privateKeyEncoding),
      };
    },
    sign(hash: string | null, data: string | NodeJS.ArrayBufferView, given: GivenKey): unknown {
      const signature = trusted(crypto, 'sign')(hash, data, given);
      return seededSignature(hash ?? 'sha256', given, (digest) => digest.update(data)) ?? signature;
    },
    createSign(hash: string, options?: object): crypto.Sign {
      const signer = crypto.createSign(hash, options);
      const { update, sign } = signer;
      const fed = crypto.createHash(hash);
      return Object.assign(signer, {
        update(...args: [string, crypto.Encoding]) {
          update.apply(signer, args);
          fed.update(...args);
          return signer;
        },
        sign(given: GivenKey, encoding?: BufferEncoding) {
          const signature: Buffer = Reflect.apply(sign, signer, [given]);
          const result = seededSignature(hash, given, () => fed) ?? signature;
          return encoding && (encoding as string) !== 'buffer' ? result.toString(encoding) : result;
        },
      });
    },
    publicEncrypt(given: GivenKey, data: Uint8Array | string): Buffer {
      trusted(crypto, 'publicEncrypt')(given, data);
      const { padding = RSA_PKCS1_OAEP_PADDING, oaepHash = 'sha1', oaepLabel = [] } = given;
      if (padding !== RSA_PKCS1_OAEP_PADDING) loop.refuse('crypto.publicEncrypt without OAEP');
      const label = Buffer.from(oaepLabel as Uint8Array);
      return encryptOaep(
        keyIn(given, crypto.createPublicKey),
        { hash: oaepHash, label },
        Buffer.from(data),
        random,
      );
    },
  };
}

/** Null where Node's own signature stays. */
function seededSignature(
  hash: string,
  given: GivenKey,
  feed: (digest: crypto.Hash) => crypto.Hash,
): Buffer | null {
  const key = keyIn(given, crypto.createPrivateKey);
  const digest = (): Buffer => feed(crypto.createHash(hash)).digest();
  if (key.asymmetricKeyType === 'rsa' && given.padding === RSA_PKCS1_PSS_PADDING)
    return signPss(key, hash, digest(), given.saltLength);
  if (!hasKnownCurve(key)) return null;
  const signature = signEcdsa(key, digest());
  return given.dsaEncoding === 'ieee-p1363' ? signature : derOfEcdsa(signature);
}

function keyIn(given: GivenKey, create: (given: string) => KeyObject): KeyObject {
  const key = given.key ?? given;
  if (key instanceof crypto.KeyObject) return key;
  return Reflect.get(Object(key), Symbol.toStringTag) === 'CryptoKey'
    ? crypto.KeyObject.from(key as crypto.webcrypto.CryptoKey)
    : create(given as string);
}
