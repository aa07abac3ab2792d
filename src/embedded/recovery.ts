import { toError } from '../base/errors.ts';
import type { Clock } from '../io/clock.ts';
import { decodeWrite } from '../kv/operations/write_codec.ts';
import { storedExpiry } from '../kv/records/stored_expiry.ts';
import type { Write } from '../kv/requests/request.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import { EntryKind } from '../log/entry.ts';
import type { GroupLog } from '../log/group_log.ts';
import { Log } from '../log/log.ts';
import { assertNoLog, holdsLog } from '../log/log_presence.ts';
import type { SharedSpace } from '../lsm/shared_space.ts';
import { Store } from '../lsm/store.ts';
import { readState } from '../lsm/store_files.ts';
import type { EngineOptions } from './engine_options.ts';

/** The cache is small because only checkpoints and backups read the log of an open store. */
const LOG_CACHE_BYTES = 1024 * 1024;

/** Opens the log and the store and passes them to `use`. If that throws, closes both before calling `fail`. */
export function openFiles(
  options: EngineOptions,
  space: SharedSpace,
  fail: (error: unknown) => void,
  use: (log: Log, store: Store) => void,
): void {
  const { disk, directory, clock, logger, segmentBytes } = options;
  try {
    if (disk.exists(`${directory}/tables`)) {
      // This refuses a later version's store before `Log.open` writes to it.
      const { flushedIndex } = readState(disk, `${directory}/tables`);
      // `Log.open` would silently create a new log in place of a missing one.
      if (!holdsLog(disk, `${directory}/log`)) assertNoLog(`${directory}/log`, flushedIndex);
    }
  } catch (error) {
    clock.later(() => fail(error));
    return;
  }
  const tuning = { cacheBytes: LOG_CACHE_BYTES, ...(segmentBytes === undefined ? {} : { segmentBytes }) };
  Log.open({ disk, directory: `${directory}/log`, clock, logger, ...tuning }, (log) => {
    if (!log.ok) return fail(log.error);
    const place = { disk, directory: `${directory}/tables`, clock, idleClock: options.idleClock, logger };
    const { compressions = [] } = options;
    Store.open({ ...options.store, compressions, expiry: storedExpiry, space, ...place }, (store) => {
      if (!store.ok) {
        log.value.close(() => fail(store.error));
        return;
      }
      try {
        use(log.value, store.value);
      } catch (error) {
        store.value.close();
        log.value.close(() => fail(error));
      }
    });
  });
}

interface ReplayParts {
  readonly clock: Clock;
  readonly entries: GroupLog;
  readonly store: Store;
  readonly machine: StateMachine;
  readonly onApplied: (write: Write) => void;
}

/** Applies the entries after the tables, pausing while the memtables are full. Sets the store's callbacks until `done`. */
export function replay(
  { clock, entries, store, machine, onApplied }: ReplayParts,
  done: (error: Error | null) => void,
): void {
  let index = store.flushedIndex + 1;
  let isOver = false;
  const end = (error: Error | null): void => {
    if (isOver) return;
    isOver = true;
    done(error);
  };
  const proceed = (): void => {
    try {
      for (; !isOver && index <= entries.lastIndex; index++) {
        if (!store.writable) return;
        const { kind, payload } = entries.entry(index);
        if (kind === EntryKind.Command) {
          const timed = decodeWrite(payload);
          machine.applyWrite(index, timed, 'not-wanted');
          onApplied(timed.write);
        } else machine.applyNothing(index);
      }
    } catch (error) {
      end(toError(error));
    }
    end(null);
  };
  store.onWritable = proceed;
  // A failed flush never makes room, so stop waiting for it.
  store.onFailure = end;
  clock.later(proceed);
}
