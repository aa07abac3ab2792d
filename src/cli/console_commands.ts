/** `envelopedb top` and `envelopedb cli`. Their code is loaded only when they run. */

import { type Address, type Parsed, parseAddress, parseHost, parsePort } from '../base/address.ts';
import { type Subcommand, UsageError, type Values } from './args.ts';
import { DEFAULT_NODE, ms, NODE_OPTION, textOption } from './options.ts';
import { accessOf, LOGIN_FLAGS, TLS_FLAGS } from './security_flags.ts';

const NODE = { name: 'HOST:PORT', description: 'The same as --node', optional: true } as const;
/** `-h` and `-p` are named as in redis-cli. No option has a default value, so that `addressOf` sees which were given. */
const NODE_FLAGS = {
  node: textOption('HOST:PORT', `${NODE_OPTION.description} (default ${NODE_OPTION.default})`),
  host: { ...textOption('HOST', 'The host, in place of HOST:PORT'), short: 'h' },
  port: { ...textOption('PORT', 'The port, in place of HOST:PORT'), short: 'p' },
} as const;

export const CONSOLE_COMMANDS: readonly Subcommand[] = [
  {
    name: 'top',
    summary: 'Watch and steer a running cluster in the terminal',
    usage: 'envelopedb top [HOST:PORT] [options]',
    positionals: [NODE],
    options: {
      ...NODE_FLAGS,
      'interval-ms': ms(1000, 100, 60_000, 'Time between two polls of a node'),
      ...TLS_FLAGS,
      ...LOGIN_FLAGS,
    },
    async run(values, [node]) {
      const address = addressOf(node, values);
      const { runTop } = await import('../tools/console/top/run_top.ts');
      await runTop(address, accessOf(values), Number(values['interval-ms']));
    },
  },
  {
    name: 'cli',
    summary: 'Run one command, type commands at a prompt, or pipe them in',
    usage: 'envelopedb cli [HOST:PORT] [options] [COMMAND [ARGUMENT...]]',
    positionals: [NODE],
    rest: {
      name: 'COMMAND',
      description: 'Run this and exit, with status 1 after an error. All words after it are its arguments',
      startsWith: isVerb,
    },
    options: {
      ...NODE_FLAGS,
      bucket: textOption('NAME', 'The bucket to start in', 'default'),
      ...TLS_FLAGS,
      ...LOGIN_FLAGS,
    },
    async run(values, words) {
      const hasNode = words.length > 0 && !isVerb(words[0]);
      const address = addressOf(hasNode ? words[0] : undefined, values);
      const command = words.slice(hasNode ? 1 : 0);
      // Node replaces invalid UTF-8 in arguments, so sending such a word would store the wrong bytes.
      if (command.some((word) => word.includes('\ufffd')))
        throw new UsageError(
          'an argument is not UTF-8, or holds U+FFFD; pipe the command in, with "\\xNN" for such bytes',
        );
      const { runCli } = await import('../tools/console/prompt/run_cli.ts');
      await runCli({ address, access: accessOf(values), bucket: String(values.bucket).trim(), command });
    },
  },
];

/** Any other first word is treated as an address, so that a missing port gets a clear error. */
function isVerb(word: string): boolean {
  return /^[a-z_]+(\s|$)/i.test(word) && word.toLowerCase() !== 'localhost';
}

function addressOf(bare: string | undefined, values: Values): Address {
  if (bare !== undefined && values.node !== '')
    throw new UsageError('name the node by --node or by HOST:PORT, not both');
  const node = bare ?? (String(values.node) || undefined);
  const [host, port] = [String(values.host), String(values.port)];
  if (node !== undefined) {
    const address = accepted(bare === undefined ? '--node' : NODE.name, parseAddress(node));
    if (host !== '' || port !== '')
      throw new UsageError('name the node by HOST:PORT or by -h and -p, not both');
    return address;
  }
  if (!parseHost(host).ok && parseAddress(host).ok)
    throw new UsageError('-h takes a host alone; give the port with -p');
  return {
    host: accepted('-h', parseHost(host || DEFAULT_NODE.host)),
    port: accepted('-p', parsePort(port || String(DEFAULT_NODE.port))),
  };
}

function accepted<Value>(name: string, parsed: Parsed<Value>): Value {
  if (!parsed.ok) throw new UsageError(`${name}: ${parsed.why}`);
  return parsed.value;
}
