/** Bugs in backups of a running cluster. */
import type { Mutant } from './mutant.ts';

export const BACKUP_MUTANTS: readonly Mutant[] = [
  {
    name: 'backup-without-flush',
    what: 'a backup lacks what is only in the memtable',
    file: 'src/server/front/backup_source.ts',
    find: 'else group.store.flush(hold);',
    replace: 'else hold(null);',
  },
  {
    name: 'backup-of-a-lagging-node',
    what: 'a node is backed up without asking the leader how far it must be',
    file: 'src/server/front/backup_source.ts',
    find: "group.replica.read([{ type: 'revisions', bucket: SYSTEM_BUCKET, keys: [] }], ",
    replace: '((go: (told: { refusal: null }) => void) => go({ refusal: null }))(',
  },
  {
    name: 'backup-holds-no-tables',
    what: 'compaction removes tables that a backup still reads',
    file: 'src/server/front/backup_source.ts',
    find: 'backup.held = group.store.holdTables();',
    replace:
      'const held = group.store.holdTables(); held.release(); backup.held = { ...held, release: () => {} };',
  },
  {
    name: 'backup-holds-for-ever',
    what: 'a node keeps the tables of a backup whose client is gone',
    file: 'src/server/session.ts',
    find: '    this.#door.backups.close(this.#client);\n',
    replace: '',
  },
  {
    name: 'backup-at-applied-index',
    what: 'a backup claims entries that were applied during the flush',
    file: 'src/server/front/backup_source.ts',
    find: 'const { flushedIndex: index } = backup.held;',
    replace: 'const index = group.store.appliedIndex;',
  },
  {
    name: 'backup-table-unsynced',
    what: 'a fetched table gets its name before it is durable',
    file: 'src/live_backup/fetch_backup.ts',
    find: '      yield (done) => file.sync(done);\n',
    replace: '',
  },
  {
    name: 'backup-trusts-sizes',
    what: 'a table of an earlier backup is taken when its number and size fit',
    file: 'src/live_backup/fetch_backup.ts',
    find: 'isSame && at < bytes;',
    replace: 'isSame && at < 0;',
  },
  {
    name: 'backup-piece-unchecked',
    what: 'a piece that was damaged on its way is written',
    file: 'src/live_backup/remote_tables.ts',
    find: 'bytes.length !== length || digest',
    replace: 'bytes.length !== length && digest',
  },
  {
    name: 'restore-keeps-members',
    what: 'a restored node has the members of the old cluster',
    file: 'src/live_backup/restore_node.ts',
    find: '[...tables, { number, level: 0, run: number, low, end }]',
    replace: 'tables',
  },
];
