/** Planted bugs in `src/embedded`. */
import type { Mutant } from '../mutant.ts';

export const EMBEDDED_MUTANTS: readonly Mutant[] = [
  {
    name: 'copy-told-before-its-name',
    what: 'a checkpoint is told to be there before its name is durable',
    file: 'src/embedded/backup/target.ts',
    find: '    yield* this.#syncDespiteStop(this.isInPlace ? this.path : parentOf(this.path));\n',
    replace: '',
  },
  {
    name: 'copied-table-not-synced',
    what: 'a backup is named before what was copied is durable',
    file: 'src/embedded/backup/file_copy.ts',
    find: '      yield (done) => target.sync(done);\n',
    replace: '      yield null;\n',
  },
  {
    name: 'copy-lets-go-of-the-log',
    what: 'entries that a checkpoint has not copied yet are given up when a flush covers them',
    file: 'src/embedded/engine.ts',
    find: '    for (const hold of this.#holds) index = Math.min(index, hold.index);\n',
    replace: '',
  },
  {
    name: 'copy-forgets-the-log',
    what: 'the log of a checkpoint lacks its last entry',
    file: 'src/embedded/backup/log_writing.ts',
    find: 'index <= lastIndex; index++',
    replace: 'index < lastIndex; index++',
  },
  {
    name: 'buffered-never-synced',
    what: 'a buffered write of an embedded store is made durable by the next one that asks for it only',
    file: 'src/embedded/engine.ts',
    find: '        this.#bufferedTimer = null;\n        this.#planSync();\n',
    replace: '        this.#bufferedTimer = null;\n',
  },
  {
    name: 'snapshot-expires-by-now',
    what: 'what has expired since a snapshot was taken is missing in a walk over it',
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
