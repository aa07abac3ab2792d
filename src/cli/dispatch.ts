/** Picks the subcommand of `envelopedb`, gathers its options and runs it. */
import { parsePort } from '../base/address.ts';
import { setDefectReporter } from '../base/defects.ts';
import { toError } from '../base/errors.ts';
import { defectLog } from '../io/defect_log.ts';
import { NodeLogger } from '../io/node/logger.ts';
import { type CommandSpec, parse, type Subcommand, UsageError } from './args.ts';
import { exitStatusOf } from './exit_status.ts';
import { given } from './given.ts';
import { version } from './version.ts';

const NODE_NAMES = ['cluster', 'node', 'server', 'proxy'];

/** Used only for help. The arguments of `envelopedb config node ...` are parsed with the spec of `node`, and so on. */
const CONFIG: CommandSpec = {
  name: 'config',
  summary: 'Check and print the settings that a node would run with, and where each comes from',
  usage: 'envelopedb config [node|server|cluster|proxy] [options of that command]',
  positionals: [],
  options: {},
};

/** Used only for the list of commands. The simulator parses its own arguments. */
const SIM: CommandSpec = {
  name: 'sim',
  summary: 'Test your own code, or EnvelopeDB, under simulated faults; check histories',
  usage: 'envelopedb sim --help',
  positionals: [],
  options: {},
};

/** The simulator lies above this layer, so it is started as a program of its own, in this process. */
async function runSimulator(): Promise<void> {
  process.argv.splice(2, 1);
  const program = import.meta.url.endsWith('.ts') ? 'main.ts' : 'cli/main.js';
  await import(new URL(`../../sim/${program}`, import.meta.url).href);
}

/** Loads the tables that a command line with this first word needs. All of them take some tenths of a second. */
async function commandsFor(first: string): Promise<readonly Subcommand[]> {
  if (first === '--version') return [];
  const nodes = async () => (await import('./node_commands.ts')).NODE_COMMANDS;
  if (NODE_NAMES.includes(first)) return await nodes();
  const { CONSOLE_COMMANDS } = await import('./console_commands.ts');
  if (CONSOLE_COMMANDS.some(({ name }) => name === first)) return CONSOLE_COMMANDS;
  const { TOOL_COMMANDS } = await import('./tool_commands.ts');
  const { EXCHANGE_COMMANDS } = await import('./exchange_commands.ts');
  const { STANDBY_COMMANDS } = await import('./standby_commands.ts');
  const { CHANGES_COMMAND } = await import('./changes_command.ts');
  const tools = [
    ...CONSOLE_COMMANDS,
    ...TOOL_COMMANDS,
    ...STANDBY_COMMANDS,
    ...EXCHANGE_COMMANDS,
    CHANGES_COMMAND,
  ];
  return tools.some(({ name }) => name === first) ? tools : [...(await nodes()), ...tools];
}

/** A reader that ends, as `head` does, must not stop a tool halfway. Some tools have a listener of their own. */
function onOutputError(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EPIPE' && process.stdout.listenerCount('error') === 1) throw error;
}

async function main(argv: readonly string[]): Promise<void> {
  if (argv[0] === 'sim') return await runSimulator();
  const isDry = argv[0] === 'config' && !['-h', '--help'].includes(argv[1]);
  const words = argv.slice(isDry ? 1 : 0);
  if (isDry && !NODE_NAMES.includes(words[0])) words.unshift('node');
  const commands = await commandsFor(words[0]);
  const parsed = parse(words, [...commands, CONFIG, SIM], { name: 'envelopedb', version: version() });
  if (parsed.kind === 'print') {
    (parsed.exitCode === 0 ? process.stdout : process.stderr).write(parsed.text);
    process.exitCode = parsed.exitCode;
    return;
  }
  const [command] = commands.filter(({ name }) => name === parsed.command);
  if (!NODE_NAMES.includes(command.name)) {
    // A tool that replays the log must get past each defect that the nodes got past.
    setDefectReporter(
      defectLog(new NodeLogger({ level: 'error' }), { monotonicMs: () => performance.now() }),
    );
    process.stdout.on('error', onOutputError);
    return await command.run(parsed.values, parsed.positionals);
  }
  const { configure, describeConfiguration } = await import('./config.ts');
  const [port] = parsed.positionals;
  const flags =
    port === undefined
      ? parsed
      : {
          values: { ...parsed.values, port: given('PORT', parsePort(port)) },
          given: [...parsed.given, 'port'],
        };
  const configured = configure(command, flags, process.env);
  for (const warning of configured.warnings) process.stderr.write(`envelopedb: ${warning}\n`);
  if (!isDry) return await command.run(configured.values, []);
  const { checkNode } = await import('./node_commands.ts');
  await checkNode(command, configured.values);
  process.stdout.write(describeConfiguration(command, configured));
}

main(process.argv.slice(2)).catch((error: unknown) => {
  const help = error instanceof UsageError ? `See: envelopedb ${process.argv[2]} --help\n` : '';
  const { message } = toError(error);
  const needsLogin = /NOAUTH Authentication required\.$/m.test(message);
  const login = needsLogin ? 'Log in with --password-file FILE, and --user NAME unless it is default.\n' : '';
  process.stderr.write(`envelopedb: ${message}\n${help}${login}`);
  process.exitCode = error instanceof UsageError ? 2 : exitStatusOf(error);
});
