/** The fault rates and latencies of a simulated network. All faults are off by default. */
import type { LatencyRange } from '../disk/faults.ts';

export interface NetworkFaults {
  /** The latency in microseconds, drawn uniformly for each packet. Packets stay in order. */
  readonly latencyUs: LatencyRange;
  /** The bandwidth from one host to another, shared by their connections in sending order. 0 means unlimited. */
  readonly bytesPerMs: number;
  /** The share of packets whose latency is `longTailUs` instead. */
  readonly longTailPermille: number;
  readonly longTailUs: LatencyRange;
  /** The share of writes that are split at random places. */
  readonly fragmentPermille: number;
  /** The chance that several waiting packets are delivered as one. */
  readonly mergePermille: number;
  /** The share of packets with one flipped bit, on the routes that `mayFlip` allows. */
  readonly bitFlipPerMillion: number;
  /** Selects the routes on which bits may flip. Client traffic has no checksums, so it must be excluded. */
  readonly mayFlip: (fromHost: string, toHost: string) => boolean;
  /** The share of connection attempts that are refused although the port has a listener. */
  readonly refusePermille: number;
  /** How long an attempt to connect goes unanswered before it fails. */
  readonly connectTimeoutUs: LatencyRange;
  /** The chance that a sender times out after `stallUs`, if its connection is blocked with bytes in flight. */
  readonly stallResetPermille: number;
  readonly stallUs: LatencyRange;
  /** The share of destroyed connections that are reset. The others close normally. */
  readonly destroyResetPermille: number;
  /** The share of a crashed process's connections that are reset. See `crashEndPermille`. */
  readonly crashResetPermille: number;
  /**
   * The share of a crashed process's connections that the kernel closes normally. Those neither reset nor closed stay silent
   * until the peer writes.
   */
  readonly crashEndPermille: number;
  /** A connection accepts no more from its writer once this many bytes are in flight or unread. */
  readonly windowBytes: number;
  /** `write` returns false once more than this many bytes are waiting for room in the send window. */
  readonly highWaterBytes: number;
  /** Checks that bytes do not change between `write` and delivery. A process that changes them panics. */
  readonly checkMutation: boolean;
}

export const NO_NETWORK_FAULTS: NetworkFaults = {
  latencyUs: { min: 50, max: 500 },
  bytesPerMs: 0,
  longTailPermille: 0,
  longTailUs: { min: 10_000, max: 500_000 },
  fragmentPermille: 50,
  mergePermille: 100,
  bitFlipPerMillion: 0,
  mayFlip: () => true,
  refusePermille: 0,
  connectTimeoutUs: { min: 1_000_000, max: 5_000_000 },
  stallResetPermille: 500,
  stallUs: { min: 500_000, max: 10_000_000 },
  destroyResetPermille: 500,
  crashResetPermille: 400,
  crashEndPermille: 300,
  windowBytes: 256 * 1024,
  highWaterBytes: 64 * 1024,
  checkMutation: false,
};
