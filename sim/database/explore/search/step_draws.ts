/**
 * Draws steps while a scenario runs, so that they name what the model holds by then: a member that exists, the key that a client
 * waits for or has cached, the moment at which something expires. Each instance uses only some activities (swarm testing).
 */

import type { SimRandom } from '../../../env/random.ts';
import { DATABASES, type Family } from '../../model/command.ts';
import { DOCUMENTS } from '../../model/commands/documents.ts';
import { SEARCH } from '../../model/commands/search.ts';
import { PATHS } from '../../model/commands/search_scan.ts';
import { VECTORS } from '../../model/commands/vectors.ts';
import { Database, TimedFields } from '../../model/database.ts';
import { Generator } from '../../model/generator.ts';
import { drawMistake, withLongKey } from '../../model/mistakes.ts';
import { hasAny, keysOfFamily } from '../../model/mix.ts';
import { commandsIn, hasTrait, keysIn, type Request, type Script } from '../../model/request.ts';
import type { Words } from '../../model/syntax.ts';
import { FAMILIES, parse, TABLE } from '../../model/table.ts';
import { TYPED_ROWS } from '../../world/audit/typed_calls.ts';
import { blocks } from '../../world/oracle/call.ts';
import type { Harness } from '../run/harness.ts';
import type { Line } from '../run/line.ts';
import { readsFromNow } from '../run/sendable.ts';
import { hasSetting } from '../run/settings.ts';
import { CLIENT_ACTS, entranceOf, type Setup, type Step } from '../short_scenario.ts';
import { type ListedTalk, parseTalk, TALKS, TOPICS } from '../talks/all.ts';
import { SUBSCRIPTIONS } from '../talks/clients/subscriptions.ts';
import { TRACKING } from '../talks/clients/tracking.ts';
import { COPIES } from '../talks/exchange/copies.ts';
import { CLUSTER_REPORTS } from '../talks/reports/cluster_reports.ts';
import { NODE_REPORTS } from '../talks/reports/node_reports.ts';
import type { Topic } from '../talks/talk.ts';
import { drawFault, drawLostCall, drawOperation } from './draw_faults.ts';
import type { Speed } from './draw_setup.ts';
import { rewrapped } from './rewrap.ts';

type Activity = () => Iterable<Step>;

const BLOCKING = TABLE.filter(({ traits }) => traits.includes('blocks'));
const KEYED = FAMILIES.filter(({ type }) => type !== null);
/** Each appears once for every five of its commands. */
const BY_SIZE = KEYED.flatMap((family) => Array<Family>(Math.ceil(family.commands.length / 5)).fill(family));
const [DATABASE] = DATABASES;
const PING: Request = { database: DATABASE, action: { inert: [['PING']], answer: 'PONG' } };

export class StepDraws {
  readonly #harness: Harness;
  readonly #random: SimRandom;
  readonly #generator: Generator;
  readonly #clients: readonly string[];
  /** Each appears as often as its weight says. */
  readonly #activities: Activity[];
  readonly #overlapPermille: number;
  readonly #pipelineMax: number;
  /** The client with limited rights, if there is one. */
  readonly #rules: Words | undefined;

  /** @param earlier The steps that these join. Their clients and families mostly stay. */
  constructor(harness: Harness, random: SimRandom, speed: Speed, earlier: readonly Step[] = []) {
    const { state } = harness;
    const used = earlier.flatMap((step) =>
      'send' in step ? step.send.flatMap(({ action }) => commandsIn(action)) : [],
    );
    const known = used.map((words) => parse(words).row.family).filter(({ type }) => type !== null);
    const chosen = Array.from({ length: random.pick([1, 1, 2, 3]) }, () =>
      random.pick(
        known.length > 0 && random.chance(850)
          ? known
          : hasSetting(state.setup, 'vector-workers')
            ? [VECTORS, DOCUMENTS, SEARCH]
            : BY_SIZE,
      ),
    );
    this.#harness = harness;
    this.#random = random;
    this.#generator = new Generator({
      random,
      latest: state.oracle.latest,
      without: [
        ...(state.setup.splits === undefined ? [] : (['unsplit'] as const)),
        ...(state.setup.revision === undefined ? [] : (['newest'] as const)),
      ],
      chosen,
    });
    const named = earlier.flatMap((step) => ('client' in step ? step.client : []));
    this.#clients = ['a', 'b', 'c'].map((name) =>
      named.length > 0 && random.chance(750) ? random.pick(named) : drawClient(name, state.setup, random),
    );
    this.#overlapPermille = random.pick([0, 0, 300, 800]);
    this.#pipelineMax = random.pick(speed === 'fast' ? [2, 6, 12] : [1, 4, 6]);
    this.#rules = random.chance(120) ? this.#generator.user() : undefined;
    const topics = earlier.flatMap((step) => ('say' in step ? parseTalk(step.say).row.topic : []));
    const faultPermille = speed === 'fast' ? 0 : 700;
    const optional: [permille: number, Activity][] = [
      [200, () => this.#block()],
      [150, () => this.#cache()],
      [150, () => this.#publish()],
      [100, () => this.#err()],
      [400, () => this.#wait()],
      [150, () => this.#retry()],
      [chosen.includes(SEARCH) ? 800 : 0, () => this.#searchExpired()],
      [state.setup.splits ? 500 : 150, () => this.#crowd()],
      [150, () => [{ client: random.pick(this.#clients), act: random.pick(CLIENT_ACTS) }]],
      [faultPermille, () => drawFault(state, random)],
      [state.setup.spares ? 1000 : 150 + faultPermille / 3, () => drawOperation(state, random)],
      ...TOPICS.map((topic): [number, Activity] => [
        topics.includes(topic) ? 600 : topic === COPIES ? 300 : 130,
        () => this.#converse(topic),
      ]),
    ];
    this.#activities = [
      ...Array<Activity>(random.pick([2, 4, 8])).fill(() => this.#send()),
      ...optional.flatMap(([permille, activity]) =>
        random.chance(permille) ? Array<Activity>(random.between(1, 3)).fill(activity) : [],
      ),
    ];
  }

  /** Subscribes to the events, if the cluster sends any. */
  *opening(): Iterable<Step> {
    const { setup } = this.#harness.state;
    if (setup.events !== undefined)
      yield { client: drawClient('e', setup, this.#random), say: ['PSUBSCRIBE', '__key*'] };
    if (this.#random.chance(50)) yield { client: 'z@1', say: ['AGE', '254'] };
    for (const client of this.#clients) if (this.#random.chance(250)) yield { client, say: ['HELLO', '3'] };
  }

  /** Asks whether the cluster serves beside its faults, and what it reports before and after they heal. */
  *closing(): Iterable<Step> {
    const random = this.#random;
    if (random.chance(300)) yield { client: 'z@1', say: ['SERVE'] };
    if (random.chance(400) && this.#harness.state.isDisturbed) {
      yield { heal: true };
      yield* new StepDraws(this.#harness, random, 'fast').steps(random.pick([0, 4, 8]));
    }
    for (const topic of [CLUSTER_REPORTS, NODE_REPORTS, COPIES])
      if (random.chance(250)) yield* this.#converse(topic);
  }

  *steps(activities: number): Iterable<Step> {
    for (let left = activities; left > 0; left--) yield* this.#random.pick(this.#activities)();
  }

  /** Steps like this one, with other arguments or from other clients. */
  *alike(step: Step): Iterable<Step> {
    const [random, generator] = [this.#random, this.#generator];
    if ('say' in step) yield* this.#converse(parseTalk(step.say).row.topic);
    if (!('send' in step)) return;
    const commands = step.send
      .flatMap(({ action }) => commandsIn(action))
      .map(parse)
      .filter(({ row, keys }) => keys.length > 0 && !hasAny(row, ['blocks', 'only-in-script']));
    for (let left = commands.length === 0 ? 0 : random.pick([2, 6]); left > 0; left--) {
      const requests = Array.from({ length: 6 }, () => {
        const { row, keys } = random.pick(commands);
        const request = { database: DATABASE, action: generator.commandOf(row, keys) };
        return [random.chance(200) ? rewrapped(request, random) : request, ...generator.inspection()];
      });
      yield this.#sending(random.chance(700) ? step.client : this.#freeClient(), requests.flat());
    }
  }

  /** Some get a command before them that the node answers by itself, and that must not wait for them. */
  #sending(client: string, requests: readonly Request[]): Step {
    const random = this.#random;
    const send = requests.flatMap((request) =>
      random.chance(hasTrait(request.action, 'blocks') && !readsFromNow(request) ? 200 : 20) && !request.rules
        ? [PING, request]
        : request,
    );
    return {
      client,
      send,
      ...(random.chance(this.#overlapPermille) && { overlapUs: random.below(random.pick([1, 1500, 6000])) }),
    };
  }

  #lineOf(client: string): Line | undefined {
    return this.#harness.lines.find(({ label }) => label.startsWith(`${client}-`));
  }

  /** Mostly one that can send now. */
  #freeClient(): string {
    const isFree = (client: string): boolean => {
      const line = this.#lineOf(client);
      return !client.endsWith('sentinel') && !(line?.isListening || line?.monitor || line?.oldestCall);
    };
    const free = this.#clients.filter((client) => isFree(client) || this.#random.chance(100));
    return free.length > 0
      ? this.#random.pick(free)
      : drawClient('d', this.#harness.state.setup, this.#random);
  }

  *#send(client = this.#freeClient()): Iterable<Step> {
    yield this.#sending(client, this.requests(client));
  }

  /** One pipeline. A client whose name begins with `a` may have limited rights, and one with `b` a session. */
  requests(client: string): Request[] {
    const [random, generator] = [this.#random, this.#generator];
    const isDriver = entranceOf(client).way === 'driver';
    const way = isDriver ? 'driver' : client.startsWith('b') ? 'session' : 'connection';
    const rules = client.startsWith('a') ? this.#rules : undefined;
    const requests: Request[] = [];
    let isWatching = (this.#lineOf(client)?.order.watches.length ?? 0) > 0;
    for (let left = random.between(1, this.#pipelineMax); left > 0; left--) {
      const request =
        isDriver && random.chance(400)
          ? generator.requestAmong(TYPED_ROWS)
          : generator.request(way, isWatching, rules);
      requests.push(request, ...generator.inspection());
      if ('watch' in request.action) break;
      isWatching = false;
    }
    return requests;
  }

  /** A request or an answer of the proxy or a driver is lost or late, so they repeat it. That needs no election. */
  *#retry(): Iterable<Step> {
    const random = this.#random;
    const client = random.pick(['r@proxy', 'r@proxy', 'r@driver']);
    for (let left = random.between(2, 6); left > 0; left--) {
      yield drawLostCall(random);
      yield* this.#send(client);
    }
  }

  /** Several clients send at once, so that their requests meet in batches, rounds and queues for locks. */
  *#crowd(): Iterable<Step> {
    const random = this.#random;
    const [, way] = random.pick(this.#clients).split('@');
    const wrappedPermille = random.pick([0, 500, 1000]);
    for (let left = random.between(3, 6); left > 0; left--) {
      const client = random.chance(700)
        ? `m${left}@${way}`
        : drawClient(`m${left}`, this.#harness.state.setup, random);
      const send = Array.from({ length: random.between(1, 3) }, () => this.#generator.request('driver')).map(
        (request) => (random.chance(wrappedPermille) ? rewrapped(request, random) : request),
      );
      yield { client, send, ...(left > 1 && { overlapUs: random.below(random.pick([1, 1, 1500])) }) };
    }
  }

  /** Blocks one more client, often like an earlier one, or wakes one. */
  *#block(): Iterable<Step> {
    const [random, harness] = [this.#random, this.#harness];
    const blocked = harness.waitingCalls
      .filter(blocks)
      .map(({ request: { database, action } }) => ({ database, action }));
    const waker = blocked.length > 0 && random.chance(500) && this.#generator.wakerOf(random.pick(blocked));
    if (waker) {
      const [words] = commandsIn(waker.action);
      const script: Script = { script: [words], verb: 'EVAL', through: 'call', ending: 'return' };
      const action = random.pick([
        words,
        words,
        script,
        { multi: [words, words] },
        { multi: [words, ['DEL', ...keysIn(words)]] },
      ]);
      yield this.#sending(this.#freeClient(), [
        { ...waker, action },
        ...(random.chance(200) ? blocked.slice(0, 1) : []),
      ]);
      return;
    }
    const [waiter] = harness.lines
      .filter(({ oldestCall }) => oldestCall)
      .map(({ label }) => label.replace(/-\d+$/, ''));
    if (waiter !== undefined && random.chance(250)) {
      const other = waiter.replace(/^\w+/, 'u');
      yield random.pick<Step>([
        { client: waiter, act: random.pick(['leave', 'half-close']) },
        { client: other, say: ['CLIENT', 'UNBLOCK', waiter, random.pick(['TIMEOUT', 'ERROR'])] },
        { client: other, say: ['CLIENT', 'KILL', waiter] },
      ]);
      return;
    }
    const request = blocked.length > 0 && random.chance(600) ? random.pick(blocked) : this.#blocking();
    const [words] = commandsIn(request.action);
    if (words[0] === 'XREADGROUP')
      yield {
        client: this.#freeClient(),
        send: keysIn(words).map((key) => ({
          ...request,
          action: ['XGROUP', 'CREATE', key, words[2], '$', 'MKSTREAM'],
        })),
      };
    yield this.#sending(drawClient(`w${blocked.length}`, harness.state.setup, random), [request]);
  }

  #blocking(): Request {
    const random = this.#random;
    const row = random.pick(BLOCKING);
    const words = this.#generator.commandOf(row, keysOfFamily(row.family, 3));
    const waitMs = random.pick([0, 0, 0, 150, 1200]);
    const changed: Record<string, string> = {
      timeout: `${waitMs / 1000}`,
      blockMs: `${waitMs}`,
      ...(random.chance(600) && { awaitedId: '$' }),
    };
    return {
      database: DATABASE,
      action: parse(words).args.list.map(({ slot, word }) => changed[slot ?? ''] ?? word),
    };
  }

  *#cache(): Iterable<Step> {
    const random = this.#random;
    const client = this.#clients[2];
    if (!this.#lineOf(client)?.cache) {
      yield { client, say: ['HELLO', '3'] };
      yield* this.#say(TRACKING, client, 2);
    }
    const mode = this.#lineOf(client)?.cache?.tracking.mode;
    if (mode?.startsWith('opt'))
      yield { client, say: ['CLIENT', 'CACHING', mode === 'optin' ? 'YES' : 'NO'] };
    const reads = this.#generator.keys
      .filter(() => random.chance(600))
      .map((key) => this.#generator.readOf(DATABASE, key));
    yield this.#sending(
      client,
      reads.map((read) => (random.chance(400) ? rewrapped(read, random) : read)),
    );
  }

  *#publish(): Iterable<Step> {
    const { deliveries, state } = this.#harness;
    if (deliveries.subscriptions.length < 2 || this.#random.chance(200))
      yield* this.#say(SUBSCRIPTIONS, drawClient('s', state.setup, this.#random), 3);
    yield this.#sending(
      this.#freeClient(),
      this.#generator.announcedCommands().slice(-this.#random.between(1, 3)),
    );
  }

  *#err(): Iterable<Step> {
    const random = this.#random;
    const [words] = commandsIn(this.#generator.request('store').action);
    const mistakes = [
      words && withLongKey(words, random),
      ...Array.from({ length: 12 }, () => drawMistake(random)),
    ];
    const client = this.#freeClient();
    // A refused EXEC may end a watch.
    if (this.#lineOf(client)?.order.watches.length) return;
    yield {
      client,
      send: mistakes.flatMap((one) =>
        one ? { database: DATABASE, action: { inert: [one], answer: null } } : [],
      ),
    };
  }

  /** Often until just before or after the next expiry. */
  *#wait(): Iterable<Step> {
    const { oracle, world } = this.#harness.state;
    const times = oracle
      .latest()
      .all()
      .flatMap(({ expiresAtMs, content }) => [
        expiresAtMs ?? 0,
        ...(content instanceof TimedFields ? content.expiries.values() : []),
      ]);
    const soon = times
      .map((ms) => Math.floor(ms - world.machine(1).clock.wallMs()))
      .filter((ms) => ms > 2 && ms < 2500);
    const random = this.#random;
    yield {
      waitMs:
        soon.length > 0 && random.chance(700)
          ? random.pick(soon) + random.between(-2, 1)
          : random.pick([2, 10, 10, 50, 50, 300, 300, 1200, random.pick([1200, 4000, 12_000])]),
    };
  }

  /** A read by itself would wait for the sweep. After a write in its pipeline, a search meets what has just expired. */
  *#searchExpired(): Iterable<Step> {
    const client = this.#freeClient();
    const stored = new Database(this.#harness.state.oracle.latest(), DATABASE).all();
    const searches = [1, 2].flatMap(() => this.#generator.readsAfter(DATABASE, []));
    if (searches.length === 0) return;
    const expiries = stored
      .filter(() => this.#random.chance(500))
      .map(({ key, type }) =>
        type === 'hash' && this.#random.chance(700)
          ? ['HPEXPIRE', key, '5', 'FIELDS', '2', PATHS.HASH.T, PATHS.HASH.N]
          : ['PEXPIRE', key, '5'],
      );
    if (expiries.length === 0) return;
    yield { client, send: expiries.map((action) => ({ database: DATABASE, action })) };
    yield { waitMs: 7 };
    yield { client, send: [{ database: DATABASE, action: ['SET', 'later', 'v'] }, ...searches] };
  }

  *#converse(topic: Topic): Iterable<Step> {
    for (let left = this.#random.between(1, 5); left > 0; left--) yield* this.#say(topic);
  }

  /** @param rows Only so many of the topic's first rows are drawn. */
  *#say(topic: Topic, given?: string, rows = topic.rows.length): Iterable<Step> {
    yield* this.saying(this.#random.pick(TALKS.filter((row) => row.topic === topic).slice(0, rows)), given);
  }

  *saying({ grammar, ways, topic }: ListedTalk, given?: string): Iterable<Step> {
    const [random, { lines, state }] = [this.#random, this.#harness];
    const connected = lines.flatMap(({ label }) => /^(\w\d*@.*)-\d+$/.exec(label)?.[1] ?? []);
    let client = given ?? random.pick([...this.#clients, ...connected]);
    if (given === undefined && (!ways.includes(entranceOf(client).way) || random.chance(250))) {
      const [way, node] = [random.pick(ways), random.between(1, state.setup.nodes)];
      client = `t@${way === 'proxy' ? way : way === 'node' ? node : `${node}:${way}`}`;
    }
    const keys = new Database(state.oracle.latest(), DATABASE).all().map(({ key }) => key);
    const neighbours = connected.filter((other) => entranceOf(other).node === entranceOf(client).node);
    const slots: Topic['slots'] = {
      ...topic.slots,
      client: [client, ...neighbours],
      key: keys.length > 0 ? keys : this.#generator.keys,
    };
    yield {
      client,
      say: grammar.draw({
        random,
        word: (slot) => random.pick(slots[slot]),
        repeats: () => random.pick([1, 1, 2, 3]),
      }),
    };
  }
}

export function drawClient(name: string, { nodes }: Setup, random: SimRandom): string {
  const node = random.between(1, nodes);
  return `${name}@${random.pick([node, node, node, node, `${node}:cluster`, 'proxy', 'proxy', 'proxy', 'driver'])}`;
}
