/** Planted bugs in `src/client` and `src/tools`. */
import type { Mutant } from '../mutant.ts';

export const TOOLS_MUTANTS: readonly Mutant[] = [
  {
    name: 'repeated-under-another-number',
    what: 'a client retries an unanswered write under a new number',
    file: 'src/client/session_channel.ts',
    find: 'String(once?.number)',
    replace: 'String((once?.number ?? 0n) + (once?.repeated ? 1n : 0n))',
  },
  {
    name: 'repeated-in-another-session',
    what: 'a client retries a write of unknown outcome in a new session after the old one expired',
    file: 'src/client/session_channel.ts',
    find: '{ mayHaveApplied: isInDoubt }',
    replace: '{ mayHaveApplied: false }',
  },
  {
    name: 'backup-table-unsynced',
    what: 'a fetched table is renamed before it is synced',
    file: 'src/directory/write_file.ts',
    find: '    yield (done) => file.sync(done);\n',
    replace: '',
  },
  {
    name: 'backup-trusts-sizes',
    what: 'a table of an earlier backup is reused if only its number and size match',
    file: 'src/backup/cluster/table_fetcher.ts',
    find: 'isSame && at < bytes;',
    replace: 'isSame && at < 0;',
  },
  {
    name: 'backup-piece-unchecked',
    what: 'a piece that was damaged in transit is written',
    file: 'src/backup/cluster/remote_tables.ts',
    find: 'bytes.length !== length || digest',
    replace: 'bytes.length !== length && digest',
  },
  {
    name: 'restore-keeps-members',
    what: 'a restored node has the members of the old cluster',
    file: 'src/backup/restore/restore_node.ts',
    find: '[...tables, { number, level: 0, run: number, low, end }]',
    replace: 'tables',
  },
];
