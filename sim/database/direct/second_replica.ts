/** Another replica of a direct run. It applies the whole log in the end, at once and without faults, and must come to the same state. */
import { equalBytes } from '../../../src/codec/bytes.ts';
import { StateDigest } from '../../../src/kv/state_digest.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import type { Store } from '../../../src/lsm/store.ts';
import { SimRandom } from '../../env/random.ts';
import { StoreMachine } from '../trials/storage/store_machine.ts';
import type { Setup } from './steps.ts';

const MEMTABLE_BYTES = 1 << 18;

export class SecondReplica {
  readonly #setup: Setup;
  /** The digest of each window of the log, by the window's last index. */
  readonly #digests = new Map<number, number>();

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  /** Call it between entries. @throws Error if a window has had another digest before. */
  compareDigests(digests: StateDigest): void {
    digests.settle();
    for (const { index, digest } of digests.windows) {
      const known = this.#digests.getOrInsert(index, digest);
      if (digest !== known)
        throw new Error(`the window up to entry ${index} has the digest ${digest}, but had ${known} before`);
    }
  }

  /** @throws Error */
  compareAll(log: readonly Uint8Array[], first: Store): void {
    const { seed, journal, digestWindowEntries } = this.#setup;
    const computer = new StoreMachine(new SimRandom(seed));
    const store = computer.openSoundStore('/store', { memtableBytes: MEMTABLE_BYTES, residentBytes: 0 });
    if (store !== null)
      computer.guarded(() => {
        const digests = new StateDigest(digestWindowEntries);
        const machine = new StateMachine(store, journal, 'throw', digests);
        for (const [at, entry] of log.entries()) {
          machine.apply(at + 1, entry.slice(), 'not-wanted');
          this.compareDigests(digests);
        }
        compareRecords(first, store);
      });
    if (computer.failure !== null) throw new Error(`on a second replica: ${computer.failure}`);
  }
}

function compareRecords(first: Store, second: Store): void {
  using one = first.iterator();
  using other = second.iterator();
  for (;;) {
    const [hasOne, hasOther] = [one.next(), other.next()];
    if (!hasOne && !hasOther) return;
    if (
      !hasOne ||
      !hasOther ||
      !equalBytes(one.key(), other.key()) ||
      !equalBytes(one.value(), other.value())
    )
      throw new Error(`the records differ at [${(hasOne ? one : other).key()}]`);
  }
}
