/** Finds the shard, the leader and the local replica of a key that a client waits for. */

import { toError } from '../../../base/errors.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Point } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { GroupId } from '../../../log/entry.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import { routeAside } from '../../cluster/pipeline.ts';
import type { Shard } from '../../cluster/shards/shard.ts';
import type { Shards } from '../../cluster/shards.ts';

export interface KeyLocatorOptions {
  readonly clock: Clock;
  readonly shards: Shards;
  readonly onFailure: (error: Error) => void;
}

/** The group that has a key, and its leader as far as this node knows. */
export interface KeyHome {
  readonly group: GroupId;
  readonly leader: NodeId | null;
}

export class KeyLocator {
  readonly #options: KeyLocatorOptions;

  constructor(options: KeyLocatorOptions) {
    this.#options = options;
  }

  homeOf(key: Uint8Array): KeyHome {
    const shard = this.shardOf(key);
    const { first } = this.#options.shards;
    return { group: (shard ?? first).group, leader: (shard ?? first.replica).leader };
  }

  shardOf(key: Uint8Array): Shard | null {
    const { map } = this.#options.shards;
    return map.isSplit ? map.ofKey(key) : null;
  }

  /** This node's replica of the key, if it has one that can be read. */
  replicaOf(key: Uint8Array): HostedGroup | null {
    const shard = this.shardOf(key);
    if (shard !== null) return shard.servesReads ? shard.hosted : null;
    const { first, standby } = this.#options.shards;
    return standby === null && first.replica.servesReads ? first : null;
  }

  /** Calls `done` in a later turn, so that it may route again. */
  route(request: Point, done: (result: Result) => void): void {
    routeAside(this.#options.shards, request, (result) => this.later(() => done(result)));
  }

  later(task: () => void): void {
    this.#options.clock.later(() => {
      try {
        task();
      } catch (error) {
        this.#options.onFailure(toError(error));
      }
    });
  }
}
