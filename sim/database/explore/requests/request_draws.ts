/** Draws the steps of one kind of request at one entrance. Commands come from the model's table, so a new one joins by itself. */

import type { SimRandom } from '../../../env/random.ts';
import { DATABASES, type Trait } from '../../model/command.ts';
import { CHANNELS } from '../../model/commands/messages.ts';
import { Generator } from '../../model/generator.ts';
import { hasAny, keysOfFamily } from '../../model/mix.ts';
import type { Action, Request, Script } from '../../model/request.ts';
import type { Words } from '../../model/syntax.ts';
import { FAMILIES, parse, type Row, TABLE } from '../../model/table.ts';
import type { Harness } from '../run/harness.ts';
import type { Step } from '../short_scenario.ts';

/** These need a connection or a cluster of their own, or are a kind of request by themselves. */
const APART: readonly Trait[] = [
  'alone',
  'blocks',
  'flushes-all',
  'not-in-script',
  'only-in-script',
  'random',
  'unsplit',
];
const ROWS_OF_FAMILIES = FAMILIES.filter(({ type }) => type !== null)
  .map((family) => TABLE.filter((row) => row.family === family && !hasAny(row, APART)))
  .filter((rows) => new Set(rows.map(({ access }) => access)).size === 2);
const POPS = TABLE.filter((row) => hasAny(row, ['blocks']) && row.family.type !== 'stream');
const FIRST_WRITES = 8;
/** The proxy has left a silent node by then. */
const REPEATED_MS = 1200;
const LIST_ITEMS = 16;
/** So many keys of this length are more than a shard lists at once. */
const LISTED_KEYS = 12;
const LONG_KEY_BYTES = 200;
/** One for each half of the slots. */
const TAGS = ['{a}', '{b}'];

/** All requests of a run use one family, on a few keys. */
interface Shared {
  readonly rows: readonly Row[];
  readonly keys: readonly string[];
  readonly generator: Generator;
  readonly connected: Set<string>;
  count: number;
  scripts: number;
}

const sharedOfRun = (): { value?: Shared } => ({});

export class RequestDraws {
  readonly #random: SimRandom;
  readonly #shared: Shared;
  readonly #way: string;
  /** The key of its pops. */
  readonly #queue: string;
  #pop: Words | undefined;
  /** The client that `connect` has left for the first request. */
  #idle: string | null = null;

  constructor(harness: Harness, random: SimRandom, kind: string, way: string) {
    const shared = harness.once(sharedOfRun);
    if (shared.value === undefined) {
      const rows = random.pick(ROWS_OF_FAMILIES);
      const [{ family }, { latest }] = [rows[0], harness.state.oracle];
      const generator = new Generator({ random, latest, without: APART, chosen: [family] });
      shared.value = {
        rows,
        keys: keysOfFamily(family, 2),
        generator,
        connected: new Set(),
        count: 0,
        scripts: 0,
      };
    }
    this.#random = random;
    this.#shared = shared.value;
    this.#way = way;
    this.#queue = `${kind}-${++shared.value.count}`;
  }

  /** The proxy and the driver get their connections, and the keys some contents. */
  *connect(): Iterable<Step> {
    const { connected } = this.#shared;
    // The proxy relays a new client's settings in calls of their own, which would take the fault in place of the request.
    if (connected.has(this.#way) && this.#way !== 'proxy') return;
    const writes = Array.from({ length: connected.size === 0 ? FIRST_WRITES : 0 }, () =>
      this.command('write'),
    );
    connected.add(this.#way);
    const client = this.#client();
    yield { client, send: [this.append(), ...writes].map(requestOf) };
    this.#idle = client;
  }

  /** The next step does not wait for the answers. */
  send(...actions: Action[]): Step {
    return this.#sendAt(this.#way, actions);
  }

  command(access: Row['access']): Words {
    const { rows, keys, generator } = this.#shared;
    return generator.commandOf(this.#random.pick(rows.filter((row) => row.access === access)), keys);
  }

  /** Its key shows whether it was lost, repeated or reordered. */
  append(tag = this.#random.pick(TAGS)): Words {
    return ['APPEND', `${tag}count`, `${++this.#shared.count},`];
  }

  write(): Words {
    return this.#random.chance(400) ? this.append() : this.command('write');
  }

  script(): Script {
    const script = [this.append(), this.command('write'), this.command('read')];
    const verb = this.#random.pick(['EVAL', 'EVALSHA'] as const);
    // No client sends EVALSHA before the source is known.
    return { script, verb: this.#shared.scripts++ === 0 ? 'EVAL' : verb, through: 'pcall', ending: 'return' };
  }

  transaction(): Action {
    const commands = TAGS.map((tag) => this.append(tag));
    return this.#way === 'driver'
      ? { guards: [], success: commands, failure: [] }
      : { multi: [...commands, this.command('write')] };
  }

  /** A list, a string and some long keys in each half of the slots. */
  fillLong(): Step {
    const items = Array.from({ length: LIST_ITEMS }, () => `item ${++this.#shared.count}`);
    const writes = TAGS.flatMap((tag) => [
      ['RPUSH', tag + this.#queue, ...items],
      ['SET', `${tag}long`, items.join()],
      [
        'MSET',
        ...items
          .slice(0, LISTED_KEYS)
          .flatMap((_item, at) => [`listed${tag}${at}`.padEnd(LONG_KEY_BYTES, '.'), 'v']),
      ],
    ]);
    return { client: 'filler@1', send: writes.map(requestOf) };
  }

  /** A write that answers a bitmap in pieces, between changes of that bitmap. */
  *takeBitmap(): Iterable<Step> {
    const key = this.#random.pick(TAGS) + this.#queue;
    const change = (): Words => ['SETBIT', key, `${this.#random.between(400, 800)}`, '1'];
    const take = this.#random.pick([
      ['GETDEL', key],
      ['GETEX', key, 'PX', '900000'],
      ['GETSET', key, 'new'],
      ['SET', key, 'new', 'NX', 'GET'],
    ]);
    yield { client: 'filler@1', send: [requestOf(change())] };
    yield this.send(take);
    // One of them comes between the write and its repeat.
    for (const waitMs of [1, 4]) yield* [{ waitMs }, this.#sendAt('1', [change()])];
  }

  /** Two of both shards, and one of each. The proxy sends all but KEYS to a node that has the answer. */
  longReads(): Words[] {
    const strings = TAGS.map((tag) => `${tag}long`);
    return [
      ['KEYS', 'listed*'],
      ['MGET', ...strings, ...strings],
      ...TAGS.map((tag) => ['LRANGE', tag + this.#queue, '0', '-1']),
    ];
  }

  /** A new client waits for an element. */
  wait(way = this.#way): Step {
    return this.#sendAt(way, [this.#drawnPop()]);
  }

  /** A wait outlasts a fault, so its element may come before or after its call is repeated. */
  pause(): Step {
    return { waitMs: this.#random.pick([0, REPEATED_MS]) };
  }

  wake(): Step {
    const item = `m${++this.#shared.count}`;
    const isSorted = parse(this.#drawnPop()).row.family.type === 'zset';
    const push = isSorted ? ['ZADD', this.#queue, '1', item] : ['RPUSH', this.#queue, item];
    return this.#sendAt(this.#random.pick(['1', '2']), [push]);
  }

  subscribe(): Step {
    return { client: this.#client(), say: ['SUBSCRIBE', CHANNELS[0]] };
  }

  publish(): Step {
    const way = this.#way === 'driver' ? '3' : this.#way;
    return this.#sendAt(way, [this.append(), ['PUBLISH', CHANNELS[0], 'news']]);
  }

  #sendAt(way: string, actions: readonly Action[]): Step {
    return { client: this.#client(way), send: actions.map(requestOf), overlapUs: 0 };
  }

  /** A new client is held up by no earlier call. A driver never is. */
  #client(way = this.#way): string {
    const idle = way === this.#way ? this.#idle : null;
    if (idle !== null) this.#idle = null;
    return idle ?? `c${way === 'driver' ? '' : ++this.#shared.count}@${way}`;
  }

  #drawnPop(): Words {
    const fixed: Record<string, string> = {
      timeout: this.#random.pick(['0', '0', '1']),
      destination: `done-${this.#queue}`,
    };
    this.#pop ??= parse(
      this.#shared.generator.commandOf(this.#random.pick(POPS), [this.#queue]),
    ).args.list.map(({ slot, word }) => fixed[slot ?? ''] ?? word);
    return this.#pop;
  }
}

function requestOf(action: Action): Request {
  return { database: DATABASES[0], action };
}
