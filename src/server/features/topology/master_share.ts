/**
 * The commands on all keys, for one connection at the cluster port of a split cluster. Cluster clients send them to every
 * master and merge the replies, so each node answers for its share: the shards that it leads.
 *
 * Leaders change far more often than Redis moves a slot, and a shard that went to a master that was already scanned would be
 * missed. So a cursor names who led which slots when its scan began. If that has changed, or the cursor is used at another
 * node, the scan begins again over all slots. It then returns some keys twice, which SCAN allows.
 */

import { utf8 } from '../../../codec/bytes.ts';
import { crc32 } from '../../../codec/crc32.ts';
import { WRONG_SHARD } from '../../../kv/operations/footprint.ts';
import type { RequestBatch } from '../../../kv/operations/request_batch.ts';
import { bytesOf, countOf, itemsOf } from '../../../kv/requests/division.ts';
import type { LongRead, Read, Request, RequestOf } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { hasReason } from '../../../kv/requests/result.ts';
import type { ClientCommand } from '../../../protocol/command.ts';
import type { Share } from '../../clients/client_state.ts';
import { NO_LEADER, type Requester } from '../../cluster/routing/router_job.ts';
import type { Shard } from '../../cluster/shards/shard.ts';
import { isError, type Task, withShardName } from '../../cluster/shards/shard_calls.ts';
import type { Shards } from '../../cluster/shards.ts';
import { reportsRevision } from '../../connection/command_class.ts';
import { DEFAULT_TIMEOUTS } from '../../options/node_options.ts';
import { ALL_SLOTS, type Cursor, type CursorTable } from '../cursors/cursor_table.ts';

type Drop = RequestOf<'drop-bucket' | 'drop-all'>;
type Scan = LongRead & Read;

const RETRY_MS = 5;
const NO_KEY: Result = { type: 'value', value: null };
const NO_KEYS: Result = { type: 'list', items: [] };

/** For each command that clients send to every master: its request, and the answer of a node that leads no shard. */
const SHARED = new Map<string, { readonly type: Request['type']; readonly empty: Result }>([
  ['dbsize', { type: 'count', empty: { type: 'count', count: 0 } }],
  ['keys', { type: 'keys', empty: NO_KEYS }],
  ['scan', { type: 'range', empty: { type: 'list', items: [NO_KEY, NO_KEYS] } }],
  ['randomkey', { type: 'random-key', empty: NO_KEY }],
  ['flushdb', { type: 'drop-bucket', empty: { type: 'ok' } }],
  ['flushall', { type: 'drop-all', empty: { type: 'ok' } }],
]);

interface Selected {
  readonly type: Request['type'];
  readonly empty: Result;
  readonly user: string;
  /** Null unless the command continues a scan of a share. */
  readonly cursor: Cursor | null;
}

export class MasterShare implements Share {
  readonly #shards: Shards;
  readonly #cursors: CursorTable;
  /** The connection's latest command, if it is for this node's share. Such a command is the only request of its batch. */
  #selected: Selected | null = null;

  constructor(shards: Shards, cursors: CursorTable) {
    this.#shards = shards;
    this.#cursors = cursors;
  }

  /** Called for each command that becomes a request outside a transaction. @param name Its name in the command table. */
  select(command: ClientCommand, name: string, user: string): void {
    const shared = SHARED.get(name);
    const cursor = command.verb === 'scan-on' ? (this.#cursors.get(command.cursor) ?? null) : null;
    const isWholeScan =
      cursor?.share === ALL_SLOTS ||
      (command.verb === 'ask' && command.request.type === 'range' && command.request.from.length > 0);
    this.#selected = shared === undefined || isWholeScan ? null : { ...shared, user, cursor };
  }

  /** The work that answers the batch, or null if the batch is not for this node's share. */
  taskFor([request]: RequestBatch, requester: Requester): Task<Result> | null {
    const selected = this.#selected;
    this.#selected = null;
    if (selected?.type !== request.type || !this.#shards.map.isSplit) return null;
    if ('readLevel' in request && reportsRevision(request.readLevel)) return null;
    return this.#execute(request, selected, requester);
  }

  *#execute(request: Request, selected: Selected, requester: Requester): Task<Result> {
    const { options, calls, peers } = this.#shards;
    const deadlineMs = options.clock.monotonicMs() + (options.timeouts ?? DEFAULT_TIMEOUTS).noLeaderMs;
    for (let isFirst = true; ; isFirst = false) {
      // A shard without a leader is in no node's share, and the merged answer would lack its keys.
      const orphan = this.#shards.map.all.find(
        ({ leader, isLeader }) => !isLeader && (leader === null || !peers.isUp(leader)),
      );
      const result =
        orphan === undefined
          ? yield* this.#attempt(request, selected, requester)
          : withShardName(orphan, NO_LEADER);
      const passes = orphan !== undefined || hasReason(result, 'wrong-shard') || hasReason(result, 'locked');
      // The first attempt may be a long read, which says nothing about how long the leaders have been changing.
      if (!passes || calls.isStopped || (!isFirst && options.clock.monotonicMs() >= deadlineMs))
        return result;
      yield { pauseMs: RETRY_MS };
    }
  }

  /** Answers `WRONG_SHARD` if a leader has changed meanwhile. */
  *#attempt(request: Request, { empty, user, cursor }: Selected, requester: Requester): Task<Result> {
    const { map, reads } = this.#shards;
    const share = this.#signature();
    if (cursor !== null && cursor.share !== share) return yield* reads.execute(request as Scan, requester);
    const led = map.all.filter(({ isLeader }) => isLeader);
    if (led.length === 0) return empty;
    const read = { ...request, ...(cursor && { from: cursor.key }) } as Scan;
    const result = yield* request.type === 'drop-bucket' || request.type === 'drop-all'
      ? this.#drop(request, led, requester)
      : reads.execute(read, requester, led);
    if (isError(result)) return result;
    if (this.#signature() !== share) return WRONG_SHARD;
    const [next, keys] = request.type === 'range' ? itemsOf(result) : [NO_KEY];
    const key = bytesOf(next);
    if (key === null) return result;
    return {
      type: 'list',
      items: [{ type: 'count', count: Number(this.#cursors.remember(key, user, share)) }, keys],
    };
  }

  /** Each shard drops its keys by itself, as each master of Redis does. */
  *#drop(drop: Drop, shards: readonly Shard[], requester: Requester): Task<Result> {
    const ends = shards.map(({ end }) => end);
    const dropped = yield shards.map((target) => ({ target, batch: [drop], requester }));
    const failure = dropped.flat().find(isError);
    if (failure !== undefined) return failure;
    // A shard that split before its drop has left keys to its other half.
    const marks = yield shards.map((target) => ({ target, batch: [{ type: 'shard-mark' }] }));
    for (const [at, [mark]] of marks.entries()) {
      if (isError(mark)) return mark;
      const end = countOf(itemsOf(mark)[0]);
      this.#shards.map.learnEnd(end);
      if (end !== ends[at]) return WRONG_SHARD;
    }
    return dropped[0][0];
  }

  /** A checksum of this node's id and of who leads which slots. A split that keeps the leader does not change it. */
  #signature(): number {
    const { map, options } = this.#shards;
    const borders = map.all.filter(({ leader }, at) => leader !== map.all[at - 1]?.leader);
    const text = `${options.id} ${borders.map(({ first, leader }) => `${first}=${leader}`)}`;
    return ALL_SLOTS + 1 + crc32(utf8(text));
  }
}
