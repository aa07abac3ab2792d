/** A caller of a driver that appends to and reads the keys of the shards profile, and records that for `append_history.ts`. */
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import type { Value } from '../../../src/wire/envelopedb_pb.ts';
import { type AppendTransaction, WORD_END } from '../../check/append_history.ts';
import { KEYS } from '../shards/shard_client.ts';
import type { Ending, SimDriver } from './sim_driver.ts';

/** How many keys a call reads, and to how many it then appends. */
const SHAPES = [
  [0, 1],
  [0, 1],
  [0, 1],
  [1, 0],
  [3, 0],
  [0, 2],
  [0, 3],
  [2, 2],
];

export class AppendCaller {
  readonly #driver: SimDriver;
  readonly #name: string;
  readonly #history: AppendTransaction[];
  #count = 0;

  constructor(driver: SimDriver, name: string, history: AppendTransaction[]) {
    this.#driver = driver;
    this.#name = name;
    this.#history = history;
  }

  step(done: () => void): void {
    const driver = this.#driver;
    const { random, nowUs } = driver;
    const [read, appended] = random
      .pick(SHAPES)
      .map((length) => [...new Set(Array.from({ length }, () => random.pick(KEYS)))]);
    const name = `${this.#name}.${++this.#count}`;
    const appends = appended.map((key) => ({ key, word: name + WORD_END }));
    const recorded: AppendTransaction = {
      name,
      startUs: nowUs,
      endUs: nowUs,
      outcome: 'unknown',
      appends,
      reads: [],
    };
    this.#history.push(recorded);
    const end = <T extends object>(ending: Ending<T>, take: (answer: T) => void): void => {
      if (typeof ending === 'object') take(ending);
      recorded.outcome = typeof ending === 'object' ? 'done' : ending;
      recorded.endUs = driver.nowUs;
      done();
    };
    const noteRead = (at: number, bytes: unknown): void => {
      recorded.reads.push({ key: read[at], value: bytes instanceof Uint8Array ? fromUtf8(bytes) : '' });
    };
    if (appends.length === 0) {
      driver.call<'getMany'>({ case: 'getMany', value: { keys: read.map(utf8) } }, (ending) =>
        end(ending, ({ entries }) => {
          for (const at of read.keys()) noteRead(at, entries[at].value);
        }),
      );
      return;
    }
    const steps = [
      ...read.map((key) => ['GET', key]),
      ...appends.map(({ key, word }) => ['APPEND', key, word]),
    ];
    const words =
      steps.length === 1
        ? steps[0]
        : ['TXN', 'THEN', ...steps.flatMap((step) => [`${step.length}`, ...step])];
    driver.call<'command'>({ case: 'command', value: { words: words.map(utf8) } }, (ending) =>
      end(ending, (reply) => {
        const results = steps.length === 1 ? [reply] : itemsOf(itemsOf(reply)[1]);
        for (const at of read.keys()) noteRead(at, results[at].kind.value);
        for (const [at, append] of recorded.appends.entries())
          append.length = Number(results[read.length + at].kind.value);
      }),
    );
  }
}

function itemsOf({ kind }: Value): Value[] {
  return kind.case === 'list' ? kind.value.items : [];
}
