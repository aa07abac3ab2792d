/**
 * Tests vector sets and indexes over JSON values on three nodes, over the wire and under faults. Every answer is checked
 * against the model in `sim/spec/vectors`. Afterwards all indexes must catch up on their own, agree byte for byte, and leave
 * nothing behind.
 *
 * `cluster.ts` injects the faults, and `at_rest.ts` makes the final checks.
 */

import { assert } from '../../../../src/base/assert.ts';
import { rarely } from '../../../../src/base/rare.ts';
import type { SimRandom } from '../../../env/random.ts';
import { copyOf, type State } from '../../../spec/vectors/model.ts';
import { Queries, type Query } from '../../../spec/vectors/queries.ts';
import { type Command, command, INDEX_NAMES, SET_KEYS, Writes } from '../../../spec/vectors/writes.ts';
import type { DirectedRun } from '../directed_run.ts';
import { checkAtRest, checkNothingPinned } from './at_rest.ts';
import { Link, Reader, Timeline, Writer } from './clients.ts';
import { Cluster } from './cluster.ts';

const LEVELS = ['LINEARIZABLE', 'LEASE', 'STALE', 'STALE'] as const;
/** The most reads during one write. Without a limit, an outage would cost hundreds. */
const READS_PER_WRITE = 4;
/** How many expired keys one sweep deletes. The test expires this many other keys to delay the deletion of its own. */
const SWEPT_AT_ONCE = 256;
/** Searches may miss this share of the true neighbours, plus `MISSED_SPARE`. */
const MISSED_SHARE = 0.25;
const MISSED_SPARE = 15;

export function testVectors(run: DirectedRun): void {
  new VectorTest(run).run();
}

class VectorTest {
  readonly #random: SimRandom;
  readonly #cluster: Cluster;
  readonly #timeline = new Timeline();
  readonly #writes: Writes;
  readonly #queries: Queries;
  readonly #writer: Writer;
  readonly #readers: readonly Reader[];
  #readsLeft = 0;

  constructor(run: DirectedRun) {
    const { random } = run;
    this.#random = random;
    this.#cluster = new Cluster(run);
    this.#writes = new Writes(random.fork('writes'));
    this.#queries = new Queries(random.fork('queries'), this.#writes);
    const connect = (): Link[] => run.machines.map((machine) => new Link(run, machine));
    const links = connect();
    this.#readers = [...connect(), ...connect()].map((link) => new Reader(link, this.#timeline));
    this.#writer = new Writer({
      run,
      links: () => links.filter(({ machine }) => machine.node !== null && machine !== this.#cluster.impaired),
      tick: () => this.#tick(),
    });
  }

  run(): void {
    const [random, cluster] = [this.#random, this.#cluster];
    cluster.run.settle();
    const steps = random.between(12, 40);
    const indexAt = random.pick([0, random.below(steps)]);
    const churnAt = random.chance(50) ? random.below(steps) : -1;
    for (let step = 0; step < steps; step++) {
      if (random.chance(300)) cluster.strike();
      if (step === indexAt) this.#single((state) => this.#writes.ofIndex(state, INDEX_NAMES[0]));
      if (step === churnAt) this.#churn();
      this.#step();
    }
    // Disconnect the readers, some in the middle of a search.
    for (const { link } of this.#readers) link.close();
    this.#readsLeft = 0;
    cluster.heal();
    checkAtRest(cluster, this.#timeline.latest);
    this.#searchAll();
    checkNothingPinned(cluster.run);
    // No write follows this restart, so the node must open its indexes on its own.
    if (random.chance(200)) {
      cluster.restartOne();
      checkAtRest(cluster, this.#timeline.latest);
    }
    const { wanted, found } = this.#queries.recall;
    assert(wanted - found <= MISSED_SHARE * wanted + MISSED_SPARE, 'searches find most neighbours', {
      wanted,
      found,
    });
  }

  #tick(): void {
    const random = this.#random;
    for (
      let reader = random.pick(this.#readers);
      this.#readsLeft > 0 && reader.isIdle && random.chance(300);
      reader = random.pick(this.#readers)
    ) {
      this.#readsLeft--;
      reader.ask(this.#queries.any(), random.pick(LEVELS));
    }
    this.#cluster.tick();
    for (const reader of this.#readers) reader.poll();
  }

  #step(): void {
    const [random, writes] = [this.#random, this.#writes];
    const draw = random.below(100);
    if (draw < 50) this.#batch('multi', (state) => this.#mixed(state, random.between(2, 30)));
    else if (draw < 58) this.#batch('script', (state) => this.#mixed(state, random.between(1, 6)));
    else if (draw < 78) this.#single((state) => writes.small(state));
    else if (draw < 86) this.#single((state) => writes.large(state));
    else if (draw < 90) this.#single((state) => writes.ofIndex(state, random.pick(INDEX_NAMES)));
    else if (draw < 96) this.#expire();
    else {
      const commands = [...this.#mixed(copyOf(this.#timeline.latest), 4), writes.failing()];
      assert(
        this.#writer.batch(commands, random.pick(['multi', 'script'])) !== null,
        'a failing command undoes its batch',
      );
    }
  }

  /** Draws a batch of writes, mixed with a few reads that must see the batch's earlier writes. */
  #mixed(state: State, length: number): Command[] {
    const random = this.#random;
    const readPermille = random.pick([0, 0, 200]);
    return Array.from({ length }, () => {
      if (random.chance(readPermille)) {
        const { words, fits } = this.#queries.ofSet();
        const then = copyOf(state);
        // Use the read only if it cannot fail, because an error would roll the batch back.
        if (typeof state.sets.get(words[1]) === 'object' && !words.includes('ELE'))
          return { words, accepts: (answer) => fits(then, answer) };
      }
      // Only batches copy: a session would store the refusal of a node that has not heard from all members yet.
      if (random.chance(4)) return this.#writes.copy(state);
      return random.chance(8) ? this.#writes.large(state) : this.#writes.small(state);
    });
  }

  /** Changes vector sets so often in one log entry that their old records are erased by a range tombstone. */
  #churn(): void {
    rarely('one entry changes a vector set a thousand times');
    this.#batch('multi', (state) => {
      const commands = Array.from({ length: 1000 }, () => this.#writes.ofElement(state));
      const key = this.#writes.setKey();
      return this.#random.chance(500)
        ? commands
        : [...commands, command(['DEL', key], Number(state.sets.delete(key)))];
    });
  }

  /** Lets a key expire, and searches for it until it is gone. */
  #expire(): void {
    const [random, timeline, queries] = [this.#random, this.#timeline, this.#queries];
    const state = copyOf(timeline.latest);
    const isSet = state.documents.size === 0 || random.chance(200);
    const key = random.pick(isSet ? SET_KEYS : [...state.documents.keys()]);
    const terms = queries.terms(state.documents.get(key)?.vector);
    const query = isSet ? queries.searchSet(key, terms) : queries.searchIndex(INDEX_NAMES[0], terms);
    const existed = state.sets.delete(key) || state.documents.delete(key);
    timeline.states.push(state);
    const ms = random.between(1, 15);
    const expire = command(['PEXPIRE', key, ms], Number(existed));
    if (random.chance(850)) this.#writer.single(expire);
    else {
      const crowd = Array.from({ length: SWEPT_AT_ONCE }, (_none, at) =>
        command(['SET', `a${at}`, '', 'PX', ms], 'OK'),
      );
      this.#writer.batch([...crowd, expire], 'multi');
    }
    for (let tries = 0; timeline.seen < timeline.states.length - 1; tries++) {
      assert(tries < 1000, 'a key expires', { key });
      const { seen } = timeline;
      const [exists, answer] = this.#writer.ask(['EXISTS', key], query.words);
      if (exists === 0) timeline.seen = timeline.states.length - 1;
      timeline.place(query, answer, exists === 0 ? timeline.seen : seen, `while ${key} expires`);
    }
  }

  #single(draw: (state: State) => Command): void {
    const { words, fits } = this.#queries.any();
    this.#commit((state) =>
      this.#writer.single(draw(state), { words, accepts: (answer) => fits(state, answer) }),
    );
  }

  #batch(form: 'multi' | 'script', draw: (state: State) => Command[]): void {
    this.#commit((state) => {
      const refusal = this.#writer.batch(draw(state), form);
      assert(refusal === null, 'a valid batch is executed', { form, refusal });
    });
  }

  /** @param write Updates the model's next state, then sends the write to the cluster. */
  #commit(write: (state: State) => void): void {
    const timeline = this.#timeline;
    const position = timeline.states.push(copyOf(timeline.latest)) - 1;
    this.#readsLeft = READS_PER_WRITE;
    write(timeline.latest);
    timeline.seen = position;
    const ends = this.#cluster.run.machines.flatMap(({ node }) => node?.groupLog.lastIndex ?? []);
    // The entry is committed, so the longer of any two logs contains it.
    if (ends.length > 1) timeline.commits.push({ index: Math.max(...ends), position });
  }

  /** Reads every collection whole, and searches its finished index. */
  #searchAll(): void {
    const [timeline, queries] = [this.#timeline, this.#queries];
    const { sets, indexes } = timeline.latest;
    const whole = { ...queries.terms(), count: 1000, below: null };
    const all: Query[] = [whole, queries.terms(), queries.terms()].flatMap((terms) => [
      ...[...sets.keys()].map((key) => queries.searchSet(key, terms)),
      ...[...indexes.keys()].map((name) => queries.searchIndex(name, terms)),
    ]);
    for (const query of all)
      timeline.place(query, this.#writer.ask(query.words)[0], timeline.seen, 'at rest');
  }
}
