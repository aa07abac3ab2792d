/**
 * `npm run bench -- engine`: the embedded store against `classic-level` and `lmdb`, with the workloads of LevelDB's
 * `db_bench`. Each store has its own process, and a fresh directory per round. They take turns in random order, so that
 * noise affects all alike.
 */

import { type ChildProcess, fork } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { atLeast, listOf, oneOf } from '../options.ts';
import type { Order, Reply } from './child.ts';
import { ALL_CONTENDERS, CONTENDERS, type ContenderName } from './contender.ts';
import { drawFrom } from './data.ts';
import { fullIndexBytesPerKey } from './full_index.ts';
import {
  type FiguresAfterFill,
  type FinalFigures,
  formatReport,
  type Measured,
  perSecond,
} from './report.ts';
import { type Outcome, WORKLOADS, type WorkloadName } from './workloads.ts';

const WORKLOAD_NAMES = Object.keys(WORKLOADS) as WorkloadName[];

export const benchEngine = new Command('engine')
  .description('the embedded store against classic-level and lmdb')
  .option('--keys <N>', 'in each store', atLeast(1), 500_000)
  .option('--rounds <N>', 'medians are taken of so many', atLeast(1), 3)
  .option(
    '--reopen-mib <N>',
    'how large the store is that is opened again at the end, once; 0: none',
    atLeast(0),
    1024,
  )
  .option('--stores <A,B>', `of ${ALL_CONTENDERS.join(', ')}`, listOf(oneOf(ALL_CONTENDERS)), [...CONTENDERS])
  .option(
    '--workloads <A,B>',
    'without a fill, the store is empty',
    listOf(oneOf(WORKLOAD_NAMES)),
    WORKLOAD_NAMES,
  )
  .option('--directory <DIR>', 'where the stores are put, in a directory that is removed again', tmpdir())
  .option('--markdown', 'with a line on how and where it was run')
  .action(async ({ stores, workloads, keys, rounds, reopenMib, ...values }) => {
    const measured = new Map(
      stores.map((name): [ContenderName, Measured] => [
        name,
        { outcomes: new Map(), filled: [], seen: [], reopenMs: null },
      ]),
    );
    const draw = drawFrom(1);
    for (let round = 1; round <= rounds; round++) {
      const directory = mkdtempSync(join(values.directory, 'envelopedb-bench-'));
      try {
        await runRound({ round, keys, directory, stores, workloads, draw, measured });
      } finally {
        rmSync(directory, { recursive: true });
      }
    }
    if (reopenMib > 0) {
      const directory = mkdtempSync(join(values.directory, 'envelopedb-bench-'));
      try {
        await reopenLarge(directory, stores, reopenMib, measured);
      } finally {
        rmSync(directory, { recursive: true });
      }
    }
    const args = process.argv.slice(2).filter((one) => one !== '--markdown');
    process.stdout.write(
      formatReport({
        measured,
        workloads,
        keys,
        rounds,
        reopenMib,
        fullIndexBytes: keys * fullIndexBytesPerKey(keys),
        command: values.markdown ? `npm run bench -- ${args.join(' ')}` : null,
      }),
    );
  });

/** Amplification is measured after this workload. */
const AFTER_WHICH: WorkloadName = 'overwrite';

interface Round {
  readonly round: number;
  readonly keys: number;
  readonly directory: string;
  readonly stores: readonly ContenderName[];
  readonly workloads: readonly WorkloadName[];
  readonly draw: (below: number) => number;
  readonly measured: ReadonlyMap<ContenderName, Measured>;
}

async function runRound({ round, keys, directory, stores, workloads, draw, measured }: Round): Promise<void> {
  const running = stores.map((name) => new StoreProcess(name, join(directory, name)));
  try {
    for (const store of running) await store.open();
    for (const workload of workloads) {
      // Each fill workload starts with an empty store, as in `db_bench`.
      const seed = 1 + draw(1e9);
      for (const store of shuffled(running, draw)) {
        if (workload === 'fillrandom') await store.renew();
        process.stderr.write(`round ${round}: ${workload}, ${store.name}: `);
        const outcome = await store.run(workload, keys, seed);
        process.stderr.write(outcome === null ? 'has none\n' : `${perSecond(outcome).toFixed(0)}/s\n`);
        if (outcome !== null) {
          const outcomes = measured.get(store.name)?.outcomes;
          outcomes?.set(workload, [...(outcomes.get(workload) ?? []), outcome]);
        }
        if (workload === AFTER_WHICH) measured.get(store.name)?.filled.push(await store.settle());
      }
    }
    for (const store of running) measured.get(store.name)?.seen.push(await store.look());
  } finally {
    for (const store of running) store.end();
  }
}

/** Fills each store with `mib` MiB and times how long it takes to reopen. Each store is measured once. */
async function reopenLarge(
  directory: string,
  stores: readonly ContenderName[],
  mib: number,
  measured: ReadonlyMap<ContenderName, Measured>,
): Promise<void> {
  for (const name of stores) {
    process.stderr.write(`a store of ${mib} MiB, ${name}: `);
    const path = join(directory, name);
    const store = new StoreProcess(name, path);
    try {
      await store.open();
      await store.fill(mib);
      const { reopenMs } = await store.look();
      process.stderr.write(`reopened in ${reopenMs.toFixed(0)} ms\n`);
      const of = measured.get(name);
      if (of !== undefined) of.reopenMs = reopenMs;
    } finally {
      store.end();
    }
    rmSync(`${path}-0`, { recursive: true });
  }
}

/** The handle of a store's child process. */
class StoreProcess {
  readonly name: ContenderName;
  readonly #directory: string;
  readonly #child: ChildProcess;
  #renewals = 0;

  constructor(name: ContenderName, directory: string) {
    this.name = name;
    this.#directory = directory;
    this.#child = fork(new URL('./child.ts', import.meta.url), [name], { execArgv: process.execArgv });
  }

  async open(): Promise<void> {
    await this.#ask({ type: 'open', directory: this.#path });
  }

  async renew(): Promise<void> {
    await this.#ask({ type: 'close' });
    rmSync(this.#path, { recursive: true });
    this.#renewals++;
    await this.open();
  }

  async run(workload: WorkloadName, keys: number, seed: number): Promise<Outcome | null> {
    const reply = await this.#ask({ type: 'run', workload, keys, seed });
    if (reply.type !== 'outcome') throw new Error(`an outcome is wanted, not '${reply.type}'`);
    return reply.outcome;
  }

  async fill(mib: number): Promise<void> {
    await this.#ask({ type: 'fill', mib });
  }

  /** Statistics after background work has finished. */
  async settle(): Promise<FiguresAfterFill> {
    const reply = await this.#ask({ type: 'settle' });
    if (reply.type !== 'seen') throw new Error(`a look is wanted, not '${reply.type}'`);
    return { statistics: reply.statistics, diskBytes: directoryBytes(this.#path) };
  }

  async look(): Promise<FinalFigures> {
    const reply = await this.#ask({ type: 'look' });
    if (reply.type !== 'seen') throw new Error(`a look is wanted, not '${reply.type}'`);
    const { statistics, memory } = reply;
    const reopened = await this.#ask({ type: 'reopen', directory: this.#path });
    const reopenMs = reopened.type === 'done' ? reopened.ms : 0;
    await this.#ask({ type: 'close' });
    return { statistics, memory, diskBytes: directoryBytes(this.#path), reopenMs };
  }

  end(): void {
    this.#child.disconnect();
  }

  get #path(): string {
    return `${this.#directory}-${this.#renewals}`;
  }

  #ask(order: Order): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const onExit = (): void => reject(new Error(`${this.name} has ended`));
      this.#child.once('exit', onExit);
      this.#child.once('message', (reply: Reply) => {
        this.#child.off('exit', onExit);
        if (reply.type === 'failed') reject(new Error(`${this.name}: ${reply.why}`));
        else resolve(reply);
      });
      this.#child.send(order);
    });
  }
}

function shuffled<T>(items: readonly T[], draw: (below: number) => number): T[] {
  const left = [...items];
  return items.flatMap(() => left.splice(draw(left.length), 1));
}

function directoryBytes(path: string): number {
  return readdirSync(path, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .reduce((sum, entry) => sum + statSync(join(entry.parentPath, entry.name)).size, 0);
}
