/**
 * The real Redis target writes to `sim_redis.ts`.
 *
 * - At each moment, Redis has the model's keys with their expiries, so no event is lost or applied twice.
 * - After each EXEC it shows only whole transactions (`whole_transactions.ts`), unless the stream has warned or is in its snapshot.
 * - Redis refuses only the commands that it does not know.
 */

import type { Follower } from '../../../../../src/backup/follower/follower.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import { RedisTarget } from '../../../../../src/changes/redis/redis_target.ts';
import type { ChangeFilter } from '../../../../../src/changes/stream/event.ts';
import type { Target, TargetContext } from '../../../../../src/changes/target.ts';
import { hasKey } from '../../../../../src/codec/slots.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import { isRestoring } from '../../../../../src/kv/expiry/restore_deadlines.ts';
import { shardOfGroup } from '../../../../../src/kv/shard/shard_group.ts';
import { DATABASES } from '../../../model/command.ts';
import { isLive, nameOf, type Records, type Stored, visibleAt } from '../../../model/database.ts';
import { bytesOf, describe as describeReply } from '../../../model/reply.ts';
import { describe } from '../follower/following.ts';
import type { Life } from '../follower/outside_machine.ts';
import type { Ends } from '../history/entry_order.ts';
import type { End, EndParts } from './end.ts';
import { contentOf, expiriesOf } from './redis_content.ts';
import { REDIS_ADDRESS, SimRedis } from './sim_redis.ts';
import { problemOfSights, type Sight } from './whole_transactions.ts';

const MARK = 'envelopedb:changes';

export class RedisEnd implements End {
  readonly filter: ChangeFilter;
  readonly #parts: EndParts;
  readonly #redis: SimRedis;
  /** Null unless the stream takes one bucket to the database that it names. */
  readonly #database: number | null;
  readonly #databases: readonly number[];
  readonly #sights: Sight[] = [];
  #mayShowParts = true;
  #isWarned = false;
  #checked: { readonly positions: Ends; readonly records: Records } | null = null;

  constructor(parts: EndParts) {
    const { world } = parts.audit;
    const redis = new SimRedis(world);
    this.#parts = parts;
    this.#redis = redis;
    this.#database = parts.following.random.pick([null, null, null, DATABASES[0]]);
    this.#databases = this.#database === null ? DATABASES : [this.#database];
    this.filter = { buckets: this.#databases.map((database) => `db${database}`), prefixes: [] };
    redis.onExecuted = () => {
      const { records, nowMs } = redis;
      if (!this.#mayShowParts) this.#sights.push({ records, nowMs, atUs: world.scheduler.nowUs });
    };
  }

  open(seams: Life, context: TargetContext): Steps<Target> {
    this.#isWarned = false;
    return RedisTarget.open(
      { address: REDIS_ADDRESS, seams, database: this.#database, overwrites: false },
      context,
    );
  }

  onWarning(text: string): void {
    if (text.includes('may show parts')) this.#mayShowParts = this.#isWarned = true;
    else if (text.includes('only whole transactions')) this.#isWarned = false;
    else if (!text.includes('unknown command')) this.#parts.following.fail(`warns: ${text}`);
  }

  onMoment({ moment, replay }: Follower): void {
    const [{ audit, following }, { records, nowMs }] = [this.#parts, this.#redis];
    if (moment === null || replay === null) return;
    const { positions } = moment;
    if (positions === this.#checked?.positions && records === this.#checked.records) return;
    if (this.#isWarned || this.#isAheadOf(positions)) return;
    this.#mayShowParts = false;
    if (!following.order.knows(positions)) return;
    this.#checked = { positions, records };
    const model = following.order.recordsAt(positions);
    const states = [...replay.groups.values()].map(({ machine }) => machine.state);
    for (const key of audit.keys) {
      const state = states.find(({ shard }) => shard === null || hasKey(shard, bytesOf(key)));
      // The stream shows a fixed deadline's point before the walk has moved it, and the model only afterwards.
      if (state === undefined || isRestoring(state)) continue;
      // Either side may have let a key or a field expire that the other still has.
      const wallMs = Math.max(nowMs, state.nowMs - state.wallOffsetMs);
      for (const name of this.#databases.map((database) => nameOf(database, key))) {
        const stored = model.get(name);
        if (stored !== undefined && contentOf(stored) === null) continue;
        const [found, right] = [
          shownAt(records.get(name), wallMs, 0),
          shownAt(stored, wallMs, state.wallOffsetMs),
        ];
        if (found !== right)
          following.fail(
            `is at ${describe(positions)}, and Redis has ${name} as ${describeReply(found)}, not ${describeReply(right)}`,
          );
      }
    }
    sometimes('the keys in Redis are compared with the oracle');
  }

  onCalm(): void {
    this.#redis.onCalm();
  }

  check(): void {
    const { audit, following } = this.#parts;
    const names = this.#databases.flatMap((database) => audit.keys.map((key) => nameOf(database, key)));
    // Until the end, the model may lack entries that the stream has.
    if (following.isOn) return;
    const problem = problemOfSights(audit.oracle.timeline, names, this.#sights);
    if (problem !== null) following.fail(`has let a reader of Redis see that ${problem}`);
  }

  clear(): void {
    this.#redis.clear();
    this.#mayShowParts = true;
  }

  /** After a restart Redis is ahead, until the stream has repeated its events. */
  #isAheadOf(positions: Ends): boolean {
    const text = this.#redis.records.get(nameOf(this.#database ?? 0, MARK))?.content ?? '{}';
    const { last = {}, progress = '0' } = JSON.parse(`${text}`);
    const isBeyond = ([shard, id]: [string, unknown]): boolean =>
      positions.every(
        ({ group, index }) => `${shardOfGroup(group)}` !== shard || index < Number(`${id}`.split(':').at(-4)),
      );
    return (
      Number(progress) > positions.reduce((sum, { index }) => sum + index, 0) ||
      Object.entries(last).some(isBeyond)
    );
  }
}

function shownAt(stored: Stored | undefined, wallMs: number, offsetMs: number): string | null {
  if (!isLive(stored, wallMs + offsetMs)) return null;
  const visible = visibleAt(stored, wallMs + offsetMs);
  return `${contentOf(visible)} until ${expiriesOf(visible, (ms) => ms - offsetMs)}`;
}
