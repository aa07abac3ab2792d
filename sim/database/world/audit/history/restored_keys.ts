/** Compares the keys that a replay of the log has made with the model: their revisions, expiries and whole contents. */
import { hasKey } from '../../../../../src/codec/slots.ts';
import { shardDirectory, shardsWithDirectory } from '../../../../../src/directory/paths.ts';
import type { Clock } from '../../../../../src/io/clock.ts';
import type { Disk } from '../../../../../src/io/disk.ts';
import { silentLogger } from '../../../../../src/io/logger.ts';
import { resultOf, type Steps } from '../../../../../src/io/steps.ts';
import { isLongRead } from '../../../../../src/kv/operations/operation.ts';
import { storeKey } from '../../../../../src/kv/records/key_space.ts';
import type { StoreView } from '../../../../../src/kv/records/key_value_store.ts';
import { decodeStored } from '../../../../../src/kv/records/stored_value.ts';
import type { PointRead } from '../../../../../src/kv/requests/request.ts';
import type { Result } from '../../../../../src/kv/requests/result.ts';
import { StateMachine } from '../../../../../src/kv/state_machine.ts';
import { Store } from '../../../../../src/lsm/store.ts';
import { askOf, replyTo } from '../../../direct/plain_requests.ts';
import { DATABASES } from '../../../model/command.ts';
import { Draft, nameOf, type Records, type Stored, TIMELESS } from '../../../model/database.ts';
import { execute } from '../../../model/execute.ts';
import { bytesOf, describe, matches, type Reply } from '../../../model/reply.ts';
import type { Request } from '../../../model/request.ts';
import { dumpOf } from '../../../model/table.ts';
import type { Audited } from '../audited.ts';

const RECORDS_PER_STEP = 1000;

export interface Group {
  readonly store: Pick<StoreView, 'get'>;
  readonly machine: StateMachine;
}

/** Returns the differences. Opening its stores changes the backup. */
export function* differencesOf(
  seams: { readonly disk: Disk; readonly clock: Clock },
  backup: string,
  audit: Audited,
  records: Records,
): Steps<string[]> {
  const differences: string[] = [];
  const shards = shardsWithDirectory(seams.disk, backup).map((first) => shardDirectory(backup, first));
  const groups: (Group & { readonly store: Store })[] = [];
  for (const directory of [backup, ...shards]) {
    const store = yield* resultOf<Store>(
      (done) => Store.open({ ...seams, logger: silentLogger, directory: `${directory}/tables` }, done),
      (opened) => opened.close(),
    );
    const machine = new StateMachine(store);
    const { shard } = machine;
    for (const txn of [...(shard?.intents.keys() ?? []), ...(shard?.decisions.keys() ?? [])])
      differences.push(`${directory} still has the transaction ${txn}`);
    groups.push({ store, machine });
  }
  differences.push(...differencesIn(groups, audit, records));
  for (const { store } of groups) store.close();
  return differences;
}

/** @param isRead Whether the contents of that record are compared, and not only its revision. */
export function differencesIn(
  groups: readonly Group[],
  { keys, oracle }: Audited,
  records: Records,
  isRead: (stored: Stored) => boolean = () => true,
): string[] {
  // A promoted standby may have corrected the clocks since, and a point in time then stays that point.
  const offsetsMs = oracle.timeline.latest.shards.flatMap((one) => [
    one.wallOffsetMs ?? 0,
    ...(one.earlierOffsetsMs ?? []),
  ]);
  return keys.flatMap((text) => {
    const key = bytesOf(text);
    const owners = groups.filter(({ machine: { shard } }) => shard === null || hasKey(shard, key));
    if (owners.length !== 1) return `${owners.length} shards own the key ${text}`;
    const [{ store, machine }] = owners;
    const { nowMs, wallOffsetMs } = machine.state;
    const moment = { nowMs: () => nowMs, expiredThroughMs: () => nowMs, wallOffsetMs: () => wallOffsetMs };
    const draft = new Draft(records, {
      ...TIMELESS,
      ...moment,
      earlierOffsetsMs: () => offsetsMs.filter((ms) => ms !== wallOffsetMs),
    });
    return DATABASES.flatMap((database) => {
      const [bucket, name] = [`db${database}`, nameOf(database, text)];
      const record = machine.has(bucket, key) ? store.get(storeKey(bucket, key)) : null;
      const [revision, stored] = [record && decodeStored(record).revision, draft.find(name)];
      if (revision !== (stored?.revision ?? null))
        return `key ${name} has revision ${revision ?? 'none'}, not ${stored?.revision ?? 'none'}`;
      if (stored === undefined || !isRead(stored)) return [];
      return [['PEXPIRETIME', text], ...dumpOf(stored)].flatMap((action) => {
        const request = { database, action };
        const [reply, right] = [read(machine, request), execute(request, draft, 'one')];
        return matches(right, reply)
          ? []
          : `db${database} answers ${action.join(' ')} with ${describe(reply)}, not ${describe(right)}`;
      });
    });
  });
}

function read(machine: StateMachine, request: Request): Reply {
  const asked = askOf(request)?.request;
  if (asked === undefined) throw new Error(`${request.action} reads no key`);
  const started = isLongRead(asked) ? machine.readLong(asked, 0) : machine.read(asked as PointRead, 0);
  if (started === 'due') return started;
  let result: Result | null = 'step' in started ? null : started;
  while (result === null && 'step' in started) result = started.step(RECORDS_PER_STEP);
  return result && replyTo(result);
}
