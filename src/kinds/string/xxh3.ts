/**
 * XXH3 with 64 bits, no seed and the default secret, after https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md. Redis
 * uses it as the digest of a string. The libraries for it start asynchronously or cannot pause, so the state machine cannot use them.
 */

import type { Work } from '../../kv/work.ts';

const SECRET = new DataView(
  Uint8Array.from(
    [
      'b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671f',
      'cb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c',
      '3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8',
      'a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364',
      'eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e',
      '2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e',
    ].flatMap((row) => row.match(/../g) ?? []),
    (digits) => Number.parseInt(digits, 16),
  ).buffer,
);
const [PRIME32_1, PRIME32_2, PRIME32_3] = [0x9e3779b1n, 0x85ebca77n, 0xc2b2ae3dn];
const PRIME64_1 = 0x9e3779b185ebca87n;
const PRIME64_2 = 0xc2b2ae3d27d4eb4fn;
const PRIME64_3 = 0x165667b19e3779f9n;
const PRIME64_4 = 0x85ebca77c2b2ae63n;
const PRIME64_5 = 0x27d4eb2f165667c5n;
const PRIME_MX1 = 0x165667919e3779f9n;
const PRIME_MX2 = 0x9fb21c651e98df25n;
const LANE_STARTS = [PRIME32_3, PRIME64_1, PRIME64_2, PRIME64_3, PRIME64_4, PRIME32_2, PRIME64_5, PRIME32_1];
const STRIPE_BYTES = 64;
const BLOCK_BYTES = 1024;
const PART_BYTES = 128 * BLOCK_BYTES;
/** The cost of a block, and of a whole short input, as `Work` yields it. */
const BLOCK_COST = 8;

const u64 = (value: bigint): bigint => BigInt.asUintN(64, value);
const read64 = (view: DataView, at: number): bigint => view.getBigUint64(at, true);
const read32 = (view: DataView, at: number): bigint => BigInt(view.getUint32(at, true));

/** @param bytes They must stay valid across pauses. */
export function* xxh3(bytes: Uint8Array): Work<bigint> {
  yield BLOCK_COST;
  if (bytes.length <= 16) return hashShort(viewOf(bytes));
  if (bytes.length <= 240) return hashMedium(viewOf(bytes));
  return yield* xxh3InParts(bytes.length, function* (from, to) {
    yield 0;
    return bytes.subarray(from, to);
  });
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

function hashShort(input: DataView): bigint {
  const { byteLength: length } = input;
  const secret = (at: number): bigint => read64(SECRET, at) ^ read64(SECRET, at + 8);
  if (length === 0) return avalancheOfXxh64(secret(56));
  if (length <= 3) {
    const [first, middle, last] = [0, length >> 1, length - 1].map((at) => input.getUint8(at));
    const combined = BigInt((last | (length << 8) | (first << 16) | (middle << 24)) >>> 0);
    return avalancheOfXxh64(read32(SECRET, 0) ^ read32(SECRET, 4) ^ combined);
  }
  if (length <= 8) {
    let value = secret(8) ^ (read32(input, length - 4) | (read32(input, 0) << 32n));
    value = u64((value ^ rotateLeft(value, 49n) ^ rotateLeft(value, 24n)) * PRIME_MX2);
    value = u64((value ^ ((value >> 35n) + BigInt(length))) * PRIME_MX2);
    return value ^ (value >> 28n);
  }
  const [low, high] = [secret(24) ^ read64(input, 0), secret(40) ^ read64(input, length - 8)];
  const swapped = new DataView(new ArrayBuffer(8));
  swapped.setBigUint64(0, low);
  return avalanche(BigInt(length) + read64(swapped, 0) + high + foldedProduct(low, high));
}

function hashMedium(input: DataView): bigint {
  const { byteLength: length } = input;
  let sum = BigInt(length) * PRIME64_1;
  if (length <= 128) {
    for (let at = 0; 2 * at < length; at += 16)
      sum += mix(input, at, 2 * at) + mix(input, length - 16 - at, 2 * at + 16);
    return avalanche(sum);
  }
  for (let at = 0; at < 128; at += 16) sum += mix(input, at, at);
  sum = avalanche(sum);
  for (let at = 128; at + 16 <= length; at += 16) sum += mix(input, at, at - 125);
  return avalanche(sum + mix(input, length - 16, 119));
}

/** For an input of more than 240 bytes, which need not be in memory at once. */
export function* xxh3InParts(
  length: number,
  read: (from: number, to: number) => Work<Uint8Array>,
): Work<bigint> {
  const lanes = new DataView(new ArrayBuffer(STRIPE_BYTES));
  for (const [lane, start] of LANE_STARTS.entries()) lanes.setBigUint64(8 * lane, start, true);
  // The last stripe is the input's last 64 bytes, even if it overlaps the one before.
  const end = length - 1;
  for (let from = 0; from < end; from += PART_BYTES) {
    const part = viewOf(yield* read(from, Math.min(end, from + PART_BYTES)));
    for (let at = 0; at + STRIPE_BYTES <= part.byteLength;) {
      accumulate(lanes, part, at, (at % BLOCK_BYTES) / 8);
      at += STRIPE_BYTES;
      if (at % BLOCK_BYTES !== 0) continue;
      scramble(lanes);
      yield BLOCK_COST;
    }
  }
  accumulate(lanes, viewOf(yield* read(length - STRIPE_BYTES, length)), 0, 121);
  let sum = BigInt(length) * PRIME64_1;
  for (let at = 0; at < STRIPE_BYTES; at += 16) sum += mix(lanes, at, 11 + at);
  return avalanche(sum);
}

/** A hot loop. It works on halves, because each operation on a `bigint` allocates. */
function accumulate(lanes: DataView, input: DataView, start: number, secretStart: number): void {
  for (let at = 0; at < STRIPE_BYTES; at += 8) {
    const low = input.getUint32(start + at, true);
    const high = input.getUint32(start + at + 4, true);
    const one = (low ^ SECRET.getUint32(secretStart + at, true)) >>> 0;
    const other = (high ^ SECRET.getUint32(secretStart + at + 4, true)) >>> 0;
    const productLow = Math.imul(one, other) >>> 0;
    add(lanes, at ^ 8, low, high);
    // The rounded product is within 2^11 of the true one, so its high half is exact.
    add(lanes, at, productLow, Math.round((one * other - productLow) / 2 ** 32));
  }
}

function add(lanes: DataView, at: number, low: number, high: number): void {
  const sum = lanes.getUint32(at, true) + low;
  lanes.setUint32(at, sum, true);
  lanes.setUint32(at + 4, lanes.getUint32(at + 4, true) + high + (sum >= 2 ** 32 ? 1 : 0), true);
}

function scramble(lanes: DataView): void {
  for (let at = 0; at < STRIPE_BYTES; at += 8) {
    const lane = read64(lanes, at);
    lanes.setBigUint64(at, (lane ^ (lane >> 47n) ^ read64(SECRET, 128 + at)) * PRIME32_1, true);
  }
}

function mix(input: DataView, at: number, secretAt: number): bigint {
  return foldedProduct(
    read64(input, at) ^ read64(SECRET, secretAt),
    read64(input, at + 8) ^ read64(SECRET, secretAt + 8),
  );
}

function foldedProduct(one: bigint, other: bigint): bigint {
  const product = one * other;
  return u64(product) ^ (product >> 64n);
}

function avalanche(sum: bigint): bigint {
  const value = u64((u64(sum) ^ (u64(sum) >> 37n)) * PRIME_MX1);
  return value ^ (value >> 32n);
}

function avalancheOfXxh64(start: bigint): bigint {
  let value = u64((start ^ (start >> 33n)) * PRIME64_2);
  value = u64((value ^ (value >> 29n)) * PRIME64_3);
  return value ^ (value >> 32n);
}

function rotateLeft(value: bigint, bits: bigint): bigint {
  return u64(value << bits) | (value >> (64n - bits));
}
