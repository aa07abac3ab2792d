/** The shell command that starts one node of `envelopedb cluster` by itself, as it ran before. It works in any directory. */
import { basename, delimiter, dirname, resolve } from 'node:path';
import type { ClusterNodeCommand } from './cluster_node.ts';
import { givenPath } from './given.ts';
import type { OptionSpec } from './options.ts';
import { PEER_FLAGS, PORT_FLAGS, SERVING_FLAGS } from './security_flags.ts';
import { SETTINGS } from './settings.ts';
import { shellWord } from './shell_word.ts';

/** Those that `cluster` passes on. `--clear` is not among them, and the values of `--config` are in the flags by now. */
const OPTIONS: Readonly<Record<string, OptionSpec>> = {
  ...SERVING_FLAGS,
  ...PORT_FLAGS,
  ...PEER_FLAGS,
  ...SETTINGS,
};

export function restartCommand({ port, peers, data, flags = {} }: ClusterNodeCommand): string {
  const options = Object.entries(OPTIONS).flatMap(([name, option]) => {
    const value = flags[name];
    if (option.type === 'flag') return value === true ? [`--${name}`] : [];
    if (value === undefined || value === option.default) return [];
    const text = /^(FILE|DIR)$/.test(option.valueName) ? resolve(givenPath(`${value}`)) : `${value}`;
    return text.startsWith('-') ? [`--${name}=${text}`] : [`--${name}`, text];
  });
  // A variable that is still set would be read again, and `node` refuses some of what `cluster` takes.
  const emptied = Object.keys(flags)
    .map((name) => `ENVELOPEDB_${name.toUpperCase().replaceAll('-', '_')}`)
    .flatMap((variable) => (process.env[variable] ? [`${variable}=`] : []));
  const words = [...program(), 'node', port, '--peers', peers, '--data', resolve(data), ...options];
  return [...emptied, ...words.map(shellWord)].join(' ');
}

export function isRunFromClone(): boolean {
  return process.env.npm_lifecycle_script?.includes('scripts/run.mjs entry/cli.js') === true;
}

function program(): string[] {
  if (isRunFromClone())
    return ['npm', '--prefix', dirname(process.env.npm_package_json ?? ''), 'run', 'envelopedb', '--'];
  const { PATH = '', npm_execpath } = process.env;
  const [, script] = process.argv;
  // npx extends the PATH only for its own child.
  const isOnPath = npm_execpath === undefined && PATH.split(delimiter).includes(dirname(script));
  return isOnPath && basename(script) === 'envelopedb'
    ? ['envelopedb']
    : [process.execPath, ...process.execArgv, script];
}
