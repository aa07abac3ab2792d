/** Watches an election, which is a lock whose label is the leader's value. */
import { equalBytes } from '../../codec/bytes.ts';
import type { Encoding } from '../../codec/encoding.ts';
import type { Result } from '../../wire/envelopedb_pb.ts';
import type { Caller } from './caller.ts';
import { awaitChange, HOLDER_BYTES, type LockPlace, read } from './lock.ts';
import type { CallOptions } from './options.ts';

export function leaderOf<V>({ ok, value }: Result, values: Encoding<V>): V | undefined {
  return ok ? values.decode(value.subarray(HOLDER_BYTES)) : undefined;
}

/** Yields the current leader's value, and then each new leader's. Only the first read has a timeout. */
export async function* observe<V>(
  caller: Caller,
  place: LockPlace,
  values: Encoding<V>,
  options: CallOptions,
): AsyncGenerator<V | undefined, void> {
  const endless = { signal: options.signal, timeoutMs: Number.POSITIVE_INFINITY };
  let seen = await read(caller, place, options);
  for (;;) {
    yield leaderOf(seen, values);
    // A renewal changes the revision, but not the value.
    const { value } = seen;
    while (equalBytes(seen.value, value)) seen = await awaitChange(caller, place, seen, endless);
  }
}
