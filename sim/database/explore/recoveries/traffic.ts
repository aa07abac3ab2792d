/** The clients' steps around a recovery. The generator draws most requests, so a new command meets every recovery. */

import type { SimRandom } from '../../../env/random.ts';
import { DATABASES } from '../../model/command.ts';
import type { Request } from '../../model/request.ts';
import type { Words } from '../../model/syntax.ts';
import { readsOfAll } from '../../world/oracle/reads_of_all.ts';
import type { Harness } from '../run/harness.ts';
import { StepDraws } from '../search/step_draws.ts';
import type { Step } from '../short_scenario.ts';

const FILLED_KEYS = 6;
const KEY_BYTES = [0, 0, 300];
const VALUE_BYTES = [0, 600, 600, 1200];
/** About one round trip. */
const OVERLAP_US = 1500;
/** One for each half of the slots. */
const TAGS = ['{a}', '{b}'];

export class Traffic {
  readonly #harness: Harness;
  readonly #random: SimRandom;
  readonly #draws: StepDraws;
  #count = 0;

  constructor(harness: Harness, random: SimRandom) {
    this.#harness = harness;
    this.#random = random;
    this.#draws = new StepDraws(harness, random, 'fast');
  }

  /** A pipeline for each node, one after the other. */
  *answered(nodes = this.#runningNodes()): Iterable<Step> {
    for (const node of nodes) yield this.#pipeline(node);
  }

  /** A pipeline for each node, and by default one through the proxy or a driver. The next step does not wait for the answers. */
  *inFlight(nodes?: readonly number[]): Iterable<Step> {
    const random = this.#random;
    const ways = nodes ?? [random.pick(['proxy', 'driver']), ...this.#runningNodes()];
    for (const way of ways) yield { ...this.#pipeline(way), overlapUs: random.below(OVERLAP_US) };
  }

  /** Enough data for several tables, segments and chunks, in keys and values of all sizes. */
  *fill(nodes = this.#runningNodes()): Iterable<Step> {
    const random = this.#random;
    for (let left = FILLED_KEYS; left > 0; left--) {
      const key = `${random.pick(TAGS)}fill${++this.#count}`.padEnd(random.pick(KEY_BYTES), '_');
      const value = '_'.repeat(random.pick(VALUE_BYTES));
      yield { client: `filler@${random.pick(nodes)}`, send: [requestOf(['SET', key, value])] };
    }
  }

  *acrossShards(node: number): Iterable<Step> {
    const multi = TAGS.map((tag) => ['APPEND', `${tag}count`, `${++this.#count},`]);
    yield { client: `spanner@${node}`, send: [{ database: DATABASES[0], action: { multi } }], overlapUs: 0 };
  }

  /** The node reads all keys from its own replicas. */
  *readAll(node: number): Iterable<Step> {
    const send = readsOfAll(this.#harness.state.oracle).map((read) => ({ ...read, level: 1000 }));
    yield { client: `reader@${node}`, send, overlapUs: 0 };
  }

  /** Its first write shows whether it was lost, repeated or reordered. A new client is held up by no earlier call. */
  #pipeline(way: number | string): Extract<Step, { send: unknown }> {
    const client = `${this.#random.pick(['b', 'c'])}${++this.#count}@${way}`;
    const key = `${this.#random.pick(TAGS)}count`;
    const first = [requestOf(['APPEND', key, `${this.#count},`]), requestOf(['GET', key])];
    return { client, send: [...first, ...this.#draws.requests(client)] };
  }

  #runningNodes(): readonly number[] {
    return this.#harness.state.world.inService().flatMap(({ id, process }) => (process.alive ? id : []));
  }
}

function requestOf(action: Words): Request {
  return { database: DATABASES[0], action };
}
