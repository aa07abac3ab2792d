/** `node:crypto` and `Math.random`, with randomness from the seed. Hashes and ciphers are Node's own. */
import crypto from 'node:crypto';
import { promisify } from 'node:util';
import type { EventLoop } from './event_loop.ts';
import { keyCallsOf } from './key_calls.ts';
import { keyExchangesOf } from './key_exchanges.ts';
import {
  type Callback,
  callbackOf,
  classMadeBy,
  type Fields,
  fieldsFrom,
  functionNames,
  overlay,
  refusals,
  trusted,
  withCallback,
} from './overlay.ts';
import { subtleOf, viewOf } from './subtle.ts';

type Bytes = ArrayBufferLike | (ArrayBufferView & { readonly BYTES_PER_ELEMENT?: number });

/** These draw from OpenSSL's generator, which takes no seed. */
const UNSEEDED = /^(generatePrime|encapsulate)/;

/** A number from 0 to below 1, with 53 random bits. */
export function randomFraction({ environment: { random } }: EventLoop): number {
  return (random.below(2 ** 26) * 2 ** 27 + random.below(2 ** 27)) / 2 ** 53;
}

export function cryptoOf(loop: EventLoop) {
  const orWithCallback =
    (work: Callback): Callback =>
    (...args) =>
      (typeof args.at(-1) === 'function' ? withCallback(loop, work) : work)(...args);
  const { randomFillSync, randomBytes, randomInt, randomUUID, randomUUIDv7 } = generatorsOf(loop);
  const getRandomValues = (target: Bytes): Bytes => randomFillSync(target);
  const subtle = subtleOf(loop, randomBytes);
  const keyCalls = keyCallsOf(loop, randomBytes);
  const drawPair = withCallback(loop, keyCalls.generateKeyPairSync as Callback);
  const generateKeyPair: Callback = (...args) => {
    const done = callbackOf(args.pop());
    drawPair(...args, (error: unknown, pair?: Fields) => done(error, pair?.publicKey, pair?.privateKey));
  };
  const names = functionNames(crypto).filter((name) => /^[a-z]/.test(name));
  return overlay(crypto, {
    ...fieldsFrom(names, (name) =>
      orWithCallback(trusted(crypto, names.includes(`${name}Sync`) ? `${name}Sync` : name)),
    ),
    ...refusals(
      loop,
      'crypto.',
      names.filter((name) => UNSEEDED.test(name)),
    ),
    ...fieldsFrom(['randomBytes', 'pseudoRandomBytes', 'prng', 'rng'], () =>
      orWithCallback(randomBytes as Callback),
    ),
    ...keyCalls,
    ...keyExchangesOf(loop, randomBytes),
    Sign: classMadeBy(Reflect.get(crypto, 'Sign'), keyCalls.createSign as Callback),
    sign: orWithCallback(keyCalls.sign as Callback),
    generateKey: withCallback(loop, keyCalls.generateKeySync as Callback),
    generateKeyPair: Object.assign(generateKeyPair, { [promisify.custom]: promisify(drawPair) }),
    ...('randomUUIDv7' in crypto && { randomUUIDv7 }),
    randomFill: withCallback(loop, randomFillSync as Callback),
    randomInt: orWithCallback(randomInt as Callback),
    randomFillSync,
    randomUUID,
    getRandomValues,
    subtle,
    webcrypto: { getRandomValues, randomUUID, subtle, CryptoKey: Reflect.get(crypto.webcrypto, 'CryptoKey') },
  });
}

function generatorsOf(loop: EventLoop) {
  const randomFillSync = <Target extends Bytes>(
    target: Target,
    offset = 0,
    size = Number.POSITIVE_INFINITY,
  ): Target => {
    const unit = ('BYTES_PER_ELEMENT' in target && target.BYTES_PER_ELEMENT) || 1;
    const bytes = viewOf(target).subarray(offset * unit, (offset + size) * unit);
    for (let at = 0; at < bytes.length; at++) bytes[at] = loop.environment.random.below(256);
    return target;
  };
  const randomBytes = (size: number): Buffer => randomFillSync(Buffer.alloc(size));
  const uuid = (version: 4 | 7): string => {
    const bytes = randomBytes(16);
    if (version === 7) bytes.writeUIntBE(Math.floor(loop.read('wallMs')), 0, 6);
    bytes[6] = (bytes[6] & 0x0f) | (version << 4);
    bytes[8] = (bytes[8] & 0x3f) | 0x80;
    return bytes.toString('hex').replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  };
  const randomInt = (first: number, second?: number): number => {
    const [min, max] = second === undefined ? [0, first] : [first, second];
    // Node checks the arguments.
    trusted(crypto, 'randomInt')(min, max);
    return min + Math.floor(randomFraction(loop) * (max - min));
  };
  return { randomFillSync, randomBytes, randomInt, randomUUID: () => uuid(4), randomUUIDv7: () => uuid(7) };
}
