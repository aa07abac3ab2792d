/** Dispatches the simulator's commands, and turns their errors into exit codes. */
import { setFlagsFromString } from 'node:v8';
import { IS_BUILT } from '../root.ts';
import { UsageError } from './arguments.ts';

type Command = (args: readonly string[]) => number | Promise<number>;

interface Entry {
  readonly what: string;
  /** It changes or compiles EnvelopeDB's sources. */
  readonly needsClone?: true;
  /** Imports the command on demand. */
  readonly load: () => Promise<Command>;
  /** Its form with `--lab`, which needs no clone. */
  readonly loadForLab?: () => Promise<Command>;
}

const RUN: Entry = {
  what: 'run one seed or many (what happens without a command)',
  load: async () => (await import('./run.ts')).runCommand,
};

const COMMANDS: Readonly<Record<string, Entry>> = {
  run: RUN,
  shrink: {
    what: 'make a failing run small, and save it',
    load: async () => (await import('./shrink.ts')).shrinkCommand,
  },
  check: {
    what: 'check a history in a file for linearizability, or for anomalies of transactions',
    load: async () => (await import('../check/command.ts')).checkCommand,
  },
  replay: {
    what: 'play a saved scenario',
    load: async () => (await import('./replay.ts')).replayCommand,
  },
  playground: {
    what: 'serve a page in which a cluster runs, to be broken by hand',
    load: async () => (await import('../playground/serve_command.ts')).serveCommand,
  },
  play: {
    what: 'replay a link of the playground',
    load: async () => (await import('../playground/play_command.ts')).playCommand,
  },
  model: {
    what: 'check the consensus core in every order of events, within bounds',
    needsClone: true,
    load: async () => (await import('./model.ts')).modelCommand,
  },
  explore: {
    what: 'search for code that no scenario has tried, and grow the corpus',
    needsClone: true,
    load: async () => (await import('./explore.ts')).exploreCommand,
    loadForLab: async () => (await import('./explore_lab.ts')).exploreLabCommand,
  },
  recoveries: {
    what: 'interrupt each recovery at each of its packets and syncs',
    needsClone: true,
    load: async () => (await import('./recoveries.ts')).interruptCommand.bind(null, 'recoveries'),
  },
  requests: {
    what: 'break each kind of request at each of its packets and syncs',
    needsClone: true,
    load: async () => (await import('./recoveries.ts')).interruptCommand.bind(null, 'requests'),
    loadForLab: async () => (await import('./interrupt_lab.ts')).interruptLabCommand,
  },
  weigh: {
    what: 'count the lines of the features and time the worlds, for the shares of the seeds',
    needsClone: true,
    load: async () => (await import('./weigh.ts')).weighCommand,
  },
  mutants: {
    what: 'plant known bugs and count the seeds that find them',
    needsClone: true,
    load: async () => (await import('./mutants.ts')).mutantsCommand,
  },
};

/** A seed is short, and takes thousands of functions a few times each. By V8's defaults, compiling them costs a third of its time. */
const COMPILER_FLAGS = [
  '--no-maglev-inlining',
  '--invocation-count-for-turbofan=100000',
  '--no-lazy-feedback-allocation',
];

async function main(): Promise<number> {
  for (const flag of COMPILER_FLAGS) setFlagsFromString(flag);
  const [name = '', ...rest] = process.argv.slice(2);
  if (name === '--help' || name === '-h' || name === 'help') {
    const { runLine } = await import('./run.ts');
    runLine().addHelpText('after', `\nCommands, each with a --help of its own:\n${listCommands()}`).help();
  }
  // The default command is `run`.
  if (name === '' || name.startsWith('-')) return (await RUN.load())(process.argv.slice(2));
  if (/\.[cm]?[jt]s$/.test(name))
    throw new UsageError(`to run a lab, put --lab before its file: --lab ${name}`);
  const command = Object.hasOwn(COMMANDS, name) ? COMMANDS[name] : undefined;
  if (command === undefined) throw new UsageError(`unknown command '${name}'; there are:\n${listCommands()}`);
  if (command.loadForLab && (IS_BUILT || rest.some((word) => /^--lab(=|$)/.test(word))))
    return (await command.loadForLab())(rest);
  if (IS_BUILT && command.needsClone)
    throw new UsageError(`${name} works on EnvelopeDB's sources, so it needs a clone of the project`);
  return (await command.load())(rest);
}

/** 128 plus the number of SIGPIPE. */
const BROKEN_PIPE_EXIT_CODE = 141;

function listCommands(): string {
  return Object.entries(COMMANDS)
    .filter(([, { needsClone, loadForLab }]) => !IS_BUILT || !needsClone || loadForLab)
    .map(([name, { what }]) => `  ${name.padEnd(10)}  ${what}`)
    .join('\n');
}

function isUsage(error: unknown): boolean {
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  return code === 'FORMAT' || code === 'USAGE';
}

// The reader of the output, such as `head`, has closed it: the run ends quietly, as other programs do.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code !== 'EPIPE') throw error;
  process.exit(BROKEN_PIPE_EXIT_CODE);
});

Promise.resolve()
  .then(main)
  .then(
    (code) => {
      process.exitCode = code;
    },
    (error: unknown) => {
      const text = error instanceof Error ? error.message : String(error);
      const stack = error instanceof Error ? error.stack : undefined;
      process.stderr.write(`sim: ${isUsage(error) ? text : (stack ?? text)}\n`);
      process.exitCode = 2;
    },
  );
