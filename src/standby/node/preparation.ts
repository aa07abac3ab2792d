/**
 * Builds the files of a promoted node from a standby's checkpoint, which it only reads. So the standby serves meanwhile, and can
 * go on following if the promotion is cancelled.
 *
 * It links the checkpoint's tables, applies the entries that only other nodes have fetched, ends the open transactions, and adds the
 * one table for each group that a restore adds. None of that grows with the data.
 */

import { linkTables, readCheckpoint } from '../../backup/follower/checkpoint.ts';
import { copyDirectory } from '../../backup/follower/copy.ts';
import { firstIndexAfter } from '../../backup/restore/first_index.ts';
import { Replay, type ReplayOptions } from '../../backup/restore/replay.ts';
import { type NewNodeOptions, newNodeOf } from '../../backup/restore/restore_node.ts';
import { parseAddress } from '../../base/address.ts';
import { assert } from '../../base/assert.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { sometimes } from '../../base/rare.ts';
import { concatBytes, fromUtf8, utf8 } from '../../codec/bytes.ts';
import { DIRECTORIES, removeInSteps, shardDirectory, shardsWithDirectory } from '../../directory/paths.ts';
import type { Random } from '../../io/random.ts';
import type { Steps } from '../../io/steps.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import { decodeStored } from '../../kv/records/stored_value.ts';
import { SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import { groupOfShard } from '../../kv/shard/shard_group.ts';
import { drawIdentity } from '../../server/discovery/discovery.ts';
import { GROUP } from '../../tools/inspect/new_store.ts';
import {
  type Ancestor,
  ancestorsOf,
  type Carried,
  type GroupIndex,
  type Lack,
  type Plan,
  PROMOTION_KEY,
  type Promotion,
  planText,
} from '../../wire/backup/promotion.ts';
import { type StandbyFiles, syncStore } from './standby_files.ts';

/** What each group skips under a plan without a time, as nodes of peer revision 21 do. */
const SKIPPED_INDICES = 2 ** 24;

/** A compaction would run on the main thread, while the clients wait for the promotion. */
const NO_COMPACTION = {
  mergeAtTables: Infinity,
  levelBytes: Infinity,
  slowAtRuns: Infinity,
  stopAtRuns: Infinity,
};

export interface PreparationOptions
  extends Pick<ReplayOptions, 'disk' | 'clock' | 'compressions'>,
    Pick<NewNodeOptions, 'secrets'> {
  readonly files: StandbyFiles;
  readonly random: Random;
  /** Null for a standalone server. */
  readonly address: string | null;
}

export class Preparation {
  readonly plan: Plan;
  readonly #options: PreparationOptions;
  readonly #replay: Replay;
  /** The first bytes of the entries that are lacking. */
  #pieces: Uint8Array[] = [];

  /** @throws EnvelopeError `REFUSED` if the plan is not for this node or its copy. */
  static *begin(options: PreparationOptions, plan: Plan): Steps<Preparation> {
    const { disk, files, address } = options;
    const checkpoint = readCheckpoint(disk, files.copy);
    assert(checkpoint !== null, 'a held standby has a checkpoint');
    const { moment, groups, copy } = checkpoint;
    const planned = new Map(plan.positions.map(({ group, index }) => [group, index]));
    if (address === null ? plan.members.length > 0 : !plan.members.includes(address))
      throw new EnvelopeError('REFUSED', 'the promotion that has begun leaves out this node');
    if (
      moment.history !== plan.history ||
      moment.positions.some(({ group, index }) => index > (planned.get(group) ?? -1))
    )
      throw new EnvelopeError('REFUSED', 'this node has writes that the promotion that has begun lacks');
    yield* removeInSteps(disk, files.next);
    for (const name of DIRECTORIES) disk.makeDirectory(`${files.next}/${name}`);
    yield* linkTables(disk, { from: `${copyDirectory(files.copy, copy)}/kept`, to: files.next }, groups);
    const preparation = new Preparation(options, plan);
    try {
      yield* preparation.#replay.open(groups);
      return preparation;
    } catch (error) {
      preparation.close();
      throw error;
    }
  }

  private constructor(options: PreparationOptions, plan: Plan) {
    const { disk, clock, compressions, files } = options;
    this.plan = plan;
    this.#options = options;
    const groups = plan.positions.length;
    this.#replay = new Replay({
      disk,
      clock,
      compressions,
      directory: files.next,
      groups,
      tuning: NO_COMPACTION,
    });
  }

  /** Parents come first, so a shard has been split off by the time that it lacks anything. */
  get lack(): Lack | null {
    const offset = this.#pieces.reduce((sum, { length }) => sum + length, 0);
    for (const { group, index: to } of this.plan.positions) {
      const index = this.#replay.groups.get(group)?.store.appliedIndex;
      if (index === undefined) throw new EnvelopeError('REFUSED', 'the plan has a shard that no split made');
      if (index < to) return { group, from: index + 1, to, offset };
    }
    return null;
  }

  /** Ignores a piece that is not the next, such as a repeated one. */
  *add({ group, from, to, offset, totalBytes, bytes }: Carried): Steps<void> {
    const { lack } = this;
    if (lack?.group !== group || lack.from !== from || lack.to !== to || lack.offset !== offset) return;
    this.#pieces.push(bytes);
    if (offset + bytes.length < totalBytes) return;
    const entries = concatBytes(this.#pieces).subarray(0, totalBytes);
    this.#pieces = [];
    sometimes('a promotion carries entries to a standby that lags');
    yield* this.#replay.apply({ group, firstIndex: from, entries }, "another node's log");
  }

  /** Call it once nothing is lacking. The files are durable when it returns. */
  *finish(): Steps<void> {
    const { disk, files, random, address } = this.#options;
    const { plan } = this;
    const moment = planText(plan);
    this.#replay.assertAt(plan.positions, 'the promotion');
    const earlier = plan.primary && { earlier: this.#ancestors() };
    const promotion = JSON.stringify({ plan, aborted: this.#undecided(), ...earlier } satisfies Promotion);
    this.#replay.endTransactions();
    yield* this.#replay.finish('promotion', plan.mark);
    const peers = plan.members.map((member) => {
      const parsed = parseAddress(member);
      if (!parsed.ok) throw new EnvelopeError('REFUSED', `${member}: ${parsed.why}`);
      return parsed.value;
    });
    const member =
      address === null
        ? null
        : { peers, node: plan.members.indexOf(address) + 1, identity: drawIdentity(random) };
    const { heldAtMs } = plan;
    const firstIndex = (last: number): number =>
      heldAtMs === undefined ? last + SKIPPED_INDICES + 1 : firstIndexAfter(last, heldAtMs);
    const lineage = { moment, promotion, firstIndex, sessions: 'kept' } as const;
    const node = newNodeOf(files.next, { ...this.#options, member }, lineage);
    for (const shard of shardsWithDirectory(disk, files.next))
      if (!node.hasShard(shard)) yield* removeInSteps(disk, shardDirectory(files.next, shard));
    yield* node.finish(files.next);
    yield* syncStore(disk, files.next);
  }

  close(): void {
    this.#replay.close();
  }

  #ancestors(): Ancestor[] {
    const record = this.#replay.groups.get(GROUP)?.store.get(storeKey(SYSTEM_BUCKET, utf8(PROMOTION_KEY)));
    return ancestorsOf(record ? JSON.parse(fromUtf8(decodeStored(record).value)) : null);
  }

  /** In an order that is the same on every node. */
  #undecided(): GroupIndex[] {
    const { groups } = this.#replay;
    return this.plan.positions.flatMap(({ group }) =>
      [...(groups.get(group)?.machine.shard?.intents ?? [])]
        .filter(([txn, { home }]) => !groups.get(groupOfShard(home))?.machine.shard?.decisions.has(txn))
        .map(([, { revision }]) => ({ group, index: revision }))
        .sort((a, b) => a.index - b.index),
    );
  }
}
