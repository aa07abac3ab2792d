/**
 * A copy of a bucket, maintained only through its change feed until the state machine restarts. It must equal the bucket
 * after each entry. The feed may refuse a request only after a snapshot was installed; the copy is then reloaded.
 */
import { fromUtf8 } from '../../../../src/codec/bytes.ts';
import type { Result } from '../../../../src/kv/requests/result.ts';
import type { StateMachine } from '../../../../src/kv/state_machine.ts';
import type { Index } from '../../../../src/log/entry.ts';
import type { SimRandom } from '../../../env/random.ts';

const EVERYTHING = new Uint8Array(0);
const LIMITS = [1, 2, 100];

type State = ReadonlyMap<string, string>;

export class FeedCopy {
  readonly #machine: StateMachine;
  readonly #bucket: string;
  readonly #random: SimRandom;
  #copy: Map<string, string>;
  /** The copy is complete up to this revision. */
  #through: Index;

  /** @param state The bucket's contents after entry `appliedIndex`. */
  constructor(machine: StateMachine, bucket: string, random: SimRandom, appliedIndex: Index, state: State) {
    this.#machine = machine;
    this.#bucket = bucket;
    this.#random = random;
    this.#through = appliedIndex;
    this.#copy = new Map(state);
  }

  /**
   * Reads the feed up to entry `appliedIndex` and checks that the copy equals `state`.
   *
   * @param mayBeRefused A snapshot was installed since the last call.
   * @throws Error if the feed is wrong.
   */
  follow(appliedIndex: Index, state: State, mayBeRefused: boolean): void {
    while (this.#through < appliedIndex) {
      const page = this.#read();
      if (page === null) {
        if (!mayBeRefused) throw new Error(`the feed from revision ${this.#through} is refused`);
        this.#through = appliedIndex;
        this.#copy = new Map(state);
        return;
      }
      if (page.through <= this.#through || page.through > appliedIndex)
        throw new Error(`a feed from revision ${this.#through} ends at ${page.through}`);
      this.#through = page.through;
      for (const [key, value] of page.changes) {
        if (value === null) this.#copy.delete(key);
        else this.#copy.set(key, value);
      }
    }
    const copied = [...this.#copy].sort().join(' ');
    const held = [...state].sort().join(' ');
    if (copied !== held) throw new Error(`a copy by the feed is ${copied} at entry ${appliedIndex}: ${held}`);
  }

  /** Reads one page. Returns null if the feed refuses. */
  #read(): { readonly through: Index; readonly changes: [string, string | null][] } | null {
    const limit = this.#random.pick(LIMITS);
    const answer = this.#machine.readLong(
      { type: 'feed', bucket: this.#bucket, since: this.#through, prefix: EVERYTHING, limit },
      0,
    );
    if (answer === 'due' || !('type' in answer)) throw new Error('a feed is answered at once');
    if (answer.type === 'error' && answer.code === 'invalid') return null;
    const [through, changes] = itemsOf(answer);
    if (through?.type !== 'count') throw new Error(`a feed is answered ${JSON.stringify(answer)}`);
    return { through: through.count, changes: itemsOf(changes).map(changeOf) };
  }
}

function changeOf(change: Result): [string, string | null] {
  const [, , key, value] = itemsOf(change);
  if (key?.type !== 'value' || key.value === null || value?.type !== 'value')
    throw new Error(`a feed tells ${JSON.stringify(change)}`);
  return [fromUtf8(key.value), value.value === null ? null : fromUtf8(value.value)];
}

function itemsOf(result: Result | undefined): readonly Result[] {
  if (result?.type !== 'list') throw new Error(`a feed is answered ${JSON.stringify(result)}`);
  return result.items;
}
