/** Planted bugs in the continuous backup. */
import type { Mutant } from '../mutant.ts';

const SOURCE = 'src/server/features/backup/history_source.ts';
const TOOL = 'src/backup';

export const HISTORY_MUTANTS: readonly Mutant[] = [
  {
    name: 'cut-overtaken',
    what: 'a cut counts although a later entry was committed before CONFIRM',
    file: `${TOOL}/cluster/cut_taker.ts`,
    find: 'entries.length > 1 && answers.some(',
    replace: 'entries.length < 1 && answers.some(',
  },
  {
    name: 'cut-overtaken-by-one',
    what: 'CONFIRM reports an overtaken cut only if two later entries are committed',
    file: SOURCE,
    find: 'hosted.replica.raft.commitIndex > index)',
    replace: 'hosted.replica.raft.commitIndex > index + 1)',
  },
  {
    name: 'cut-of-an-old-term',
    what: 'CONFIRM accepts a mark of an earlier term',
    file: SOURCE,
    find: ' && replica.raft.term === term',
    replace: '',
  },
  {
    name: 'cut-unconfirmed',
    what: 'CONFIRM accepts a mark that no quorum has confirmed',
    file: SOURCE,
    find: 'holds &&= refusal === null && ',
    replace: 'holds &&= ',
  },
  {
    name: 'cut-over-a-split',
    what: 'CONFIRM accepts a mark although its group has split since',
    file: SOURCE,
    find: ' && endOf(hosted) === end',
    replace: '',
  },
  {
    name: 'base-anchored-early',
    what: 'a base serves a moment that is before the tables of some groups',
    file: `${TOOL}/archiver/archiver.ts`,
    find: 'pending.groups.every(',
    replace: 'pending.groups.some(',
  },
  {
    name: 'base-replay-begins-late',
    what: "a base's replay begins with its first moment, and not with the log after its tables",
    file: `${TOOL}/archiver/archiver.ts`,
    find: '{ ...pending.moment, firstSequence }',
    replace: '{ ...pending.moment, firstSequence: pending.moment.sequence }',
  },
  {
    name: 'resumed-with-an-old-cut',
    what: 'an archiver continues the chain of another with a cut from before it',
    file: `${TOOL}/archiver/archiver.ts`,
    find: '    const resumedAtMs = this.#options.clock.monotonicMs();\n',
    replace:
      '    const resumedAtMs = this.#options.clock.monotonicMs();\n    if (this.#waiting.length > 0) return;\n',
  },
  {
    name: 'log-continued-unchecked',
    what: 'a backup appends entries to a log that the nodes do not have',
    file: `${TOOL}/archiver/log_shipper.ts`,
    find: 'after !== undefined && !continues(piece, after)',
    replace: 'false',
  },
  {
    name: 'log-continued-by-term',
    what: "a backup compares only the term of its last entry with the nodes' log",
    file: `${TOOL}/archiver/log_shipper.ts`,
    find: 'checksum === checksumBefore)',
    replace: 'checksum >= 0)',
  },
  {
    name: 'part-taken-for-a-moment',
    what: 'a log object that ends before its cut is listed as a moment',
    file: `${TOOL}/archiver/log_shipper.ts`,
    find: 'isMoment: momentMs !== null,',
    replace: 'isMoment: true,',
  },
  {
    name: 'restore-aborts-decided',
    what: 'a restore aborts an open transaction that its home has committed',
    file: `${TOOL}/restore/replay.ts`,
    find: 'decisionsOf.get(home)?.get(txn)',
    replace: 'decisionsOf.get(shard)?.get(txn)',
  },
  {
    name: 'restore-keeps-locks',
    what: 'a restore leaves open transactions open',
    file: `${TOOL}/restore/restore_moment.ts`,
    find: '  replay.endTransactions();\n',
    replace: '',
  },
  {
    name: 'replay-skips-fork',
    what: 'a replay creates no store for a new shard',
    file: `${TOOL}/restore/replay.ts`,
    find: 'if (this.groups.has(child)) return;',
    replace: 'if (this.groups.has(parent)) return;',
  },
  {
    name: 'replay-forks-unflushed',
    what: "a replayed split leaves out the parent's memtable",
    file: `${TOOL}/restore/replay.ts`,
    find: '    yield* this.#flush(store);\n    const { release',
    replace: '    const { release',
  },
  {
    name: 'needed-log-pruned',
    what: 'pruning deletes the first log object that a kept base replays',
    file: `${TOOL}/history/pruning.ts`,
    find: 'stamp.sequence < range.from',
    replace: 'stamp.sequence <= range.from',
  },
  {
    name: 'needed-piece-pruned',
    what: 'pruning keeps only the pieces of the newest base',
    file: `${TOOL}/history/pruning.ts`,
    find: '[] : yield* store.list(FOLDERS.bases, parseBaseName))',
    replace: '[] : (yield* store.list(FOLDERS.bases, parseBaseName)).slice(-1))',
  },
  {
    name: 'young-piece-pruned',
    what: 'pruning deletes the pieces that another archiver may be uploading',
    file: `${TOOL}/history/pruning.ts`,
    find: '(parsePieceName(name)?.timeMs ?? fromMs) < fromMs',
    replace: 'parsePieceName(name) !== null',
  },
  {
    name: 'oldest-kept-time-pruned',
    what: 'pruning deletes the last moment before the kept time',
    file: `${TOOL}/history/pruning.ts`,
    find: '(ownFromMs || fromMs)',
    replace: 'fromMs',
  },
];
