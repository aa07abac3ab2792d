/**
 * `crypto.subtle`. Node's own does the work while simulated time stands still, so its checks and errors are exact. Where it has
 * drawn from OpenSSL's generator, a seeded result replaces its own.
 */
import crypto, { KeyObject, type webcrypto } from 'node:crypto';
import { types } from 'node:util';
import type { EventLoop } from './event_loop.ts';
import { digestOf, drawPrivateKey, encryptOaep, type RandomBytes, signEcdsa, signPss } from './keys.ts';
import { type Callback, fieldsFrom, functionNames, refusals, trusted } from './overlay.ts';

type Key = webcrypto.CryptoKey;
type Bytes = ArrayBuffer | ArrayBufferView;

/** The fields of all algorithms, of a call or of a key. */
interface Algorithm {
  readonly name: string;
  readonly hash?: string | { readonly name: string };
  readonly label?: Bytes;
  readonly saltLength?: number;
  readonly namedCurve?: string;
  readonly modulusLength?: number;
  readonly publicExponent?: Uint8Array;
}

const { subtle } = crypto.webcrypto;
const KEY_TYPES = /^(rsa|ec|ed25519|ed448|x25519|x448)/;

export function subtleOf(loop: EventLoop, randomBytes: RandomBytes): object {
  const seeded = seededCalls(randomBytes);
  const names = functionNames(Object.getPrototypeOf(subtle));
  const own = fieldsFrom(names, (name) => async (...args: unknown[]) => {
    if (name === 'generateKey' || name === 'sign') {
      const algorithm = algorithmOf(args[0]).name;
      if (/^ML-/i.test(algorithm)) loop.refuse(`crypto.subtle.${name} with ${algorithm}`);
    }
    const copies = args.map(copyOf);
    return loop.awaitReal(async () => {
      const result = await trusted(subtle, name)(...copies);
      return (seeded[name] as Callback | undefined)?.(result, ...copies) ?? result;
    });
  });
  return {
    ...own,
    ...refusals(
      loop,
      'crypto.subtle.',
      names.filter((name) => name.startsWith('encapsulate')),
    ),
  };
}

/** The caller may change its buffers once the call has returned, also those in an algorithm, such as `iv`. */
function copyOf(arg: unknown): unknown {
  if (isBytes(arg)) return new Uint8Array(viewOf(arg));
  if (Object.getPrototypeOf(arg ?? 0) !== Object.prototype) return arg;
  return Object.fromEntries(Object.entries(arg as object).map(([name, value]) => [name, copyOf(value)]));
}

/** Each takes Node's result and the call's arguments, and returns nothing if that result is the same in each run. */
function seededCalls(random: RandomBytes): Record<string, unknown> {
  const encrypt = (
    _result: unknown,
    algorithm: unknown,
    key: Key,
    data: Bytes,
  ): ArrayBufferLike | undefined => {
    if (key.algorithm.name !== 'RSA-OAEP') return undefined;
    const label = viewOf(algorithmOf(algorithm).label ?? new ArrayBuffer(0));
    return bufferOf(encryptOaep(objectOf(key), { hash: hashOf(key.algorithm), label }, viewOf(data), random));
  };
  return {
    encrypt,
    async wrapKey(result: unknown, format: 'raw', key: Key, wrapping: Key, algorithm: unknown) {
      const exported: unknown = await subtle.exportKey(format, key);
      const data = isBytes(exported) ? exported : Buffer.from(JSON.stringify(exported));
      return encrypt(result, algorithm, wrapping, data) ?? result;
    },
    sign(_result: unknown, given: unknown, key: Key, data: Bytes): ArrayBufferLike | undefined {
      const algorithm = algorithmOf(given);
      if (key.algorithm.name === 'ECDSA')
        return bufferOf(signEcdsa(objectOf(key), digestOf(hashOf(algorithm), viewOf(data))));
      if (key.algorithm.name !== 'RSA-PSS') return undefined;
      const hash = hashOf(key.algorithm);
      return bufferOf(signPss(objectOf(key), hash, digestOf(hash, viewOf(data)), algorithm.saltLength));
    },
    async generateKey(made: Key | webcrypto.CryptoKeyPair) {
      const like = (key: Key, format: string, bytes: Buffer): Promise<Key> =>
        subtle.importKey(format as 'raw', new Uint8Array(bytes), key.algorithm, key.extractable, key.usages);
      if (!('privateKey' in made)) {
        const format = /^(HMAC|AES-(CBC|CTR|GCM|KW))$/.test(made.algorithm.name) ? 'raw' : 'raw-secret';
        return like(made, format, random(objectOf(made).symmetricKeySize ?? 0));
      }
      const { name, publicExponent = Uint8Array.of(0), ...shape }: Algorithm = made.privateKey.algorithm;
      const exponent = [...publicExponent].reduce((sum, byte) => 256 * sum + byte);
      const type = KEY_TYPES.exec(name.toLowerCase())?.[0] ?? name;
      const key = drawPrivateKey(type, { ...shape, publicExponent: exponent }, random);
      if (key === null) return made;
      const spki = crypto.createPublicKey(key).export({ format: 'der', type: 'spki' });
      return {
        publicKey: await like(made.publicKey, 'spki', spki),
        privateKey: await like(made.privateKey, 'pkcs8', key.export({ format: 'der', type: 'pkcs8' })),
      };
    },
  };
}

/** Newer versions of Node warn if the key is not extractable, which is not the application's doing. */
function objectOf(key: Key): KeyObject {
  const { emitWarning } = process;
  process.emitWarning = () => {};
  try {
    return KeyObject.from(key);
  } finally {
    process.emitWarning = emitWarning;
  }
}

function algorithmOf(given: unknown): Algorithm {
  return typeof given === 'string' ? { name: given } : Object(given);
}

function hashOf({ hash }: Algorithm): string {
  return algorithmOf(hash).name;
}

function isBytes(value: unknown): value is Bytes {
  return ArrayBuffer.isView(value) || types.isArrayBuffer(value);
}

export function viewOf(bytes: ArrayBufferLike | ArrayBufferView): Uint8Array {
  return ArrayBuffer.isView(bytes)
    ? new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    : new Uint8Array(bytes);
}

function bufferOf(bytes: Buffer): ArrayBufferLike {
  return new Uint8Array(bytes).buffer;
}
