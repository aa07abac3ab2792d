/** Compares the backup that a restore has made with the model: each key's revision and expiry, and the values of strings. */
import { hasKey } from '../../../../../src/codec/slots.ts';
import { shardDirectory, shardsWithDirectory } from '../../../../../src/directory/paths.ts';
import type { Clock } from '../../../../../src/io/clock.ts';
import type { Disk } from '../../../../../src/io/disk.ts';
import { silentLogger } from '../../../../../src/io/logger.ts';
import { resultOf, type Steps } from '../../../../../src/io/steps.ts';
import { storeKey } from '../../../../../src/kv/records/key_space.ts';
import { decodeStored, NEVER, PLAIN, type StoredValue } from '../../../../../src/kv/records/stored_value.ts';
import { StateMachine } from '../../../../../src/kv/state_machine.ts';
import { Store } from '../../../../../src/lsm/store.ts';
import { DATABASES } from '../../../model/command.ts';
import { isLive, nameOf, type Records, type Stored } from '../../../model/database.ts';
import { bytesOf, textOf } from '../../../model/reply.ts';

/** Returns the differences. Opening its stores changes the backup. */
export function* differencesOf(
  seams: { readonly disk: Disk; readonly clock: Clock },
  backup: string,
  keys: readonly string[],
  records: Records,
): Steps<string[]> {
  const differences: string[] = [];
  const shards = shardsWithDirectory(seams.disk, backup).map((first) => shardDirectory(backup, first));
  const owned: string[] = [];
  for (const directory of [backup, ...shards]) {
    const store = yield* resultOf<Store>(
      (done) => Store.open({ ...seams, logger: silentLogger, directory: `${directory}/tables` }, done),
      (opened) => opened.close(),
    );
    const machine = new StateMachine(store);
    const { shard, nowMs } = machine;
    for (const txn of [...(shard?.intents.keys() ?? []), ...(shard?.decisions.keys() ?? [])])
      differences.push(`${directory} still has the transaction ${txn}`);
    for (const text of keys.filter((key) => shard === null || hasKey(shard, bytesOf(key)))) {
      owned.push(text);
      for (const database of DATABASES) {
        const [bucket, key, name] = [`db${database}`, bytesOf(text), nameOf(database, text)];
        const record = machine.has(bucket, key) ? store.get(storeKey(bucket, key)) : null;
        const stored = records.get(name);
        const difference = differenceOf(
          record && decodeStored(record),
          isLive(stored, nowMs) ? stored : null,
        );
        if (difference !== null) differences.push(`key ${name} has ${difference}`);
      }
    }
    store.close();
  }
  if (owned.length !== keys.length) differences.push(`its shards do not own each key once: ${owned}`);
  return differences;
}

function differenceOf(found: StoredValue | null, expected: Stored | null): string | null {
  if (found?.revision !== expected?.revision)
    return `revision ${found?.revision ?? 'none'}, not ${expected?.revision ?? 'none'}`;
  if (found === null || expected?.type !== 'string') return null;
  if (found.expiresAtMs !== (expected.expiresAtMs ?? NEVER))
    return `the expiry ${found.expiresAtMs}, not ${expected.expiresAtMs}`;
  // A large bitmap is stored in chunks.
  const value = found.tag === PLAIN.tag ? textOf(found.value) : expected.content;
  return value === expected.content ? null : `the value '${value}', not '${expected.content}'`;
}
