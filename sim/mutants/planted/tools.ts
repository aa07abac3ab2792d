/** Planted bugs in `src/client` and `src/tools`. */
import type { Mutant } from '../mutant.ts';

export const TOOLS_MUTANTS: readonly Mutant[] = [
  {
    name: 'repeated-under-another-number',
    what: 'a client repeats a write that was not answered under a number of its own',
    file: 'src/client/once_writer.ts',
    find: '      this.#attempt(parts, (fate) => {\n',
    replace:
      "      const again = unheard === null || parts[1] !== 'DO' ? parts : [...parts.slice(0, 3), String(++this.#number), ...parts.slice(4)];\n      this.#attempt(again, (fate) => {\n",
  },
  {
    name: 'repeated-in-another-session',
    what: 'a client repeats a write of unknown outcome in another session when its own has expired',
    file: 'src/client/once_writer.ts',
    find: '        if (unheard !== null) {\n',
    replace: '        if (unheard !== null && session < 0) {\n',
  },
  {
    name: 'backup-table-unsynced',
    what: 'a fetched table gets its name before it is durable',
    file: 'src/tools/live_backup/fetch_backup.ts',
    find: '      yield (done) => file.sync(done);\n',
    replace: '',
  },
  {
    name: 'backup-trusts-sizes',
    what: 'a table of an earlier backup is taken when its number and size fit',
    file: 'src/tools/live_backup/fetch_backup.ts',
    find: 'isSame && at < bytes;',
    replace: 'isSame && at < 0;',
  },
  {
    name: 'backup-piece-unchecked',
    what: 'a piece that was damaged on its way is written',
    file: 'src/tools/live_backup/remote_tables.ts',
    find: 'bytes.length !== length || digest',
    replace: 'bytes.length !== length && digest',
  },
  {
    name: 'restore-keeps-members',
    what: 'a restored node has the members of the old cluster',
    file: 'src/tools/live_backup/restore_node.ts',
    find: '[...tables, { number, level: 0, run: number, low, end }]',
    replace: 'tables',
  },
];
