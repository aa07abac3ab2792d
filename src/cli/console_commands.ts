/** `envelopedb top` and `envelopedb cli`. Their code is loaded only when they run. */
import { parseAddress } from '../base/address.ts';
import type { Subcommand } from './args.ts';
import { given } from './given.ts';
import { accessOf, LOGIN_FLAGS, TLS_FLAGS } from './security_flags.ts';

const DEFAULT_NODE = '127.0.0.1:9001';
const NODE = {
  name: 'HOST:PORT',
  description: `Any node of the cluster (default ${DEFAULT_NODE})`,
  optional: true,
} as const;

export const CONSOLE_COMMANDS: readonly Subcommand[] = [
  {
    name: 'top',
    summary: 'Watch and steer a running cluster in the terminal',
    usage: 'envelopedb top [HOST:PORT] [options]',
    positionals: [NODE],
    options: {
      'interval-ms': {
        type: 'integer',
        valueName: 'MS',
        default: 1000,
        min: 100,
        max: 60_000,
        description: 'Time between two polls of a node',
      },
      ...TLS_FLAGS,
      ...LOGIN_FLAGS,
    },
    async run(values, [node = DEFAULT_NODE]) {
      const address = given(NODE.name, parseAddress(node));
      const { runTop } = await import('../console/top/run_top.ts');
      await runTop(address, accessOf(values), Number(values['interval-ms']));
    },
  },
  {
    name: 'cli',
    summary: 'Type commands at a prompt, or pipe them in',
    usage: 'envelopedb cli [HOST:PORT] [options]',
    positionals: [NODE],
    options: { ...TLS_FLAGS, ...LOGIN_FLAGS },
    async run(values, [node = DEFAULT_NODE]) {
      const address = given(NODE.name, parseAddress(node));
      const { runCli } = await import('../console/prompt/run_cli.ts');
      await runCli(address, accessOf(values));
    },
  },
];
