/**
 * A change stream that begins with a snapshot. At each of its moments, the keys that its events alone have built (`event_log.ts`) must be
 * the model's, and so must its indexes. After a gap the operator empties its directory and its target, as the error asks. After a switch the same holds for the
 * successor's moments and model, from its first state on.
 */

import type { Follower } from '../../../../../src/backup/follower/follower.ts';
import { hasCode } from '../../../../../src/backup/history/history_store.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import { ChangeStream } from '../../../../../src/changes/stream/change_stream.ts';
import { type ChangeFilter, INCLUDED } from '../../../../../src/changes/stream/event.ts';
import { hasKey } from '../../../../../src/codec/slots.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import { isRestoring } from '../../../../../src/kv/expiry/restore_deadlines.ts';
import { storeKey } from '../../../../../src/kv/records/key_space.ts';
import { isLocked, lockName } from '../../../../../src/kv/records/shard_state.ts';
import { shardOfGroup } from '../../../../../src/kv/shard/shard_group.ts';
import type { StateMachine } from '../../../../../src/kv/state_machine.ts';
import { DATABASES } from '../../../model/command.ts';
import { typeOf } from '../../../model/commands/keys.ts';
import { isLive, nameOf, type Records, type Stored, visibleAt } from '../../../model/database.ts';
import { bytesOf, textOf } from '../../../model/reply.ts';
import type { Actor } from '../../profiles/profile.ts';
import type { Audited } from '../audited.ts';
import type { ContinuousBackup } from '../history/continuous_backup.ts';
import type { Ends } from '../history/entry_order.ts';
import { EventLog, SinkFailure } from './event_log.ts';
import { indexesOfModel, indexOfEvent } from './expected_indexes.ts';
import { differenceOf } from './expected_parts.ts';
import { DIRECTORY, describe, drawTuning, Following } from './following.ts';
import type { Life } from './outside_machine.ts';
import type { RebuiltKey } from './rebuilt_keys.ts';
import type { Successor } from './successor.ts';

const WAIT_MS = 50;

export class ChangeReader implements Actor {
  readonly #audit: Audited;
  readonly #following: Following;
  readonly #log: EventLog;
  readonly #filter: ChangeFilter;
  readonly #hasFurtherEvents: boolean;
  #stream: ChangeStream | null = null;
  #hasGap = false;
  #checked: Ends | null = null;
  #clocks: 'steady' | 'corrected' = 'steady';
  #successor: Successor | null = null;
  /** Its directory has the standby's addresses, so it needs no node of the old primary to find the successor. */
  knowsStandby = false;

  constructor(audit: Audited, history: ContinuousBackup | null) {
    const following = new Following('changes', {
      audit,
      history,
      program: (life) => this.#follow(life),
      status: () => this.#stream?.follower.status(),
      explains: (error) => error instanceof SinkFailure || hasCode(error, 'GAP'),
      prepare: () => this.#hasGap && this.#beginAnew(),
    });
    const { random } = following;
    this.#audit = audit;
    this.#following = following;
    this.#log = new EventLog((what) => following.fail(what));
    this.#log.failPermille = random.pick([0, 0, 30]);
    this.#hasFurtherEvents = random.fork('further events').chance(700);
    this.#filter = {
      buckets: random.pick([[], [], [], [`db${DATABASES[0]}`]]),
      prefixes: random.chance(200)
        ? [1, 4].map((length) => bytesOf(random.pick(audit.keys).slice(0, length)))
        : [],
    };
  }

  get features(): string[] {
    return this.#following.features;
  }

  onCalm(): void {
    this.#log.failPermille = 0;
    this.#following.onCalm();
  }

  /** @param successor Null if it has no model. */
  onSuccessor(successor: Successor | null): void {
    this.#successor = successor;
    if (successor === null) this.#following.abandon();
  }

  catchUp(): void {
    this.#following.catchUp(this.#successor?.order);
  }

  finish(): void {
    this.catchUp();
    this.#following.shutDown();
  }

  *#follow(life: Life): Steps<void> {
    const [{ disk, clock, random }, following] = [life, this.#following];
    const checkpointPermille = random.pick([0, 50, 500]);
    const stream = yield* ChangeStream.open({
      ...drawTuning(random),
      disk,
      clock,
      compressions: [],
      directory: DIRECTORY,
      source: following.sourceOf(life),
      sink: this.#log.open(life),
      filter: this.#filter,
      included: this.#hasFurtherEvents ? INCLUDED : [],
      start: 'snapshot',
    });
    this.#stream = stream;
    life.onStop = () => stream.close();
    try {
      for (let isServing = false; !life.isStopping;) {
        const { follower } = stream;
        const isStored = follower.hasStoredMoments;
        isServing ||= !isStored;
        const step = yield* stream.next(WAIT_MS);
        if (life.isStopping) return;
        if (step === 'moment' && !isStored) following.onContact();
        // The snapshot has ended unless the step says so, and an idle history gives no further moment.
        if (step !== 'snapshot' && !stream.isInSnapshot) this.#check(follower, isServing);
        if (step !== 'none' && random.chance(checkpointPermille)) yield* stream.checkpoint();
      }
    } catch (error) {
      this.#hasGap = hasCode(error, 'GAP');
      if (this.#hasGap) following.onGap();
      throw error;
    } finally {
      yield (done) => stream.close(() => done(null));
    }
  }

  #beginAnew(): void {
    this.#hasGap = this.knowsStandby = false;
    this.#following.newContact = this.#successor?.hosts[0] ?? null;
    this.#following.machine.disk.wipe();
    this.#log.clear();
    this.#following.forgetShown();
  }

  #check({ moment, replay }: Follower, isServing: boolean): void {
    const following = this.#following;
    if (moment === null || replay === null) return;
    const { history, positions } = moment;
    if (this.#successor !== null && history !== this.#successor.plan.history)
      following.moveTo(this.#successor.order);
    this.knowsStandby ||= (moment.standbys?.length ?? 0) > 0;
    if (isServing) following.onShown(positions);
    if (positions === this.#checked) return;
    this.#checked = positions;
    following.onReached(positions);
    // After a restart the target is ahead, until the stream has repeated its events.
    const isAhead = [...this.#log.lastEvents.values()].some(
      ({ position }) =>
        position.history === history &&
        positions.every(
          ({ group, index }) => shardOfGroup(group) !== position.shard || index < position.index,
        ),
    );
    if (isAhead || !following.order.knows(positions)) return;
    const records = following.order.recordsAt(positions);
    const machines = [...replay.groups.values()].map(({ machine }) => machine);
    if (machines.some(({ state }) => state.wallOffsetMs !== 0)) this.#clocks = 'corrected';
    for (const key of this.#audit.keys) {
      const machine = machines.find(({ shard }) => shard === null || hasKey(shard, bytesOf(key)));
      for (const database of machine === undefined ? [] : DATABASES) {
        const difference =
          machine && this.#differenceAt(machine, `db${database}`, key, records.get(nameOf(database, key)));
        if (difference)
          following.fail(
            `is at ${describe(positions)}, and its events give db${database} ${key} ${difference}`,
          );
      }
    }
    if (this.#hasFurtherEvents) this.#checkFurtherEvents(machines, records);
    sometimes('the keys that the change stream builds are compared with the oracle');
  }

  #checkFurtherEvents(machines: readonly StateMachine[], records: Records): void {
    const [{ indexes, hasSnapshotEnd }, { buckets }] = [this.#log, this.#filter];
    if (!hasSnapshotEnd) this.#following.fail('has not told the end of its snapshot');
    // The model has a definition from its commit on.
    if (machines.some(({ shard }) => (shard?.intents.size ?? 0) > 0)) return;
    const found = [...indexes.values()].map(indexOfEvent).sort();
    const right = indexesOfModel(records, buckets).sort();
    if (found.join() !== right.join())
      this.#following.fail(`gives the indexes\n${found.join('\n')}\nbut there are\n${right.join('\n')}`);
  }

  #differenceAt(
    machine: StateMachine,
    bucket: string,
    key: string,
    stored: Stored | undefined,
  ): string | null {
    const { shard, nowMs, wallOffsetMs } = machine.state;
    const { buckets, prefixes } = this.#filter;
    const found = this.#log.rebuilt.keys.get(`${bucket} ${key}`);
    const isSelected =
      (buckets.length === 0 || buckets.includes(bucket)) &&
      (prefixes.length === 0 || prefixes.some((prefix) => key.startsWith(textOf(prefix))));
    if (!isSelected) return found === undefined ? null : 'against the filter';
    // The model has a transaction's writes from its commit on, and this shard gives their events when it learns of that.
    if (shard !== null && isLocked(shard, lockName({ bucket, key: bytesOf(key) }))) return null;
    // The stream shows a fixed deadline's point before the walk has moved it, and the model only afterwards.
    if (isRestoring(machine.state)) return null;
    const toWallMs = (ms: number): number => (ms === 0 ? 0 : Math.max(0, ms - wallOffsetMs));
    // An expiry gives its event when it is swept.
    const isStored = this.#following.machine.look(() => machine.draft().has(storeKey(bucket, bytesOf(key))));
    const rebuilt = found && (isStored ? withoutExpired(found, toWallMs(nowMs)) : found);
    if (!isLive(stored, nowMs)) return rebuilt === undefined ? null : 'although it is gone';
    if (rebuilt === undefined) return `not at all, though it is a ${typeOf(stored)}`;
    return differenceOf(rebuilt, visibleAt(stored, nowMs), toWallMs, this.#clocks);
  }
}

function withoutExpired(key: RebuiltKey, nowMs: number): RebuiltKey | undefined {
  const rows = new Map([...key.rows].filter(([, { expires_at_ms: atMs }]) => !(Number(atMs) <= nowMs)));
  const isGone =
    (key.expiresAtMs !== null && key.expiresAtMs <= nowMs) || (rows.size === 0 && key.rows.size > 0);
  return isGone ? undefined : { ...key, rows };
}
