/** TRAFFIC and OBJECT FREQ. A user sees only the keys that it may read. */

import { fromUtf8 } from '../../../codec/bytes.ts';
import type { OfKey } from '../../../kv/requests/request.ts';
import { integerIn } from '../../../protocol/arguments.ts';
import { replyOrDefect } from '../../../protocol/defects.ts';
import { errorReply, failureReply, type Plain, type Reply, replyOf } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Handler, Services, TaskHandler } from '../feature.ts';
import { mayNameKeys, type Users } from '../users/users.ts';
import type { BigKeys } from './big_keys.ts';
import type { Traffic } from './traffic.ts';

export interface TrafficParts extends Pick<Services, 'clock' | 'shards'> {
  readonly users: Users;
  readonly traffic: Traffic;
  readonly bigKeys: BigKeys;
}

const DEFAULT_COUNT = 10;
const COUNT_MAX = 1000;
const BAD_COUNT = errorReply(`count is a whole number from 1 to ${COUNT_MAX}`);
const USERS_UNKNOWN = failureReply(
  'unavailable',
  'this node cannot confirm your rights, since it reaches no leader',
);

export const TRAFFIC_HANDLERS = {
  'traffic|keys': ([word], client, parts) => {
    if (!mayNameKeys(parts)) return USERS_UNKNOWN;
    const count = countOf(word);
    if (count === null) return BAD_COUNT;
    return readableRows(parts.traffic.hottest(), count, client, ({ readsPerSecond, writesPerSecond }) => [
      Math.round(readsPerSecond),
      Math.round(writesPerSecond),
    ]);
  },
  'traffic|slots': (_none, _client, { traffic }) => replyOf(traffic.slotTotals),
  'traffic|walk': (_none, _client, { bigKeys: { isWalking, completedAtMs }, clock }) =>
    replyOf({
      running: Number(isWalking),
      'age-ms': completedAtMs === null ? null : Math.round(clock.monotonicMs() - completedAtMs),
    }),
  'object|freq': ([key, bucket], _client, parts) =>
    mayNameKeys(parts)
      ? replyOf(parts.traffic.operationsOn({ bucket: fromUtf8(bucket), key }))
      : USERS_UNKNOWN,
} satisfies Record<string, Handler<TrafficParts>>;

export const trafficBigKeys: TaskHandler<TrafficParts> = ([word], client, { bigKeys }, done) => {
  const count = countOf(word);
  if (count === null) done(BAD_COUNT);
  else
    bigKeys.refresh(() =>
      done(
        replyOrDefect(() => readableRows(bigKeys.biggest, count, client, ({ type, bytes }) => [type, bytes])),
      ),
    );
};

function countOf(word: Uint8Array | undefined): number | null {
  return word === undefined ? DEFAULT_COUNT : integerIn(word, 1, COUNT_MAX);
}

function readableRows<Key extends OfKey>(
  keys: Iterable<Key>,
  count: number,
  { rights }: ClientState,
  figuresOf: (key: Key) => Plain[],
): Reply {
  const rows: Plain[] = [];
  for (const one of keys) {
    if (rights?.mayRead(one) === true) rows.push([one.bucket, one.key, ...figuresOf(one)]);
    if (rows.length === count) break;
  }
  return replyOf(rows);
}
