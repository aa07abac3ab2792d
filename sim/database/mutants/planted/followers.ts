/** Planted bugs in the follower, the standby, its promotion and the change stream. */
import type { Mutant } from '../mutant.ts';

const TOOL = 'src/backup';
const VIEWS = 'src/standby/views';
const PROMOTION = 'src/server/features/promotion';

export const FOLLOWER_MUTANTS: readonly Mutant[] = [
  {
    name: 'follower-checkpoint-unsynced',
    what: "a follower's checkpoint lists tables whose names are not durable",
    file: `${TOOL}/follower/copy.ts`,
    find: '    for (const changed of this.#unsynced) yield (done) => disk.syncDirectory(changed, done);\n',
    replace: '',
  },
  {
    name: 'standby-shows-its-checkpoint',
    what: 'after a restart a standby shows older moments than it has shown',
    file: 'src/standby/node/following.ts',
    find: '(CONTACT_MS);\n      yield* this.#drain(follower);',
    replace: '(CONTACT_MS);\n      yield* this.#show(follower);',
  },
  {
    name: 'standby-reads-past-its-moment',
    what: 'a standby looks keys up in the store while the next moment is being applied',
    file: `${VIEWS}/moment_store.ts`,
    find: 'this.#store.begunIndex === this.appliedIndex',
    replace: 'this.#store.begunIndex >= this.appliedIndex',
  },
  {
    name: 'standby-shows-half-a-transaction',
    what: 'a standby hides a committed transaction in the shards that have not finished it',
    file: `${VIEWS}/view.ts`,
    find: 'decisionsOf.get(home)?.get(txn)',
    replace: 'decisionsOf.get(-1 - home)?.get(txn)',
  },
  {
    name: 'retired-group-commits',
    what: 'a retired group still commits transactions across shards',
    file: 'src/kv/retire.ts',
    find: 'return write.others !== null && ',
    replace: 'return write.others === undefined && ',
  },
  {
    name: 'changes-checkpoint-unconfirmed',
    what: 'the change stream saves its position before the sink has confirmed the events',
    file: 'src/changes/stream/change_stream.ts',
    find: '    yield* this.#options.sink.confirm();\n    if (this.#isInterrupted',
    replace: '    if (this.#isInterrupted',
  },
  {
    name: 'fence-stays-open',
    what: 'a primary that starts serves before it has asked its standbys',
    file: `${PROMOTION}/standby_watch.ts`,
    find: "      shards.fence.set('holding');\n",
    replace: '',
  },
  {
    name: 'successor-tells-nobody',
    what: 'a promoted cluster waits until its old primary asks',
    file: `${PROMOTION}/successor.ts`,
    find: 'return ids.length === 0 ? null',
    replace: 'return ids.length >= 0 ? null',
  },
  {
    name: 'repair-skips-deleted-keys',
    what: 'after a switch the change stream keeps the keys that only the lost writes had made',
    file: 'src/changes/stream/repair.ts',
    find: 'if (pass < start.pass) continue;',
    replace: 'if (pass < start.pass || pass < earlier.length) continue;',
  },
  {
    name: 'standby-never-expires',
    what: 'nothing expires at a standby without its primary',
    file: `${VIEWS}/standby.ts`,
    find: 'group.passTime(overdueMs - this.overdueMs)',
    replace: 'group.passTime(0)',
  },
  {
    name: 'lag-from-the-end-of-a-cut',
    what: "a standby's lag leaves out the round trips of its last cut",
    file: `${TOOL}/follower/cluster_source.ts`,
    find: 'pastMs ?? begunMs',
    replace: 'pastMs ?? cut.timeMs',
  },
  {
    name: 'lockout-ends-with-a-restart',
    what: 'a standby that is locked out serves again after a restart',
    file: 'src/standby/node/lockout.ts',
    find: '    if (disk.exists(path)) this.onRefused(nowMs);\n',
    replace: '',
  },
  {
    name: 'standby-keeps-its-first-users',
    what: 'a standby misses the changes of users after its first moment',
    file: 'src/server/features/users/users.ts',
    find: 'if (system === null) return;',
    replace: 'if (system === null || this.wasConfirmed) return;',
  },
  {
    name: 'undo-takes-one-prefix',
    what: 'an undo takes each prefix to lie inside the shortest',
    file: 'src/changes/undo/scope.ts',
    find: 'hasPrefix(one, own)',
    replace: 'own.length <= one.length',
  },
  {
    name: 'undo-copies-nothing',
    what: 'an undo reports a copy of a conflict that it has not written',
    file: 'src/changes/undo/restorer.ts',
    find: '({ isCopied }) => !isCopied',
    replace: '({ isCopied }) => isCopied',
  },
  {
    name: 'undo-takes-all-candidates',
    what: 'an undo without an end also restores the later deletions',
    file: 'src/changes/undo/undo.ts',
    find: '(candidate) => chosen.has(candidate)',
    replace: '() => true',
  },
  {
    name: 'changes-keep-a-dropped-index',
    what: 'the change stream does not tell that an index is gone',
    file: 'src/changes/stream/definitions.ts',
    find: 'new Map([...gone, ...after])',
    replace: 'new Map([...gone.slice(0, 0), ...after])',
  },
];
