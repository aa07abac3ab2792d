/**
 * The **requests** that are broken at every point: each kind, at each entrance. Their commands come from the model's table, so a
 * new command joins by itself. A row states no expected answer: the oracle and the checks of every run judge it.
 */

import type { SimRandom } from '../../../env/random.ts';
import { DATABASES, type Trait } from '../../model/command.ts';
import { CHANNELS } from '../../model/commands/messages.ts';
import { Generator } from '../../model/generator.ts';
import { hasAny, keysOfFamily } from '../../model/mix.ts';
import { type Action, keysIn, type Request, type Script } from '../../model/request.ts';
import type { Words } from '../../model/syntax.ts';
import { FAMILIES, parse, type Row, TABLE } from '../../model/table.ts';
import { readsOfAll } from '../../world/oracle/reads_of_all.ts';
import type { Subject } from '../recoveries/play_recovery.ts';
import type { Harness } from '../run/harness.ts';
import type { Setup, Step } from '../short_scenario.ts';

/** Node 1 leads at first. A hunt takes all at once, so that one fault meets them all. */
const ENTRANCES = {
  leader: ['1'],
  follower: ['2'],
  driver: ['driver'],
  proxy: ['proxy'],
  all: ['2', 'proxy', 'driver', '1'],
};

const WHOLE: Setup = { nodes: 3 };
const SPLIT: Setup = { nodes: 3, splits: [8000] };
/** These need a connection or a cluster of their own, or are a kind of their own here. */
const APART: readonly Trait[] = [
  'alone',
  'blocks',
  'flushes-all',
  'not-in-script',
  'only-in-script',
  'random',
  'unsplit',
];
const FIRST_WRITES = 8;
const LONG_ANSWER_ITEMS = 12;
/** One for each half of the slots. */
const TAGS = ['{a}', '{b}'];

interface Kind {
  readonly name: string;
  readonly setups?: readonly Setup[];
  /** What each entrance's clients do first. */
  readonly before?: (draws: RequestDraws, way: string) => Iterable<Step>;
  readonly request: (draws: RequestDraws, way: string) => Iterable<Step>;
  /** What follows the fault. By default, the same request from a new client. */
  readonly after?: (draws: RequestDraws, way: string) => Iterable<Step>;
}

const KINDS: readonly Kind[] = [
  { name: 'write', request: (draws, way) => [draws.send(way, [draws.write()])] },
  { name: 'read', request: (draws, way) => [draws.send(way, [draws.command('read')])] },
  {
    name: 'batch',
    // Its writes take several entries, and these several messages.
    setups: [WHOLE, WHOLE, SPLIT].map((setup) => ({
      ...setup,
      tiny: ['entry-chunk'],
      maybes: { 'short-append': 1000 },
    })),
    request: (draws, way) => [
      draws.send(way, [
        draws.append(),
        draws.write(),
        draws.script(),
        draws.command('read'),
        draws.append(),
        draws.append(),
      ]),
    ],
  },
  { name: 'script', request: (draws, way) => [draws.send(way, [draws.script()])] },
  {
    name: 'long-answer',
    setups: [WHOLE, SPLIT].map((setup) => ({ ...setup, tiny: ['answer-piece'] })),
    before: (draws, way) => [draws.fillList(way)],
    request: (draws, way) => [draws.send(way, [['LRANGE', listOf(way), '0', '-1'], ...draws.dump()])],
  },
  {
    name: 'pop-waits',
    request: (draws, way) => [draws.wait(way, way)],
    *after(draws, way) {
      yield draws.wait(way, '3');
      yield* draws.wake(way);
      yield* draws.wake(way);
    },
  },
  {
    name: 'pop-wakes',
    *before(draws, way) {
      yield draws.wait(way, way);
      yield { waitMs: 10 };
      yield draws.wait(way, '3');
      yield { waitMs: 10 };
    },
    request: (draws, way) => draws.wake(way),
  },
  {
    name: 'subscription',
    request: (_draws, way) => [subscribe(way)],
    after: (draws, way) => [draws.publish(way)],
  },
  {
    name: 'message',
    before: (_draws, way) => [subscribe(way)],
    request: (draws, way) => [draws.publish(way)],
  },
  {
    name: 'transaction',
    setups: [SPLIT],
    request: (draws, way) => [draws.send(way, [draws.transaction(way)])],
  },
];

export const REQUESTS: readonly Subject[] = KINDS.flatMap((kind) =>
  Object.entries(ENTRANCES).map(([entrance, ways]) => requestOf(kind, entrance, ways)),
);

export const REQUESTS_AT_ALL_ENTRANCES = REQUESTS.filter(({ name }) => name.endsWith('@all'));

function requestOf(kind: Kind, entrance: string, ways: readonly string[]): Subject {
  const { name, setups = [WHOLE, WHOLE, SPLIT], before, request, after = request } = kind;
  function* each(steps: Kind['request'] | undefined, harness: Harness, random: SimRandom): Iterable<Step> {
    const draws = harness.once(drawsOfRun);
    draws.value ??= new RequestDraws(harness, random);
    for (const way of ways) yield* steps?.(draws.value, way) ?? [];
  }
  return {
    name: `${name}@${entrance}`,
    setups,
    marks: [],
    cause: () => [],
    request: {
      *before(harness, random) {
        yield* each((draws, way) => draws.connect(way), harness, random);
        yield* each(before, harness, random);
      },
      steps: (harness, random) => each(request, harness, random),
      after: (harness, random) => each(after, harness, random),
    },
  };
}

const drawsOfRun = (): { value?: RequestDraws } => ({});

const listOf = (way: string): string => `list-${way}`;

const subscribe = (way: string): Step => ({ client: `listener@${way}`, say: ['SUBSCRIBE', CHANNELS[0]] });

/** Draws the commands of one run from one family, on a few keys. */
class RequestDraws {
  readonly #harness: Harness;
  readonly #random: SimRandom;
  readonly #generator: Generator;
  readonly #rows: readonly Row[];
  readonly #keys: readonly string[];
  /** By entrance, the blocking command of its clients. */
  readonly #waits = new Map<string, Request>();
  #count = 0;

  constructor(harness: Harness, random: SimRandom) {
    const rowsOf = (access: Row['access'], rows: readonly Row[]) => rows.some((row) => row.access === access);
    const usable = TABLE.filter((row) => !hasAny(row, APART));
    const families = FAMILIES.filter((family) => {
      const rows = usable.filter((row) => row.family === family);
      return family.type !== null && rowsOf('read', rows) && rowsOf('write', rows);
    });
    const family = random.pick(families);
    const { latest } = harness.state.oracle;
    this.#harness = harness;
    this.#random = random;
    this.#generator = new Generator({ random, latest, without: APART, chosen: [family] });
    this.#rows = usable.filter((row) => row.family === family);
    this.#keys = keysOfFamily(family, 2);
  }

  /** The entrance gets its connections, and the keys get some contents. */
  *connect(way: string): Iterable<Step> {
    const writes = Array.from({ length: this.#count === 0 ? FIRST_WRITES : 0 }, () => this.command('write'));
    yield { client: `c@${way}`, send: [this.append(), ...writes].map(inDatabase) };
  }

  /** The next step does not wait for the answers. A client that still waits for one leaves this to a new one. */
  send(way: string, actions: readonly Action[]): Step {
    const isHeldUp = this.#harness.state.isDisturbed && way !== 'driver';
    return {
      client: `c${isHeldUp ? ++this.#count : ''}@${way}`,
      send: actions.map(inDatabase),
      overlapUs: 0,
    };
  }

  command(access: Row['access']): Words {
    const row = this.#random.pick(this.#rows.filter((one) => one.access === access));
    return this.#generator.commandOf(row, this.#keys);
  }

  /** Its key shows whether it was lost, repeated or reordered. */
  append(tag = this.#random.pick(TAGS)): Words {
    return ['APPEND', `${tag}count`, `${++this.#count},`];
  }

  write(): Words {
    return this.#random.chance(400) ? this.append() : this.command('write');
  }

  script(): Script {
    const script = [this.append(), this.command('write'), this.command('read')];
    return { script, verb: this.#random.pick(['EVAL', 'EVALSHA']), through: 'pcall', ending: 'return' };
  }

  transaction(way: string): Action {
    const commands = TAGS.map((tag) => this.append(tag));
    return way === 'driver'
      ? { guards: [], success: commands, failure: [] }
      : { multi: [...commands, this.command('write')] };
  }

  fillList(way: string): Step {
    const items = Array.from({ length: LONG_ANSWER_ITEMS }, () => `item ${++this.#count}`);
    return { client: 'filler@1', send: [inDatabase(['RPUSH', listOf(way), ...items])] };
  }

  /** A read of a whole key of the family, if there is one. */
  dump(): Action[] {
    const reads = readsOfAll(this.#harness.state.oracle).map(({ action }) => action);
    return reads.filter((action) => keysIn(action).some((key) => this.#keys.includes(key))).slice(0, 1);
  }

  /** A new client at `way` waits for the key of `entrance`, for ever. */
  wait(entrance: string, way: string): Step {
    const request = this.#waits.get(entrance) ?? this.#drawWait(`queue-${entrance}`);
    this.#waits.set(entrance, request);
    return {
      client: way === 'driver' ? 'c@driver' : `w${++this.#count}@${way}`,
      send: [request],
      overlapUs: 0,
    };
  }

  *wake(entrance: string): Iterable<Step> {
    const wait = this.#waits.get(entrance);
    if (wait === undefined) return;
    const [key] = keysIn(wait.action);
    const item = `m${++this.#count}`;
    const isSorted = parse(wait.action as Words).row.family.type === 'zset';
    yield this.send(this.#random.pick(['1', '2']), [
      isSorted ? ['ZADD', key, '1', item] : ['RPUSH', key, item],
    ]);
  }

  publish(way: string): Step {
    return this.send(way === 'driver' ? '3' : way, [this.append(), ['PUBLISH', CHANNELS[0], 'news']]);
  }

  #drawWait(key: string): Request {
    const pops = TABLE.filter((row) => hasAny(row, ['blocks']) && row.family.type !== 'stream');
    const { list } = parse(this.#generator.commandOf(this.#random.pick(pops), [key])).args;
    const fixed: Record<string, string> = { timeout: '0', destination: `done-${key}` };
    return inDatabase(list.map(({ slot, word }) => fixed[slot ?? ''] ?? word));
  }
}

function inDatabase(action: Action): Request {
  return { database: DATABASES[0], action };
}
