/** The clients' steps around a recovery. The generator draws most requests, so a new command meets every recovery. */

import type { SimRandom } from '../../../env/random.ts';
import { DATABASES } from '../../model/command.ts';
import { CHANNELS } from '../../model/commands/messages.ts';
import type { Action, Request } from '../../model/request.ts';
import type { Words } from '../../model/syntax.ts';
import { readsOfAll } from '../../world/oracle/reads_of_all.ts';
import type { Harness } from '../run/harness.ts';
import { drawFault } from '../search/draw_faults.ts';
import { rewrapped } from '../search/rewrap.ts';
import { StepDraws } from '../search/step_draws.ts';
import type { Step } from '../short_scenario.ts';

const FILLED_KEYS = 6;
const KEY_BYTES = [0, 0, 300];
const VALUE_BYTES = [0, 600, 600, 1200];
const SOON_MS = 10;
const LATER_MS = [50, 400, 2000];
const PLAIN_PERMILLE = 350;
const ACTIVITIES = 10;
/** About one round trip. */
const OVERLAP_US = 1500;
/** One for each half of the slots. */
const TAGS = ['{a}', '{b}'];

export class Traffic {
  readonly #harness: Harness;
  readonly #random: SimRandom;
  readonly #draws: StepDraws;
  readonly #filled: string[] = [];
  #count = 0;

  constructor(harness: Harness, random: SimRandom) {
    this.#harness = harness;
    this.#random = random;
    this.#draws = new StepDraws(harness, random, 'fast');
  }

  /** A pipeline for each node, one after the other. */
  *answered(nodes: readonly (number | 'proxy')[] = this.#runningNodes()): Iterable<Step> {
    for (const node of nodes) yield this.#pipeline(node);
  }

  /** A pipeline for each node, and by default one through the proxy or a driver. The next step does not wait for the answers. */
  *inFlight(nodes?: readonly (number | 'proxy')[]): Iterable<Step> {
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
      this.#filled.push(key);
      yield { client: `filler@${random.pick(nodes)}`, send: [requestOf(['SET', key, value])] };
    }
  }

  /** May leave clients behind that block, subscribe, cache or watch. */
  *activities(): Iterable<Step> {
    yield* this.#draws.opening();
    yield* this.#draws.steps(ACTIVITIES);
  }

  /** Any fault that the explorer draws. */
  anyFault(): Step[] {
    return drawFault(this.#harness.state, this.#random);
  }

  /** Leaves one cursor open. */
  *openScan(): Iterable<Step> {
    yield* this.fill([1]);
    yield { client: `scanner@${this.#random.pick(this.#runningNodes())}`, say: ['SCAN', 'ONCE'] };
  }

  /** Reads some keys at the moment of their expiry. Others expire amid the recovery. */
  *expiringKeys(): Iterable<Step> {
    const random = this.#random;
    const client = `timer@${random.pick(this.#runningNodes())}`;
    for (const ms of [SOON_MS, SOON_MS, SOON_MS, ...LATER_MS]) {
      const key = `${random.pick(TAGS)}timed${++this.#count}`;
      yield { client, send: [requestOf(['SET', key, 'v', 'PX', `${ms}`])] };
      if (ms !== SOON_MS) continue;
      const read = requestOf(['GET', key]);
      yield { waitMs: ms };
      yield { client, send: [random.chance(750) ? rewrapped(read, random) : read] };
    }
  }

  *acrossShards(node: number): Iterable<Step> {
    yield { client: `spanner@${node}`, send: [requestOf({ multi: this.#appends() })], overlapUs: 0 };
  }

  /** The node reads all keys from its own replicas. */
  *readAll(node: number): Iterable<Step> {
    const send = readsOfAll(this.#harness.state.oracle).map((read) => ({ ...read, level: 1000 }));
    yield { client: `reader@${node}`, send, overlapUs: 0 };
  }

  /** One request of a drawn kind needs the value of a key that `fill` has written. */
  *touchFilled(node: number): Iterable<Step> {
    const key = this.#random.pick(this.#filled);
    const words = this.#random.pick([
      ['GET', key],
      ['APPEND', key, '+'],
    ]);
    const script = { script: [words], verb: 'EVAL', through: 'call', ending: 'return' } as const;
    const action = this.#random.pick<Action>([words, script, script, { multi: [words] }]);
    yield { client: `toucher@${node}`, send: [requestOf(action)], overlapUs: 0 };
  }

  /** Its first write shows whether it was lost, repeated or reordered. A new client is held up by no earlier call. */
  #pipeline(way: number | string): Extract<Step, { send: unknown }> {
    const client = `${this.#random.pick(['b', 'c'])}${++this.#count}@${way}`;
    const key = `${this.#random.pick(TAGS)}count`;
    const first = [requestOf(['APPEND', key, `${this.#count},`]), requestOf(['GET', key])];
    // A plain pipeline travels as one batch, which a drawn one seldom does.
    const drawn = this.#random.chance(PLAIN_PERMILLE) ? [] : this.#draws.requests(client);
    const isAnnounced = way !== 'driver' && !drawn.some(({ action }) => 'watch' in action);
    const last = isAnnounced && this.#random.chance(500) ? [requestOf(['PUBLISH', CHANNELS[0], key])] : [];
    return { client, send: [...first, ...drawn, ...last] };
  }

  #appends(): Words[] {
    return TAGS.map((tag) => ['APPEND', `${tag}count`, `${++this.#count},`]);
  }

  #runningNodes(): readonly number[] {
    return this.#harness.state.world.inService().flatMap(({ id, process }) => (process.alive ? id : []));
  }
}

function requestOf(action: Action): Request {
  return { database: DATABASES[0], action };
}
