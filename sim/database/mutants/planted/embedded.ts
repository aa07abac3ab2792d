/** Planted bugs in `src/embedded`. */
import type { Mutant } from '../mutant.ts';

export const EMBEDDED_MUTANTS: readonly Mutant[] = [
  {
    name: 'copy-told-before-its-name',
    what: 'a checkpoint is reported as complete before its directory entry is durable',
    file: 'src/directory/target.ts',
    find: '    yield* this.#syncDespiteStop(this.isInPlace ? this.path : parentOf(this.path));\n',
    replace: '',
  },
  {
    name: 'copied-table-not-synced',
    what: 'a backup is published before its copied files are durable',
    file: 'src/directory/file_copy.ts',
    find: '      yield (done) => target.sync(done);\n',
    replace: '      yield null;\n',
  },
  {
    name: 'copy-lets-go-of-the-log',
    what: 'a flush drops log entries that a running checkpoint has not copied yet',
    file: 'src/embedded/write_ahead_log.ts',
    find: '    for (const hold of this.#holds) index = Math.min(index, hold.index);\n',
    replace: '',
  },
  {
    name: 'copy-forgets-the-log',
    what: 'the log of a checkpoint lacks its last entry',
    file: 'src/directory/log_writing.ts',
    find: 'index <= lastIndex; index++',
    replace: 'index < lastIndex; index++',
  },
  {
    name: 'buffered-never-synced',
    what: 'a buffered write becomes durable only with the next synchronous write',
    file: 'src/embedded/write_ahead_log.ts',
    find: '      this.#bufferedTimer = null;\n      this.#planSync();\n',
    replace: '      this.#bufferedTimer = null;\n',
  },
  {
    name: 'buffered-stays-in-the-process',
    what: 'a buffered write is acknowledged although the log could not hand it to the operating system',
    file: 'src/embedded/write_ahead_log.ts',
    find: 'Math.max(this.#writtenIndex, this.entries.durableIndex)',
    replace: 'this.entries.lastIndex',
  },
  {
    name: 'snapshot-expires-by-now',
    what: 'a scan of a snapshot omits keys that expired after the snapshot was taken',
    file: 'src/embedded/bucket.ts',
    find: '      timeMs: this.#moment?.timeMs ?? this.#engine.timeMs,\n',
    replace: '      timeMs: this.#engine.timeMs,\n',
  },
  {
    name: 'expired-counts-for-the-limit',
    what: 'a cursor with a limit counts keys that have expired',
    file: 'src/embedded/cursor.ts',
    find: '      iterator.leaveOut();\n',
    replace: '      this.#left--;\n      iterator.leaveOut();\n',
  },
];
