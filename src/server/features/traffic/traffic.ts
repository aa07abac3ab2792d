/**
 * Estimates which keys and slots this node's clients use, from a sample of the requests that it answers. A request counts only at
 * the node that the client asked, so the figures of all nodes add up.
 *
 * The gaps between samples are random, since a fixed gap could always hit the same command of a periodic client.
 */
import { SLOTS, slotOf } from '../../../codec/slots.ts';
import type { Clock } from '../../../io/clock.ts';
import { isPoint, isWrite, keysOf, operationOf } from '../../../kv/operations/operation.ts';
import { type OfKey, type Request, SYSTEM_BUCKET } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { HotKeys, type Use } from './hot_keys.ts';

/** On average one request in this many is sampled. A sample costs about as much as a whole GET, since its code is rarely optimized. */
const GAP_MEAN = 200;
const SLOT_RANGES = 128;
/** These bound the work for one sampled request. */
const KEYS_MAX = 1024;
const KEY_BYTES_MAX = 1024 * 1024;

export interface KeyRates extends OfKey {
  readonly readsPerSecond: number;
  readonly writesPerSecond: number;
}

export class Traffic {
  /** Estimated operations on keys since the node started, for equal ranges of slots. */
  readonly slotTotals: number[] = Array(SLOT_RANGES).fill(0);
  readonly #clock: Clock;
  readonly #hotKeys: HotKeys;
  #untilSample = GAP_MEAN;
  /** The state of a xorshift generator. Sampling needs no seed, and draws from the node's would change every simulated run. */
  #bits = 0x2545f491;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#hotKeys = new HotKeys(clock.monotonicMs());
  }

  /** Called for every request of a client, so it must stay this short. */
  onAnswered(request: Request, result: Result): void {
    if (--this.#untilSample === 0) this.#sample(request, result);
  }

  /** The keys of about the last minute, hottest first. */
  *hottest(): Generator<KeyRates> {
    const nowMs = this.#clock.monotonicMs();
    const scale = (1000 * GAP_MEAN) / this.#hotKeys.spanMs(nowMs);
    for (const { bucket, key, reads, writes } of this.#hotKeys.hottest(nowMs))
      yield { bucket, key, readsPerSecond: reads * scale, writesPerSecond: writes * scale };
  }

  /** The estimated operations on the key in about the last minute. */
  operationsOn(key: OfKey): number {
    return GAP_MEAN * this.#hotKeys.countOf(key, this.#clock.monotonicMs());
  }

  #sample(request: Request, result: Result): void {
    this.#untilSample = 1 + this.#below(2 * GAP_MEAN - 1);
    const uses: KeyUse[] = [];
    collectUses(request, result, uses);
    const nowMs = this.#clock.monotonicMs();
    // A key that stands for others counts for them only in its slots. Otherwise one long MSET would make it look hot.
    const stride = Math.max(1, Math.ceil(uses.length / KEYS_MAX));
    let bytes = 0;
    for (let at = this.#below(stride); at < uses.length && bytes < KEY_BYTES_MAX; at += stride) {
      const { key, use } = uses[at];
      if (key.bucket === SYSTEM_BUCKET) continue;
      bytes += key.key.length;
      this.slotTotals[Math.floor((slotOf(key.key) * SLOT_RANGES) / SLOTS)] += GAP_MEAN * stride;
      this.#hotKeys.add(key, use, nowMs);
    }
  }

  #below(bound: number): number {
    this.#bits ^= this.#bits << 13;
    this.#bits ^= this.#bits >>> 17;
    this.#bits ^= this.#bits << 5;
    return (this.#bits >>> 2) % bound;
  }
}

interface KeyUse {
  readonly key: OfKey;
  readonly use: Use;
}

function collectUses(request: Request, result: Result, uses: KeyUse[]): void {
  if (isPoint(request) || request.type === 'script') {
    const { onlyReadsFirstKey, onlyWritesFirstKey } = operationOf(request);
    const writes = request.type === 'script' ? request.mode === 'write' : isWrite(request);
    keysOf(request).forEach((key, at) => {
      const isOnlyRead = !writes || (at === 0 ? onlyReadsFirstKey : onlyWritesFirstKey);
      uses.push({ key, use: isOnlyRead ? 'reads' : 'writes' });
    });
  } else if (request.type === 'transaction' || request.type === 'program') {
    for (const key of request.guards) uses.push({ key, use: 'reads' });
    const hasFailed = result.type === 'transaction' && result.branch === 'failure';
    const [success, failure] =
      request.type === 'program' ? [request.steps, []] : [request.success, request.failure];
    for (const step of hasFailed ? failure : success) collectUses(step, result, uses);
  } else if (request.type === 'session-write' || request.type === 'lane-write')
    collectUses(request.write, result, uses);
  else if ('key' in request) uses.push({ key: request, use: 'reads' });
}
