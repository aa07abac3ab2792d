/** Planted bugs in the follower, the standby, its promotion and the change stream. */
import type { Mutant } from '../mutant.ts';

const TOOL = 'src/backup';
const VIEWS = 'src/standby/views';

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
    file: `${TOOL}/changes/change_stream.ts`,
    find: '    yield* this.#options.sink.confirm();\n    if (this.#isInterrupted',
    replace: '    if (this.#isInterrupted',
  },
];
