/** `npm run bench -- start`: the processor time of a start and of an install, and the size of the installed package. It needs Linux. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { Command } from '@commander-js/extra-typings';
import { percentile } from '../sim/percentile.ts';
import { ROOT } from '../sim/root.ts';
import { freePorts } from '../test/process/ports.ts';
import { BUILT_MAIN } from './built.ts';
import { DataSet } from './data_set.ts';
import { atLeast, listOf } from './options.ts';
import { measureScript } from './rounds.ts';
import { processorUs, START_MS, serverOf } from './servers.ts';
import { formatTable } from './table.ts';

/** Linux counts processor time in steps of 10 ms, so a short program is run several times for one figure. */
const SHORT_RUNS = 5;
const LOAD = { connections: 50, seconds: 1 };
const WARM_UP_SECONDS = 5;

/** Its name, and what measures it once. */
type Row = readonly [string, () => Promise<number> | number];

export const benchStart = new Command('start')
  .description('processor time of a start and of an install')
  .option('--against <DIRECTORY>', 'another checkout, which is built')
  .option('--rounds <N>', 'measurements of each figure', atLeast(1), 7)
  .option(
    '--installs <COMMITS>',
    'install these from a git URL instead, such as HEAD,2105d1cc',
    listOf(String),
  )
  .action(async ({ against, rounds, installs }) => {
    if (installs !== undefined) return void process.stdout.write(installTable(installs));
    const other = against === undefined ? [] : [join(against, 'dist/src/cli/main.js')];
    const starts: Row[] = [
      ...other.map((main): Row => ['the other server', () => startMs([main])]),
      ['a server', () => startMs([BUILT_MAIN])],
      ['without the code cache', () => startMs([BUILT_MAIN], { NODE_DISABLE_COMPILE_CACHE: '1' })],
    ];
    await printMedians('ms until the first answer', starts, rounds);

    await using packaged = await startServer([BUILT_MAIN]);
    const ping = (main: string) => () => shortRunMs([main, 'cli', '-p', String(packaged.ports[0]), 'PING']);
    const tools: Row[] = [
      ['node -e 0', () => shortRunMs(['-e', '0'])],
      ['envelopedb cli PING', ping(BUILT_MAIN)],
      ...other.map((main): Row => ['the other', ping(main)]),
    ];
    await printMedians('ms of a whole run', tools, rounds);

    await using cloned = await startServer([join(ROOT, 'scripts/run.mjs'), 'entry/cli.js']);
    const sets = new DataSet({ keys: 20_000, valueBytes: 100 }).sets();
    const writes: Row[] = [];
    for (const [name, server] of Object.entries({
      'the package': packaged,
      'as npm start runs it': cloned,
    })) {
      await measureScript(server, sets, { ...LOAD, seconds: WARM_UP_SECONDS });
      writes.push([name, async () => (await measureScript(server, sets, LOAD)).leaderUs]);
    }
    // The difference is smaller than the noise of a few rounds.
    await printMedians('us of a SET', writes, 5 * rounds);
  });

/** The rows take turns, so that noise affects all alike. */
async function printMedians(title: string, rows: readonly Row[], rounds: number): Promise<void> {
  const figures = rows.map((): number[] => []);
  for (let round = 0; round < rounds; round++)
    for (const [at, [, measure]] of rows.entries()) figures[at].push(await measure());
  const medians = figures.map((all) => percentile(all, 0.5));
  const cells = rows.map(([name], at) => [
    name,
    medians[at].toFixed(1),
    (medians[at] / medians[0]).toFixed(2),
  ]);
  process.stdout.write(`${formatTable([[title, 'median', 'ratio'], ...cells])}\n`);
}

async function startMs(program: readonly string[], env = {}): Promise<number> {
  await using server = await startServer(program, env);
  return processorUs(server.pids[0]) / 1000;
}

/** Returns a server on an empty directory, once it has answered. */
async function startServer(program: readonly string[], env = {}) {
  const data = mkdtempDisposableSync(join(tmpdir(), 'envelopedb-start-'));
  const ports = await freePorts(1);
  const args = [...program, 'server', '--port', String(ports[0]), '--data', data.path];
  const server = serverOf(ports, [
    spawn(process.execPath, args, { env: { ...process.env, ...env }, stdio: 'ignore' }),
  ]);
  const stop = (): Promise<void> => server.stop().finally(data.remove);
  for (const deadline = Date.now() + START_MS; !(await answers(ports[0])); await pause(5)) {
    if (Date.now() < deadline) continue;
    await stop();
    throw new Error(`${program.join(' ')} does not answer`);
  }
  return { ...server, [Symbol.asyncDispose]: stop };
}

async function answers(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  socket.write('PING\r\n');
  return await once(socket, 'data')
    .then(Boolean, () => false)
    .finally(() => socket.destroy());
}

function shortRunMs(args: readonly string[]): number {
  const beforeMs = childrenMs();
  for (let run = 0; run < SHORT_RUNS; run++) execFileSync(process.execPath, args);
  return (childrenMs() - beforeMs) / SHORT_RUNS;
}

function installTable(commits: readonly string[]): string {
  const rows = commits.map((commit) => {
    using project = mkdtempDisposableSync(join(tmpdir(), 'envelopedb-install-'));
    const run = (command: string, ...args: string[]): string =>
      execFileSync(command, args, { cwd: project.path, encoding: 'utf8' });
    writeFileSync(join(project.path, 'package.json'), '{}');
    const url = `git+${pathToFileURL(ROOT)}#${run('git', '-C', ROOT, 'rev-parse', commit).trim()}`;
    const [beforeMs, beganMs] = [childrenMs(), performance.now()];
    run('npm', 'install', '--no-audit', '--no-fund', url);
    run('node_modules/.bin/envelopedb', '--version');
    const seconds = [childrenMs() - beforeMs, performance.now() - beganMs].map((ms) =>
      (ms / 1000).toFixed(1),
    );
    return [commit, ...seconds, run('du', '-sm', 'node_modules').split('\t')[0]];
  });
  return formatTable([['an install from git, and a first run', 'processor s', 'wall s', 'MB'], ...rows]);
}

/** The processor time of all children that have ended, with theirs. */
function childrenMs(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1].split(' ');
  return 10 * (Number(fields[13]) + Number(fields[14]));
}
