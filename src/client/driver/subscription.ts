/** Subscriptions to channels, as async iterators. */

import { onAbort } from '../../base/abort.ts';
import { describeValue } from '../../base/arguments.ts';
import { type Encoding, encodingOf } from '../../codec/encoding.ts';
import type { Caller } from './caller.ts';
import { type SubscriptionItem, SubscriptionStream } from './engine/subscription_stream.ts';
import { type Bytes, bytesOf } from './key_space.ts';
import { type CallOptions, invalid } from './options.ts';
import { Scan } from './streams.ts';

export type Message<V = string> =
  | { readonly type: 'message'; readonly channel: string; readonly payload: V }
  /** The subscription was interrupted and runs again. Messages may have been lost. */
  | { readonly type: 'gap'; readonly channel?: undefined; readonly payload?: undefined };

const TEXT = encodingOf('utf8');

export function subscribe<V>(
  caller: Caller,
  channels: readonly Bytes[],
  payloads: Encoding<V>,
  {
    patterns = false,
    signal,
    timeoutMs = caller.timeoutMs,
  }: CallOptions & { readonly patterns?: boolean | undefined },
): Promise<Scan<Message<V>>> {
  const decode = (item: SubscriptionItem): Message<V> =>
    item === 'gap'
      ? { type: 'gap' }
      : { type: 'message', channel: TEXT.decode(item.channel), payload: payloads.decode(item.payload) };
  return new Promise((resolve, reject) => {
    if (!Array.isArray(channels)) throw invalid(`channels are an array, not ${describeValue(channels)}`);
    if (typeof patterns !== 'boolean')
      throw invalid(`patterns is true or false, not ${describeValue(patterns)}`);
    signal?.throwIfAborted();
    const request = { channels: channels.map(bytesOf), patterns };
    const stopListening =
      signal &&
      onAbort(signal, () => {
        stopListening?.();
        stream.close();
        reject(signal.reason);
      });
    const stream: SubscriptionStream = new SubscriptionStream(caller.engine, request, timeoutMs, (error) => {
      stopListening?.();
      if (error === null) resolve(new Scan(stream, decode, signal));
      else reject(error);
    });
  });
}
